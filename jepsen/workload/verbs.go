package workload

import (
	"context"
	"errors"

	pawl "github.com/pawlhq/pawl/sdk"
)

// doExpect marks the record of an execution's expected final status, which is in Value.
const doExpect = "expect"

// verbs pauses, resumes, restarts, retries and terminates executions.
var verbs = kind{
	name: "verbs", about: "pause, resume, restart, retry and terminate executions",
	promise: "An execution's state reflects the last acknowledged operation",
	documents: []string{`{"name":"chaos_verbs","version":1,"ownerEmail":"chaos@example.com","schemaVersion":2,"tasks":[
		{"name":"hold","taskReferenceName":"hold","type":"WAIT","inputParameters":{}},
		{"name":"note","taskReferenceName":"note","type":"SET_VARIABLE","inputParameters":{"done":true}}]}`},
	clients: 3,
	turn: func(ctx context.Context, c *client) error {
		e, err := c.start(ctx, "chaos_verbs", struct{}{})
		if err != nil {
			return err
		}
		verb := func(name string, do func() error) {
			if err == nil {
				err = c.op(Op{Do: name, Of: e.ID}, func(*Op) error { return do() })
			}
		}
		for range c.random.IntN(3) {
			verb("pause", func() error { return e.Pause(ctx) })
			verb("resume", func() error { return e.Resume(ctx) })
		}
		want := string(pawl.Completed)
		if c.random.IntN(2) == 0 {
			verb("terminate", func() error { return e.Terminate(ctx, "for a try") })
			want = string(pawl.Terminated)
			switch c.random.IntN(3) {
			case 0:
				verb("restart", func() error { return e.Restart(ctx) })
				want = string(pawl.Completed)
			case 1:
				verb("retry", func() error { return e.Retry(ctx) })
				want = string(pawl.Completed)
			}
		}
		if err == nil && want == string(pawl.Completed) {
			err = c.signal(ctx, e, "hold", nil)
		}
		if err != nil {
			return err
		}
		return errors.Join(c.op(Op{Do: doExpect, Of: e.ID, Value: want}, func(*Op) error { return nil }), c.end(ctx, e))
	},
	judge: func(h *History) Finding {
		var f Finding
		first := h.first()
		for _, o := range h.Ops {
			if s := first[o.Of]; o.Do == doExpect && s != nil {
				f.Checked++
				if s.Status != o.Value {
					f.broken("execution %s is %s, want %s", o.Of, s.Status, o.Value)
				}
			}
		}
		return f
	},
	lie: func(h *History) bool {
		for i := range h.Ops {
			if o := &h.Ops[i]; o.Do == doExpect {
				o.Value = "an injected false result"
				return true
			}
		}
		return false
	},
}
