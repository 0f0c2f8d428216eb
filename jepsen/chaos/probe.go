package chaos

import (
	"context"
	"slices"
	"time"

	"github.com/pawlhq/pawl/internal/server"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/inject"
	"github.com/pawlhq/pawl/jepsen/workload"
)

// probe observes a fault that has just started. Call the returned function before the fault ends. It reports whether
// the fault took effect.
func (r *Run) probe(ctx context.Context, b plannedFault) (seen func() bool) {
	switch {
	case b.wires:
		p := b.nodes[0]
		before := r.Net.Struck(p.Name)
		return func() bool {
			if r.Net.Struck(p.Name) == before {
				answers(ctx, p.Front) // all clients may be connected to other nodes
			}
			return r.Net.Struck(p.Name) > before
		}
	case b.worker:
		stand := r.workersFrozen(ctx)
		return func() bool { return stand }
	case b.name == "storm":
		before := r.answers.Load()
		return func() bool {
			// An overlapping fault can delay every response until after the planned end of the storm.
			ctx, cancel := context.WithTimeout(ctx, longest+feltWithin)
			defer cancel()
			return await(ctx, func() bool { return r.answers.Load() >= before+stormFelt })
		}
	}
	spared := func(p *fleet.Node) bool { return answers(ctx, p.Client) }
	if b.order != "" {
		spared = func(p *fleet.Node) bool { return !felt(ctx, p, b.order) }
	}
	return func() bool { return !slices.ContainsFunc(b.nodes, spared) }
}

// feltWithin is the extra time, after the planned end of a fault, for the fault to affect a busy server.
const feltWithin = 3 * time.Second

// felt waits until an order has affected a server. It returns false on timeout, or if the server exited for another reason.
func felt(ctx context.Context, p *fleet.Node, order string) bool {
	ctx, cancel := context.WithTimeout(ctx, feltWithin)
	defer cancel()
	for p.Running() {
		if inject.Felt(p.Dir, order) {
			return true
		}
		if workload.Pause(ctx, 10*time.Millisecond) != nil {
			return false
		}
	}
	// A disk error can stop the server before it records the order.
	code, err := p.Ended(ctx)
	return err == nil && inject.ExplainsExit(order, code)
}

// answerTime is the timeout of a readiness check.
const answerTime = time.Second

// answers reports whether a node serves at an address.
func answers(ctx context.Context, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	return server.Ready(ctx, address)
}
