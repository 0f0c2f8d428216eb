package workload

import (
	"context"
	"fmt"
	"sync"

	pawl "github.com/pawlhq/pawl/sdk"
)

// doKeyed marks the record of the execution that a start with an idempotency key returned.
const doKeyed = "keyed"

// keys sends concurrent starts with the same idempotency key.
var keys = kind{
	name: "keys", about: "send three concurrent starts with the same execution key",
	promise: "Repeated starts with the same idempotency key create one execution",
	documents: []string{`{"name":"chaos_key","version":1,"ownerEmail":"chaos@example.com","schemaVersion":2,"tasks":[
		{"name":"note","taskReferenceName":"note","type":"SET_VARIABLE","inputParameters":{"done":true}}]}`},
	clients: 2,
	turn: func(ctx context.Context, c *client) error {
		key := fmt.Sprintf("key-%d", c.number())
		var all sync.WaitGroup
		failed := make(chan error, hands)
		for range hands {
			all.Go(func() { failed <- c.startKeyed(ctx, key) })
		}
		all.Wait()
		for range hands {
			if err := <-failed; err != nil {
				return err
			}
		}
		return Pause(ctx, workTime)
	},
	finish: func(ctx context.Context, c *client) error { return c.found(ctx, "chaos_key") },
	judge: func(h *History) Finding {
		var f Finding
		has := map[string]string{}
		for _, o := range h.Ops {
			if o.Outcome != Done || o.Value == "" || o.Do == doStart {
				continue
			}
			if o.Do == doKeyed {
				f.Checked++
			}
			if has[o.Value] == "" {
				has[o.Value] = o.Of
			}
			if has[o.Value] != o.Of {
				f.broken("%s has two executions, %s and %s", o.Value, has[o.Value], o.Of)
			}
		}
		return f
	},
	lie: func(h *History) bool {
		for i := range h.Ops {
			if o := &h.Ops[i]; o.Do == doKeyed {
				o.Of = "an injected false result"
				return true
			}
		}
		return false
	},
}

func (c *client) startKeyed(ctx context.Context, key string) error {
	return c.op(Op{Do: doKeyed, Value: key}, func(o *Op) error {
		e, err := c.start(ctx, "chaos_key", struct{}{}, pawl.WithKey(key), pawl.WithReturnExisting(), pawl.WithCorrelation(key))
		if err == nil {
			o.Of = e.ID
		}
		return err
	})
}
