package workload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/pawlhq/pawl/jepsen/judge"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// doEffect marks a write to an external store under the lease of a task. Of is the execution, and Value is the lease.
const doEffect = "effect"

// effects runs tasks that write to an external store, which rejects writes with an older lease.
var effects = kind{
	name: "effects", about: "run tasks that write to an external store and sometimes outlive their leases",
	promise: "The accepted attempt of a task is the one that wrote last",
	documents: []string{
		`{"name":"chaos_effect","ownerEmail":"chaos@example.com","retryCount":20,"retryDelaySeconds":0,"timeoutSeconds":0,"responseTimeoutSeconds":1}`,
		`{"name":"chaos_effects","version":1,"ownerEmail":"chaos@example.com","schemaVersion":2,
			"tasks":[{"name":"chaos_effect","taskReferenceName":"write","type":"SIMPLE"}],"outputParameters":{"lease":"${write.output.lease}"}}`,
	},
	clients: 3,
	turn: func(ctx context.Context, c *client) error {
		e, err := c.start(ctx, "chaos_effects", struct{}{})
		if err != nil {
			return err
		}
		ended := make(chan error, 1)
		go func() { ended <- c.end(ctx, e) }()
		for {
			select {
			case err := <-ended:
				return err
			default:
			}
			polled, err := c.Tasks().Poll(ctx, &apiv1.PollTasksRequest{Worker: "effects", Types: []string{"chaos_effect"}, TimeoutMillis: 200})
			if err != nil {
				return errors.Join(err, <-ended)
			}
			for _, t := range polled.Tasks {
				if err := c.effect(ctx, t); err != nil {
					return errors.Join(err, <-ended)
				}
			}
		}
	},
	judge: func(h *History) Finding {
		var f Finding
		last := map[string]string{}
		for _, o := range h.Ops { // the store accepted the writes in this order
			if o.Do == doEffect {
				last[o.Of] = o.Value
			}
		}
		for id, s := range h.first() {
			var out struct {
				Lease string `json:"lease"`
			}
			_ = json.Unmarshal([]byte(s.Output), &out) // Lease stays empty on error
			f.Checked++
			if out.Lease != last[id] {
				f.broken("execution %s was completed under lease %q, and %q wrote last", id, out.Lease, last[id])
			}
		}
		return f
	},
	lie: func(h *History) bool {
		for i := range h.Seen {
			h.Seen[i] = judge.Seen{Execution: h.Seen[i].Execution, Output: `{"lease":"0"}`}
		}
		return len(h.Seen) > 0
	},
}

// outside is an external store that uses leases as fencing tokens: it rejects a lease older than one it has seen.
type outside struct {
	mu     sync.Mutex
	leases map[string]uint64
}

// write accepts a write for an execution unless its lease is outdated. It calls note before it accepts the next
// write.
func (s *outside) write(execution string, lease uint64, note func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.leases == nil {
		s.leases = map[string]uint64{}
	}
	if lease < s.leases[execution] {
		return false
	}
	s.leases[execution] = lease
	note()
	return true
}

// pastLease is longer than the lease of these tasks lasts without a heartbeat.
const pastLease = 1500 * time.Millisecond

// effect works on one task. For one task in thirty, it sleeps past the lease before or after the write, and still
// reports the result.
func (c *client) effect(ctx context.Context, t *apiv1.LeasedTask) error {
	asleep := c.random.IntN(60)
	if asleep == 0 {
		if err := Pause(ctx, pastLease); err != nil {
			return err
		}
	}
	lease := fmt.Sprint(t.Lease)
	if !c.run.outside.write(t.ExecutionId, t.Lease, func() {
		_ = c.op(Op{Do: doEffect, Of: t.ExecutionId, Value: lease}, func(*Op) error { return nil })
	}) {
		return nil // another worker now holds the task
	}
	if asleep == 1 {
		if err := Pause(ctx, pastLease); err != nil {
			return err
		}
	}
	err := c.op(Op{Do: doReport, Of: t.ExecutionId, Value: lease}, func(*Op) error {
		_, err := c.Tasks().Complete(ctx, &apiv1.CompleteTaskRequest{TaskId: t.TaskId, Lease: t.Lease, Output: `{"lease":"` + lease + `"}`})
		return err
	})
	if errors.Is(err, pawl.ErrLeaseLost) || errors.Is(err, pawl.ErrConflict) || errors.Is(err, pawl.ErrNotFound) {
		return nil
	}
	return err
}
