package workload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

// loops is the number of signals that an execution receives in sequence.
const loops = 5

// signals runs executions that receive signals from a client.
var signals = kind{
	name: "signals", about: "send five signals to a loop that receives them in order",
	promise: "Each signal is accepted once, in its sender's order",
	documents: []string{`{"name":"chaos_signals","version":1,"ownerEmail":"chaos@example.com","schemaVersion":2,"tasks":[
		{"name":"loop","taskReferenceName":"loop","type":"DO_WHILE","inputParameters":{},"loopCondition":"if ($.loop['iteration'] < 5) { true; } else { false; }",
		 "loopOver":[{"name":"take","taskReferenceName":"take","type":"WAIT","inputParameters":{}}]}],
		"outputParameters":{"taken":"${loop.output}"}}`},
	clients: 4,
	turn: func(ctx context.Context, c *client) error {
		e, err := c.start(ctx, "chaos_signals", struct{}{})
		if err != nil {
			return err
		}
		for n := range loops {
			if err := c.signal(ctx, e, "take", map[string]int{"n": n}); err != nil {
				return err
			}
		}
		return c.end(ctx, e)
	},
	judge: func(h *History) Finding {
		var f Finding
		for id, s := range h.first() {
			f.Checked++
			var out struct {
				Taken map[string]json.RawMessage `json:"taken"`
			}
			if err := json.Unmarshal([]byte(s.Output), &out); err != nil {
				f.broken("execution %s finished as %s with an invalid output: %v", id, s.Status, err)
				continue
			}
			for n := range loops {
				var round struct {
					Take struct {
						N *int `json:"n"`
					} `json:"take"`
				}
				_ = json.Unmarshal(out.Taken[fmt.Sprint(n+1)], &round) // N stays nil on error
				if round.Take.N == nil || *round.Take.N != n {
					f.broken("execution %s took %s as signal %d", id, out.Taken[fmt.Sprint(n+1)], n)
				}
			}
		}
		return f
	},
	lie: func(h *History) bool {
		for i := range h.Seen {
			if h.Seen[i].Missing == "" {
				h.Seen[i].Output = `{"taken":{"1":{"take":{"n":0}},"2":{"take":{"n":0}}}}`
				return true
			}
		}
		return false
	},
}

// signal completes a WAIT task. It retries until the execution has reached that task.
func (c *client) signal(ctx context.Context, e *pawl.Execution[any], ref string, payload any) error {
	return c.op(Op{Do: "signal", Of: e.ID}, func(o *Op) error {
		for {
			err := e.Signal(ctx, ref, payload)
			if !errors.Is(err, pawl.ErrConflict) {
				return err
			}
			if err := Pause(ctx, 10*time.Millisecond); err != nil {
				return err
			}
		}
	})
}
