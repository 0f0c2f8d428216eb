package worker

import (
	"context"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
)

const (
	// settleTime bounds the wait for the entry that gave a lease to be applied here: only
	// a node that has fallen behind needs longer, and others serve the task sooner then.
	settleTime = 2 * time.Second
	// sealedPause is how long a lease is kept whose secrets cannot be filled in: it may
	// come back here at once, and that must not keep the log busy.
	sealedPause = time.Second
)

// prepareLeases fills in the secrets of leased tasks, from a view that has the entry that
// leased them, and holds their inputs to the schemas that are enforced. Those for which
// that cannot be done are given back; those whose input is wrong have failed.
func prepareLeases(ctx context.Context, n *node.Node, ls []fsm.Leased) []fsm.Leased {
	kept := ls[:0]
	for i := range ls {
		l := &ls[i]
		var err error
		if l.NeedsSettings() {
			*l, err = fillIn(ctx, n, *l)
		}
		right := true
		if err == nil && l.Schema != nil {
			right, err = matches(ctx, n, l)
		}
		switch {
		case err != nil:
			n.Deps.Log.Error("failed to resolve or validate a task's input; returning the task to its queue", "task", l.Task.String(), "err", err)
			returnLeaseLater(n, *l)
		case right:
			kept = append(kept, *l)
		}
	}
	return kept
}

// returnLeaseLater returns a lease after sealedPause, or when the node stops.
func returnLeaseLater(n *node.Node, l fsm.Leased) {
	n.Background.Go(func() {
		select {
		case <-n.Deps.After(sealedPause):
		case <-n.Draining:
		}
		ReturnLeases(n, []fsm.Leased{l})
	})
}

func fillIn(ctx context.Context, n *node.Node, l fsm.Leased) (fsm.Leased, error) {
	v, _ := n.Gate.Stale(ctx)
	if v.Index() < l.Index {
		ctx, cancel := context.WithTimeout(ctx, settleTime)
		defer cancel()
		var err error
		if v, err = n.Gate.AtLeast(ctx, fsm.Position{Incarnation: v.Incarnation(), Index: l.Index}); err != nil {
			return l, err
		}
	}
	return v.Complete(l, n.Deps.Secrets.Open)
}

// ReturnLeases returns leases that did not reach their worker, so that others need not
// wait for their response timeouts.
func ReturnLeases(n *node.Node, ls []fsm.Leased) {
	for i := range ls {
		l := &ls[i]
		back := gate.Proposal{Body: &fsm.ReturnLease{Task: l.Task, Lease: l.Lease}, Internal: true}
		n.Async(gate.OnOwnAuthority(context.Background(), l.Task.Namespace()), back, func(_ fsm.Outcome, err error) {
			if err != nil {
				n.Deps.Log.Debug("failed to return a lease", "task", l.Task.String(), "err", err)
			}
		})
	}
}

// restTime bounds the wait for leases that were offered when a worker left: they are
// granted within an entry, or come back at the next change of leader.
const restTime = 10 * time.Second

// ReturnRemainingLeases receives from a channel of leases until it is closed, and returns them
// all.
func ReturnRemainingLeases(n *node.Node, leases <-chan fsm.Leased) {
	late := time.NewTimer(restTime)
	defer late.Stop()
	for {
		select {
		case l, ok := <-leases:
			if !ok {
				return
			}
			ReturnLeases(n, []fsm.Leased{l})
		case <-late.C:
			return
		}
	}
}

// matches says whether the input of a leased task matches the schema that is enforced on
// it. If not, the task fails for good in its worker's place.
func matches(ctx context.Context, n *node.Node, l *fsm.Leased) (bool, error) {
	list, err := n.Deps.Schemas.Check(ctx, l.Schema, l.Input)
	if err != nil || len(list) == 0 {
		return err == nil, err
	}
	fail := &fsm.FailTask{Task: l.Task, Lease: l.Lease, Terminal: true, Neutral: true, Worker: l.Worker, Reason: fsm.Mismatch("input", l.Schema, list)}
	n.Async(ctx, gate.Proposal{Body: fail, Internal: true}, func(_ fsm.Outcome, err error) {
		if err != nil {
			n.Deps.Log.Debug("failed to report an invalid task input", "task", fail.Task.String(), "err", err)
		}
	})
	return false, nil
}
