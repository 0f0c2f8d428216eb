package workload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// Operations on a list. Each is sent once to one node, because the response to a retried call has the position of the
// retry.
const (
	doAppend = "append" // Value is the number
	doClose  = "close"  // the execution is terminated
	doGet    = "get"    // Value is the status and the numbers, with spaces between
	doFind   = "find"   // Value is the status, empty when nothing was found
)

// lists has several clients append to a variable until one of them terminates the execution.
var lists = kind{
	name: "lists", about: "append to lists, then read and search them on any node at any consistency level",
	promise: "All responses match one replay of the writes; rejected writes have no effect",
	documents: []string{`{"name":"chaos_list","version":1,"ownerEmail":"chaos@example.com","schemaVersion":2,"tasks":[
		{"name":"hold","taskReferenceName":"hold","type":"WAIT","inputParameters":{}}]}`},
	clients: 2,
	turn: func(ctx context.Context, c *client) error {
		name := fmt.Sprint("list-", c.number())
		e, err := c.start(ctx, "chaos_list", struct{}{}, pawl.WithCorrelation(name))
		if err != nil {
			return err
		}
		var all sync.WaitGroup
		for n := range hands {
			h := &hand{client: c, dice: rand.New(rand.NewPCG(c.random.Uint64(), 0)), id: e.ID, name: name, wrote: string(e.At)}
			all.Go(func() { h.use(ctx, n == 0) })
		}
		all.Wait()
		if err := e.Terminate(ctx, "in case that nobody has"); err != nil && !errors.Is(err, pawl.ErrConflict) {
			return err
		}
		return c.end(ctx, e)
	},
	judge: replay,
	lie: func(h *History) bool {
		for i := range h.Ops {
			if o := &h.Ops[i]; o.Do == doAppend && o.Outcome == Done {
				o.Outcome = Refused
			}
		}
		return len(h.Ops) > 0
	},
}

// hand is one of the clients of a list.
type hand struct {
	*client
	dice     *rand.Rand
	id, name string // the execution's id and correlation id
	wrote    string // the position of this client's last write
}

// use performs several operations on the list. One client closes the list while the others continue.
func (h *hand) use(ctx context.Context, closes bool) {
	for n := range touches {
		do := []string{doAppend, doAppend, doGet, doFind}[h.dice.IntN(4)]
		if closes && n == touches*2/3 {
			do = doClose
		}
		_ = h.op(Op{Do: do, Of: h.id}, func(o *Op) error { return h.ask(ctx, o) }) // replay checks every outcome
		if Pause(ctx, time.Duration(h.dice.IntN(200))*time.Millisecond) != nil {
			return
		}
	}
}

func (h *hand) ask(ctx context.Context, o *Op) error {
	ctx, cancel := context.WithTimeout(ctx, readWithin)
	defer cancel()
	node := apistub.NewExecutionServiceClient(h.run.HTTP, "http://"+h.run.Addresses[h.dice.IntN(len(h.run.Addresses))])
	switch o.Do {
	case doAppend:
		o.Value = fmt.Sprint(h.number())
		res, err := node.SetVariables(ctx, &apiv1.SetExecutionVariablesRequest{ExecutionId: h.id, Variables: `{"x":["` + o.Value + `"]}`, Append: true})
		o.At, h.wrote = res.GetPosition(), max(h.wrote, res.GetPosition())
		return err
	case doClose:
		res, err := node.Terminate(ctx, &apiv1.TerminateExecutionRequest{ExecutionId: h.id})
		o.At = res.GetPosition()
		return err
	case doFind:
		res, err := node.List(ctx, &apiv1.ListExecutionsRequest{Correlation: h.name, Read: h.consistency(o)})
		if res.GetPartial() {
			return errors.New("the node has not looked at everything")
		}
		for _, e := range res.GetExecutions() {
			o.Value += e.Status.String()
		}
		o.At = res.GetPosition()
		return err
	}
	res, err := node.Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: h.id, Read: h.consistency(o)})
	if err != nil {
		return err
	}
	var variables struct {
		X []string `json:"x"`
	}
	err = json.Unmarshal([]byte(res.Execution.Variables), &variables)
	o.At, o.Value = res.Position, res.Execution.Status.String()+" "+strings.Join(variables.X, " ")
	return err
}

// consistency chooses a random consistency level for a read, and records it in o.
func (h *hand) consistency(o *Op) *apiv1.Read {
	switch h.dice.IntN(3) {
	case 0:
		o.Stale = true
		return &apiv1.Read{Consistency: apiv1.Read_STALE}
	case 1:
		o.Stale, o.AtLeast = true, h.wrote
		return &apiv1.Read{AtLeast: h.wrote}
	}
	return nil
}
