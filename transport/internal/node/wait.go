package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

const (
	// maxWaiters bounds the waiters of a node. At some hundred bytes each they take
	// little; clients that wait for more are better served by lists.
	maxWaiters = 1 << 17
	// keptEnds is how many ends are remembered, so that watching what has just started
	// needs no view: some seconds of a busy cluster.
	keptEnds = 1 << 14
	// reopenPause keeps a failing cursor from being opened in a tight loop.
	reopenPause = 50 * time.Millisecond
)

// Waiters knows who waits for the end of which execution. It is woken by the entries
// that this node applies; an entry costs only the ends in it that are waited for.
type Waiters struct {
	gate *gate.Gate
	past func(ctx context.Context, v fsm.View) fsm.Past

	mu   sync.Mutex
	by   map[fsm.ExecID][]*Waiter
	size int
	seen uint64 // index up to which ends have been told
	ends recentEnds

	Watchers Watchers
	Journals JournalFeeds
}

// recentEnds remembers the ends in the entries behind floor.
type recentEnds struct {
	floor uint64
	ring  []recentEnd // a ring of keptEnds once it is full
	next  int
	at    map[fsm.ExecID]uint64
}

type recentEnd struct {
	exec  fsm.ExecID
	index uint64
}

func (r *recentEnds) reset(floor uint64) {
	*r = recentEnds{floor: floor, at: make(map[fsm.ExecID]uint64)}
}

func (r *recentEnds) add(id fsm.ExecID, index uint64) {
	e := recentEnd{id, index}
	r.at[id] = index
	if len(r.ring) < keptEnds {
		r.ring = append(r.ring, e)
		return
	}
	old := r.ring[r.next]
	if r.at[old.exec] == old.index {
		delete(r.at, old.exec)
	}
	r.floor = max(r.floor, old.index)
	r.ring[r.next] = e
	r.next = (r.next + 1) % keptEnds
}

// runs reports whether an execution that ran at index since surely has no end that was
// told. False says nothing.
func (r *recentEnds) runs(id fsm.ExecID, since uint64) bool {
	_, ended := r.at[id]
	return !ended && r.at != nil && since > r.floor
}

// Waiter is told once when its execution has ended.
type Waiter struct {
	Exec fsm.ExecID
	// Brief says that status, reason and output are all that it needs.
	Brief bool
	// Ended is called at most once, by any goroutine, and does not block.
	Ended func(x *fsm.ExecutionInfo, at fsm.Position)
}

// NewWaiters returns an empty set of waiters. past returns the archive as of a View.
func NewWaiters(g *gate.Gate, past func(context.Context, fsm.View) fsm.Past) *Waiters {
	return &Waiters{gate: g, past: past, by: make(map[fsm.ExecID][]*Waiter)}
}

// Count returns the number of waiters.
func (ws *Waiters) Count() int {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	return ws.size
}

// Watch registers w, and tells it at once when the execution has ended already. It
// reports whether this node knows the execution; if not, w stays registered. since is
// an index at which the execution ran, 0 when none is known.
func (ws *Waiters) Watch(ctx context.Context, w *Waiter, since uint64) (known bool, err error) {
	if w.Exec.Namespace() != gate.NamespaceOf(ctx) { // The end of an execution reaches its waiters without a View.
		return false, wire.NotFound("execution", w.Exec.String())
	}
	seen, runs, err := ws.Add(w, since)
	if runs || err != nil {
		return runs, err
	}
	// Ends up to seen are not told any more, so the view must not be older.
	v, err := ws.ViewAt(ctx, seen)
	if err != nil && ws.Remove(w) {
		return false, err
	}
	return err != nil || ws.settle(w, v), nil
}

// Add registers w without reading a View. It returns the index up to which ends have been reported, and whether the
// execution is known to be still running.
func (ws *Waiters) Add(w *Waiter, since uint64) (seen uint64, runs bool, err error) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if ws.size >= maxWaiters {
		return 0, false, &fsm.OverloadedError{Reason: "too many clients are waiting for executions", RetryAfter: wire.RetrySoon}
	}
	ws.size++
	ws.by[w.Exec] = append(ws.by[w.Exec], w)
	return ws.seen, ws.ends.runs(w.Exec, since), nil
}

// ViewAt gives what the node has, waiting for index if an entry is known before its view.
func (ws *Waiters) ViewAt(ctx context.Context, index uint64) (fsm.View, error) {
	v, err := ws.gate.RecentView(ctx)
	if err != nil || v.Index() >= index {
		return v, err
	}
	v, err = ws.gate.AtLeast(ctx, fsm.Position{Incarnation: v.Incarnation(), Index: index})
	if err != nil {
		return v, fmt.Errorf("view of entry %d: %w", index, err)
	}
	return v, nil
}

// Remove takes w out and reports whether it was still there: if not, ended has been or
// is being called.
func (ws *Waiters) Remove(w *Waiter) bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	list := ws.by[w.Exec]
	for i, other := range list {
		if other == w {
			list[i] = list[len(list)-1]
			list[len(list)-1] = nil
			ws.keepLocked(w.Exec, list[:len(list)-1])
			ws.size--
			return true
		}
	}
	return false
}

func (ws *Waiters) keepLocked(id fsm.ExecID, list []*Waiter) {
	if len(list) == 0 {
		delete(ws.by, id)
	} else {
		ws.by[id] = list
	}
}

// settle tells w when the execution has ended in v, and reports whether v has it.
func (ws *Waiters) settle(w *Waiter, v fsm.View) bool {
	x, ok := v.Execution(w.Exec)
	if ok && x.Status.Terminal() && ws.Remove(w) {
		w.Ended(&x, wire.Position(v))
	}
	return ok
}

// MustExist asks the leader for an execution that this node does not know, and then what has left
// State.
func (ws *Waiters) MustExist(ctx context.Context, w *Waiter) (err error) {
	defer fsm.CatchLost(&err)
	v, err := ws.gate.Linearizable(ctx)
	if err == nil {
		v, err = v.With(w.Exec, ws.past(ctx, v))
	}
	if err != nil {
		return err
	}
	if !ws.settle(w, v) {
		return wire.NotFound("execution", w.Exec.String())
	}
	return nil
}

// run wakes waiters until ctx ends. A cursor that fails is replaced by one that begins
// at the present; follow looks at what the old one missed.
func (ws *Waiters) run(ctx context.Context, open func() (Events, error), log *slog.Logger) error {
	for {
		err := ws.follow(ctx, open)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if !errors.Is(err, fsm.ErrLapped) {
			log.Warn("resubscribing to applied log entries", "err", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(reopenPause):
		}
	}
}

func (ws *Waiters) follow(ctx context.Context, open func() (Events, error)) error {
	events, err := open()
	if err != nil {
		return err
	}
	v, _ := ws.gate.Stale(ctx)
	ws.recheck(ctx, v)
	ws.Watchers.lap(v.Index())
	ws.Journals.skipTo(v.Index())
	for {
		b, err := events.Next(ctx)
		if err != nil {
			return err
		}
		ws.Journals.push(&b)
		ws.Watchers.Tell(&b)
		if ids := ws.TellEnds(&b, v.Incarnation(), ws.endedIn(&b)); len(ids) > 0 {
			if err := ws.Wake(ctx, b.Index, ids); err != nil {
				return err
			}
		}
	}
}

// endedIn lists the executions that ended in b and are waited for.
func (ws *Waiters) endedIn(b *fsm.Batch) []fsm.ExecID {
	var ids []fsm.ExecID
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.seen = b.Index
	for i := range b.Applied.Events {
		switch e := &b.Applied.Events[i]; e.Kind {
		case fsm.ExecutionCompleted, fsm.ExecutionFailed, fsm.ExecutionTimedOut, fsm.ExecutionTerminated:
			ws.ends.add(e.Exec, b.Index)
			if _, waited := ws.by[e.Exec]; waited {
				ids = append(ids, e.Exec)
			}
		}
	}
	return ids
}

// TellEnds tells those who need no more than the entry says, and gives the ids that are still waited
// for. A view would wait for the next entry, and have that copy each record which it changes.
func (ws *Waiters) TellEnds(b *fsm.Batch, incarnation uint8, ids []fsm.ExecID) []fsm.ExecID {
	if len(ids) == 0 {
		return nil
	}
	at := fsm.Position{Incarnation: incarnation, Index: b.Index}
	for _, end := range b.Applied.Ends {
		for _, w := range ws.take(end.Exec, true) {
			w.Ended(&fsm.ExecutionInfo{ID: end.Exec, Status: end.Status, Reason: end.Reason, Output: end.Output()}, at)
		}
	}
	ws.mu.Lock()
	defer ws.mu.Unlock()
	return slices.DeleteFunc(ids, func(id fsm.ExecID) bool { return ws.by[id] == nil })
}

// Wake tells those who wait for ids, from a view at or after index.
func (ws *Waiters) Wake(ctx context.Context, index uint64, ids []fsm.ExecID) error {
	v, err := ws.ViewAt(ctx, index)
	if err != nil {
		return err
	}
	ws.tellEnded(ctx, v, ids)
	return nil
}

// take takes out those who wait for an execution; with brief only if all of them are.
func (ws *Waiters) take(id fsm.ExecID, brief bool) []*Waiter {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	list := ws.by[id]
	if brief && slices.ContainsFunc(list, func(w *Waiter) bool { return !w.Brief }) {
		return nil
	}
	delete(ws.by, id)
	ws.size -= len(list)
	return list
}

// recheck looks at everything that is waited for, when a cursor has been opened before v
// was taken.
func (ws *Waiters) recheck(ctx context.Context, v fsm.View) {
	ws.mu.Lock()
	ws.seen = max(ws.seen, v.Index())
	ws.ends.reset(v.Index())
	ids := make([]fsm.ExecID, 0, len(ws.by))
	for id := range ws.by {
		ids = append(ids, id)
	}
	ws.mu.Unlock()
	ws.tellEnded(ctx, v, ids)
}

// tellEnded wakes the waiters of those executions that have ended as of v. If this node was
// behind, some of them may already be archived.
func (ws *Waiters) tellEnded(ctx context.Context, v fsm.View, ids []fsm.ExecID) {
	ctx, cancel := context.WithTimeout(ctx, wire.DefaultDeadline)
	defer cancel()
	at := wire.Position(v)
	for _, id := range ids {
		v := v.In(id.Namespace())
		x, ok := v.Execution(id)
		if !ok {
			x, ok, _ = ws.archived(ctx, v, id) // After an error, the waiter keeps waiting.
		}
		if ok && x.Status.Terminal() {
			for _, w := range ws.take(id, false) {
				w.Ended(&x, at)
			}
		}
	}
}

// archived reads an execution from the archive.
func (ws *Waiters) archived(ctx context.Context, v fsm.View, id fsm.ExecID) (x fsm.ExecutionInfo, ok bool, err error) {
	defer fsm.CatchLost(&err)
	if v, err = v.With(id, ws.past(ctx, v)); err == nil {
		x, ok = v.Execution(id)
	}
	return x, ok, err
}

// Ended waits until an execution has ended or ctx has, and gives the execution as it
// is then with the position of that state. An execution that does not exist is a
// fsm.Rejection (NotFound). While the execution runs, the end of ctx is no error: the
// status tells. Safe for many callers; it needs Run or Serve to be running.
func (n *Node) Ended(ctx context.Context, id fsm.ExecID) (fsm.ExecutionInfo, fsm.Position, error) {
	type end struct {
		x  *fsm.ExecutionInfo
		at fsm.Position
	}
	told := make(chan end, 1)
	w := &Waiter{Exec: id, Ended: func(x *fsm.ExecutionInfo, at fsm.Position) { told <- end{x, at} }}
	known, err := n.Waiters.Watch(ctx, w, 0)
	if err != nil {
		return fsm.ExecutionInfo{}, fsm.Position{}, err
	}
	defer n.Waiters.Remove(w)
	if !known {
		if err := n.Waiters.MustExist(ctx, w); err != nil {
			return fsm.ExecutionInfo{}, fsm.Position{}, err
		}
	}
	select {
	case e := <-told:
		return *e.x, e.at, nil
	case <-n.Deps.Cluster.Adrift():
		return fsm.ExecutionInfo{}, fsm.Position{}, fsm.ErrAdrift // its end would not be heard of here
	case <-ctx.Done():
	case <-n.Draining:
	}
	v, _ := n.Gate.Stale(ctx)
	if v, err = v.With(id, n.Past(context.WithoutCancel(ctx), v)); err != nil { // it ended, and has left, while this node was behind
		return fsm.ExecutionInfo{}, fsm.Position{}, err
	}
	x, ok := v.Execution(id)
	if !ok { // the leader has it, this node does not yet
		x = fsm.ExecutionInfo{ID: id, Status: fsm.Running}
	}
	return x, wire.Position(v), nil
}
