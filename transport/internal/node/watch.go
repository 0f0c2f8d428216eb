package node

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

const (
	// maxWatchers bounds those who watch executions at a node. Each has a buffer.
	maxWatchers = 1 << 12
	// maxChanges bounds the changes that are kept for one who reads slowly: beyond, it is
	// told that some are missing, and what is. At some hundred bytes each it takes little.
	maxChanges = 512
)

// Change is an event and the entry that it is of.
type Change struct {
	fsm.Event
	Index uint64
	Time  fsm.Millis
}

// Watcher is one who is told of the changes of an execution.
type Watcher struct {
	Exec fsm.ExecID
	Wake chan struct{} // has room for one token: there is something to take
	// WantsChunks also wakes the watcher when the execution's stream grows.
	WantsChunks atomic.Bool

	mu      sync.Mutex
	changes []Change
	lapped  bool // some are missing
}

// Watchers knows who watches which execution. It is told of the entries that this node
// applies.
type Watchers struct {
	mu   sync.Mutex
	by   map[fsm.ExecID][]*Watcher
	size int
	seen uint64 // index up to which changes have been told
}

// Add registers a watcher of an execution, who is told of every entry behind seen. wake
// may be that of others too.
func (ws *Watchers) Add(id fsm.ExecID, wake chan struct{}) (w *Watcher, seen uint64, err error) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if ws.size >= maxWatchers {
		return nil, 0, &fsm.OverloadedError{Reason: "too many clients are watching executions", RetryAfter: wire.RetrySoon}
	}
	w = &Watcher{Exec: id, Wake: wake}
	if ws.by == nil {
		ws.by = make(map[fsm.ExecID][]*Watcher)
	}
	ws.by[id] = append(ws.by[id], w)
	ws.size++
	return w, ws.seen, nil
}

// Count is how many watch.
func (ws *Watchers) Count() int {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	return ws.size
}

// IsEmpty reports whether no watcher and no entry of an execution is left. It is for tests.
func (ws *Watchers) IsEmpty() bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	return ws.size == 0 && len(ws.by) == 0
}

// Remove unregisters a watcher.
func (ws *Watchers) Remove(w *Watcher) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	list := ws.by[w.Exec]
	for i, other := range list {
		if other == w {
			list[i] = list[len(list)-1]
			list = list[:len(list)-1]
			ws.size--
			break
		}
	}
	if ws.by[w.Exec] = list; len(list) == 0 {
		delete(ws.by, w.Exec)
	}
}

// LastIndex returns the index of the last entry whose events the watchers have received.
func (ws *Watchers) LastIndex() uint64 {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	return ws.seen
}

// Tell gives the events of an entry to those who watch. It costs nothing while nobody
// does.
func (ws *Watchers) Tell(b *fsm.Batch) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.seen = b.Index
	if ws.size == 0 {
		return
	}
	for i := range b.Applied.Events {
		e := &b.Applied.Events[i]
		for _, w := range ws.by[e.Exec] {
			w.put(Change{*e, b.Index, b.Time})
		}
	}
}

// lap tells all watchers that they have missed something, and that they are told of what
// comes behind index.
func (ws *Watchers) lap(index uint64) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.seen = max(ws.seen, index)
	for _, list := range ws.by {
		for _, w := range list {
			w.mu.Lock()
			w.changes, w.lapped = nil, true
			w.mu.Unlock()
			wire.Notify(w.Wake)
		}
	}
}

func (w *Watcher) put(c Change) {
	if c.Kind == fsm.ChunksAppended && w.WantsChunks.Load() {
		wire.Notify(w.Wake)
	}
	if EventName(c.Kind) == "" || strings.HasPrefix(string(c.Queue), "$") { // how a job is done is nobody's business
		return
	}
	w.mu.Lock()
	if len(w.changes) == maxChanges {
		w.changes, w.lapped = w.changes[:0], true
	}
	w.changes = append(w.changes, c)
	w.mu.Unlock()
	wire.Notify(w.Wake)
}

// Take gives the changes since the last call, and whether some before them are missing.
func (w *Watcher) Take() (changes []Change, lapped bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	changes, lapped = w.changes, w.lapped
	w.changes, w.lapped = nil, false
	return changes, lapped
}

// eventNames are what clients know the events of an execution by.
var eventNames = [...]string{
	fsm.ExecutionStarted:        "execution_started",
	fsm.ExecutionPaused:         "execution_paused",
	fsm.ExecutionResumed:        "execution_resumed",
	fsm.ExecutionCompleted:      "execution_completed",
	fsm.ExecutionFailed:         "execution_failed",
	fsm.ExecutionTimedOut:       "execution_timed_out",
	fsm.ExecutionTerminated:     "execution_terminated",
	fsm.TaskScheduled:           "task_scheduled",
	fsm.TaskReady:               "task_ready",
	fsm.TaskLeased:              "task_leased",
	fsm.TaskProgressed:          "task_progressed",
	fsm.TaskReturned:            "task_returned",
	fsm.TaskCompleted:           "task_completed",
	fsm.TaskCompletedWithErrors: "task_completed_with_errors",
	fsm.TaskFailed:              "task_failed",
	fsm.TaskTimedOut:            "task_timed_out",
	fsm.TaskCanceled:            "task_canceled",
	fsm.LoopIteration:           "loop_iteration",
	fsm.SignalReceived:          "signal_received",
	fsm.ExecutionBlocked:        "execution_blocked",
	fsm.ExecutionFaulted:        "execution_faulted",
	fsm.ExecutionRestarted:      "execution_restarted",
	fsm.ExecutionRetried:        "execution_retried",
	fsm.ExecutionReran:          "execution_reran",
	fsm.ExecutionRevived:        "execution_revived",
	fsm.ExecutionJumped:         "execution_jumped",
	fsm.ExecutionUpgraded:       "execution_upgraded",
	fsm.ExecutionDeleted:        "execution_deleted",
	fsm.VariablesSet:            "variables_set",
	fsm.TaskSkipped:             "task_skipped",
	fsm.TaskReopened:            "task_reopened",
	fsm.ExecutionParked:         "execution_parked",
	fsm.ExecutionCompensating:   "execution_compensating",
	fsm.CompensationFailed:      "compensation_failed",
	fsm.CompensationsLeft:       "compensations_left",
}

// EventName is empty for an event that is of no execution.
func EventName(k fsm.EventKind) string {
	if int(k) < len(eventNames) {
		return eventNames[k]
	}
	return ""
}

// Watch registers a watcher of an execution and gives a view that has all that it is not
// told of. Whoever calls removes the watcher.
func (n *Node) Watch(ctx context.Context, id fsm.ExecID) (*Watcher, fsm.View, error) {
	w, seen, err := n.Waiters.Watchers.Add(id, make(chan struct{}, 1))
	if err != nil {
		return nil, fsm.View{}, err
	}
	v, err := n.Waiters.ViewAt(ctx, seen)
	if _, ok := v.Execution(id); err == nil && !ok { // the leader may have it
		if v, err = n.Gate.Linearizable(ctx); err == nil {
			v, err = v.With(id, n.Past(ctx, v))
		}
		if _, ok := v.Execution(id); err == nil && !ok {
			err = wire.NotFound("execution", id.String())
		}
	}
	if err != nil {
		n.Waiters.Watchers.Remove(w)
		return nil, v, err
	}
	return w, v, nil
}

// maxBelow bounds the executions whose changes one call follows.
const maxBelow = 256

// follower watches an execution and, as they turn up, others that matter to it.
type follower struct {
	node *Node
	all  map[fsm.ExecID]*Watcher
	wake chan struct{} // of all of them
}

// Until calls look with views of an execution, the first with the entry at from and one
// after each change, until it has seen enough or ctx ends, and gives the last view. look
// names further executions whose changes matter. An execution that does not exist is a
// fsm.Rejection (NotFound).
func (n *Node) Until(ctx context.Context, id fsm.ExecID, from uint64, look func(fsm.View) ([]fsm.ExecID, bool)) (fsm.View, error) {
	wire.ReleaseBody(ctx)
	waiting, stop := n.Gate.Follow(ctx)
	defer stop()
	v, err := n.lookUntil(waiting, id, from, look)
	return v, cmp.Or(gate.RequestOf(ctx).Revocation(), err)
}

func (n *Node) lookUntil(ctx context.Context, id fsm.ExecID, from uint64, look func(fsm.View) ([]fsm.ExecID, bool)) (fsm.View, error) {
	first, v, err := n.Watch(ctx, id)
	if err != nil {
		return v, err
	}
	f := &follower{node: n, all: map[fsm.ExecID]*Watcher{id: first}, wake: first.Wake}
	defer f.stop()
	adrift := n.Deps.Cluster.Adrift()
	for {
		next, err := n.Waiters.ViewAt(ctx, max(from, v.Index()))
		if err != nil {
			return v, nil //nolint:nilerr // the time is up
		}
		if next, err = next.With(id, n.Past(context.WithoutCancel(ctx), next)); err != nil {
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
		case <-n.Draining:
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
		w, at, err := f.node.Waiters.Watchers.Add(id, f.wake)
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
		changes, _ := w.Take()
		if n := len(changes); n > 0 {
			index = max(index, changes[n-1].Index)
		}
	}
	return index
}

func (f *follower) stop() {
	for _, w := range f.all {
		f.node.Waiters.Watchers.Remove(w)
	}
}
