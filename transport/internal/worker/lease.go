package worker

import (
	"context"
	"slices"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// leaseRequest returns the short lease that a worker requests for its stream.
func leaseRequest(h *apiv1.Hello) (fsm.LeaseRequest, error) {
	switch {
	case h.LeaseMillis == 0:
		return fsm.LeaseRequest{}, nil
	case h.LeaseMillis < fsm.MinShortLease || h.LeaseMillis > fsm.MaxShortLease:
		return fsm.LeaseRequest{}, wire.BadField("hello.leaseMillis", "must be 0, or from 1000 to 3600000")
	}
	return fsm.LeaseRequest{Millis: uint32(h.LeaseMillis), Overrides: h.LeaseOverrides}, nil
}

// renewals collects the lease renewals of one message, so that they cost one command.
type renewals struct {
	calls []uint64 // nil for the node's own renewals, which get no response
	items []fsm.Extension
}

// add collects a report if it is a valid renewal. An invalid one must not fail the others.
func (r *renewals) add(report *apiv1.Report) bool {
	if _, renews := report.What.(*apiv1.Report_Extend); !renews {
		return false
	}
	item, ok := validExtension(report.TaskId, report.Lease)
	if ok {
		r.calls, r.items = append(r.calls, report.Call), append(r.items, item)
	}
	return ok
}

func validExtension(task string, lease uint64) (fsm.Extension, bool) {
	id, err := wire.ParseTaskID("taskId", task)
	item := fsm.Extension{Task: id, Lease: fsm.Lease(lease)}
	return item, err == nil && gate.ValidateBody(&fsm.ExtendLeases{Items: []fsm.Extension{item}}) == nil
}

// renewLate renews leases on the worker's behalf, and with the worker's permissions.
func (ws *workStream) renewLate(ctx context.Context, late []fsm.Extension) {
	for items := range slices.Chunk(late, fsm.MaxExtensions) {
		ws.renew(ctx, renewals{items: items})
	}
}

// renew proposes the collected renewals, and answers each one with its own result.
func (ws *workStream) renew(ctx context.Context, r renewals) {
	if len(r.items) < 2 || !batchesRenewals(ws.node) {
		ws.renewEach(ctx, r)
		return
	}
	answerAll := func(out fsm.Outcome, err error) {
		for i := range r.items {
			a := reportAnswer{at: out.Position, err: err, notice: out.Result.Notice(i)}
			if items := out.Result.Items; i < len(items) && items[i].Rejection != nil {
				a.err = items[i].Rejection
			}
			ws.renewed(r, i, a)
		}
	}
	ws.node.Async(ctx, gate.Proposal{Body: &fsm.ExtendLeases{Items: r.items}}, func(out fsm.Outcome, err error) {
		if !wire.IsDenied(err) {
			answerAll(out, err)
			return
		}
		// One task outside the caller's queues rejects the whole command. This callback must not block.
		ws.node.Gate.Detach(ctx, answerAll, func(ctx context.Context) { ws.renewEach(ctx, r) })
	})
}

// renewEach proposes one command for each renewal.
func (ws *workStream) renewEach(ctx context.Context, r renewals) {
	for i := range r.items {
		ws.node.Async(ctx, gate.Proposal{Body: &fsm.ExtendLeases{Items: r.items[i : i+1]}}, func(out fsm.Outcome, err error) {
			ws.renewed(r, i, reportAnswer{at: out.Position, err: err, notice: out.Result.Notice(0)})
		})
	}
}

// renewed handles the result of one renewal.
func (ws *workStream) renewed(r renewals, i int, a reportAnswer) {
	if a.err != nil {
		if code := wire.Describe(a.err).Code; code == fsm.StaleLease || code == fsm.NotFound || wire.IsDenied(a.err) {
			ws.session.drop(r.items[i])
		} else {
			ws.session.retryRenewal(r.items[i])
		}
	}
	if r.calls != nil {
		a.call = r.calls[i]
		ws.box.Put(a, true)
	}
}

// batchesRenewals reports whether the state machine returns a result for each item of an ExtendLeases.
func batchesRenewals(n *node.Node) bool {
	return n.Gate.StateVersion() >= fsm.ShortLeases
}
