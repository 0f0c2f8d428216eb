package transport

import (
	"cmp"
	"context"

	"github.com/pawlhq/pawl/fsm"
)

// maxBelow bounds the executions whose changes one call follows.
const maxBelow = 256

// follower watches an execution and, as they turn up, others that matter to it.
type follower struct {
	s    *Node
	all  map[fsm.ExecID]*watcher
	wake chan struct{} // of all of them
}

// until calls look with views of an execution, the first with the entry at from and one
// after each change, until it has seen enough or ctx ends, and gives the last view. look
// names further executions whose changes matter. An execution that does not exist is a
// fsm.Rejection (NotFound).
func (n *Node) until(ctx context.Context, id fsm.ExecID, from uint64, look func(fsm.View) ([]fsm.ExecID, bool)) (fsm.View, error) {
	letGo(ctx)
	waiting, stop := n.gate.follow(ctx)
	defer stop()
	v, err := n.lookUntil(waiting, id, from, look)
	return v, cmp.Or(requestOf(ctx).revocation(), err)
}

func (n *Node) lookUntil(ctx context.Context, id fsm.ExecID, from uint64, look func(fsm.View) ([]fsm.ExecID, bool)) (fsm.View, error) {
	first, v, err := n.watch(ctx, id)
	if err != nil {
		return v, err
	}
	f := &follower{s: n, all: map[fsm.ExecID]*watcher{id: first}, wake: first.wake}
	defer f.stop()
	adrift := n.deps.Cluster.Adrift()
	for {
		next, err := n.waiters.viewAt(ctx, max(from, v.Index()))
		if err != nil {
			return v, nil //nolint:nilerr // the time is up
		}
		if next, err = next.With(id, n.past(context.WithoutCancel(ctx), next)); err != nil {
			return v, err
		}
		v = next
		more, enough := look(v)
		if enough {
			return v, nil
		}
		seen, err := f.follow(more)
		if err != nil {
			return v, err
		}
		if seen > 0 { // what happened there before is not told any more
			from = seen
			continue
		}
		select {
		case <-f.wake:
			from = f.take()
		case <-ctx.Done():
			return v, nil
		case <-n.draining:
			return v, nil
		case <-adrift:
			return v, nil
		}
	}
}

// follow watches those that are new, and gives an index up to which their changes are not
// told; 0 when none is new.
func (f *follower) follow(ids []fsm.ExecID) (seen uint64, err error) {
	for _, id := range ids {
		if f.all[id] != nil || len(f.all) >= maxBelow {
			continue
		}
		w, at, err := f.s.waiters.watchers.add(id, f.wake)
		if err != nil {
			return 0, err
		}
		f.all[id] = w
		seen = max(seen, at, 1)
	}
	return seen, nil
}

// take gives the index of the newest change of all.
func (f *follower) take() (index uint64) {
	for _, w := range f.all {
		changes, _ := w.take()
		if n := len(changes); n > 0 {
			index = max(index, changes[n-1].index)
		}
	}
	return index
}

func (f *follower) stop() {
	for _, w := range f.all {
		f.s.waiters.watchers.remove(w)
	}
}
