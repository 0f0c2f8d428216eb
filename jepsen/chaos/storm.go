package chaos

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/workload"
)

const (
	stormClients = 64
	// stormCall bounds one call of a storm.
	stormCall = 2 * time.Second
	// stormFelt is how many answers make a storm: a call and its repetition for each client. A
	// rate would judge the machine.
	stormFelt = 2 * stormClients
)

// storm has many clients start the same few things at one node, again and again, over
// Conductor's API: what they send has the keys of what is there already.
func (r *Run) storm(p *fleet.Node) (func() error, error) {
	ctx, stop := context.WithCancel(context.Background())
	var all sync.WaitGroup
	client := &http.Client{Timeout: stormCall, Transport: &http.Transport{MaxIdleConnsPerHost: stormClients}}
	for n := range stormClients {
		body := fmt.Sprintf(`{"name":"storm","workflowDef":{"name":"storm","version":1,"ownerEmail":"chaos@example.com","schemaVersion":2,"tasks":[
			{"name":"n","taskReferenceName":"n","type":"SET_VARIABLE","inputParameters":{"n":1}}]},"idempotencyKey":"storm-%d","idempotencyStrategy":"RETURN_EXISTING"}`, n)
		all.Go(func() {
			for ctx.Err() == nil {
				res, err := client.Post("http://"+p.Front+"/api/workflow", "application/json", bytes.NewReader([]byte(body)))
				if err != nil {
					_ = workload.Pause(ctx, 10*time.Millisecond) // the loop sees that ctx has ended
					continue
				}
				_, _ = io.Copy(io.Discard, res.Body) // whatever it is, it was an answer
				res.Body.Close()
				r.answers.Add(1)
			}
		})
	}
	return func() error {
		stop()
		all.Wait()
		client.CloseIdleConnections()
		return nil
	}, nil
}
