package chaos

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/workload"
	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	stormClients = 64
	// stormCall is the timeout of one call in a storm.
	stormCall = 2 * time.Second
	// stormFelt is the number of responses that confirms a storm: one call and one repetition per client. A threshold
	// on the rate would depend on the speed of the machine.
	stormFelt = 2 * stormClients
)

// storm overloads one node with many clients that repeat the same few starts over Conductor's API. The requests reuse
// the idempotency keys of existing executions.
func (r *Run) storm(p *fleet.Node) (func() error, error) {
	ctx, stop := context.WithCancel(context.Background())
	var all sync.WaitGroup
	client, err := pawl.NewHTTPClient(r.admin.Options...)
	if err != nil {
		stop()
		return nil, err
	}
	client.Timeout = stormCall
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
				_, _ = io.Copy(io.Discard, res.Body) // any response counts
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
