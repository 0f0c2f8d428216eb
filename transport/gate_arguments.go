package transport

import (
	"context"

	"github.com/pawlhq/pawl/fsm"
)

// proposeAdvance is proposeAsync for the report of a function. It proposes large arguments as deltas against earlier
// calls. If State rejects a delta, it proposes the original command once. That cannot reorder reports, because a
// function has at most one in flight.
func (g *gate) proposeAdvance(ctx context.Context, c *fsm.Command, report *fsm.AdvanceFunction, done func(fsm.Outcome, error)) {
	exec := report.Task.Exec
	if report.Then != fsm.ThenRun { // the function may continue on another node
		defer g.arguments.remove(exec)
	}
	if !report.HasLargeArguments() {
		g.proposer.ProposeAsync(ctx, c, done)
		return
	}
	v, _ := g.views.Stale()
	body, last := v.EncodeDeltas(report, func(name string) fsm.Arguments { return g.arguments.get(exec, name) })
	encoded := *c
	encoded.Body = body
	finish := func(out fsm.Outcome, err error) {
		if x := out.Result.Advance; err == nil && x != nil && !x.Released && report.Then == fsm.ThenRun {
			for _, a := range last {
				g.arguments.put(exec, a)
			}
		}
		done(out, err)
	}
	g.proposer.ProposeAsync(ctx, &encoded, func(out fsm.Outcome, err error) {
		if err != nil || !fsm.RejectsDelta(out.Result.Rejection) {
			finish(out, err)
			return
		}
		g.detach(ctx, done, func(ctx context.Context) { g.proposer.ProposeAsync(ctx, c, finish) })
	})
}
