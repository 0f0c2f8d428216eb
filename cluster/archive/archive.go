package archive

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
)

// Node is the part of a cluster node that an Archive uses. Its methods may be called concurrently.
type Node interface {
	// View returns a recent View without waiting.
	View() fsm.View
	// At returns a View at or after an index, once the node has applied it.
	At(ctx context.Context, index uint64) (fsm.View, error)
	// Now returns the cluster time, which advances on an idle cluster too.
	Now() fsm.Millis
	// Leads reports whether the node is the leader.
	Leads() bool
	// Propose appends a command to the log.
	Propose(ctx context.Context, c *fsm.Command) (fsm.Outcome, error)
	// Members returns all members, this node among them.
	Members() []Member
	// Call sends a request to Serve of another member.
	Call(ctx context.Context, to fsm.NodeID, request []byte) ([]byte, error)
}

// Archive is the archive as one node sees it. All methods may be called concurrently, except that Await,
// Add and Jump belong to the goroutine that applies the log.
type Archive struct {
	store   *history.Store
	node    Node
	log     *slog.Logger
	serving chan struct{} // a slot for each request of a peer that is being answered
	chunks  chunkCache

	checking sync.Mutex // held while the store is compared with the manifest
	checked  atomic.Pointer[check]
	jumped   atomic.Uint64 // index of the last snapshot that replaced State
	erased   atomic.Uint64 // copies with a tombstone up to this index may be gone
	scrubbed atomic.Int64  // Unix seconds at which the last scrub ended

	sourceDeadline atomic.Pointer[time.Time] // see sourceTimeout
}

// Open opens the history of a node whose State is at a View.
func Open(o history.Options, node Node, v fsm.View) (*Archive, error) {
	s, err := history.Open(o)
	if err != nil {
		return nil, err
	}
	a := &Archive{store: s, node: node, log: o.Log, serving: make(chan struct{}, maxServing)}
	a.Jump(v)
	return a, nil
}

// Store returns the history on this node's disk. It may be incomplete.
func (a *Archive) Store() *history.Store { return a.store }

// Run does the background work until ctx ends. retainEvery is RetainEvery, except in tests.
func (a *Archive) Run(ctx context.Context, retainEvery time.Duration) {
	retain := func(ctx context.Context) { a.retain(ctx, retainEvery) }
	var running sync.WaitGroup
	for _, run := range []func(context.Context){a.backfill, retain, a.scrub} {
		running.Go(func() { run(ctx) })
	}
	running.Wait()
}

// Await returns once there is room for the executions that the next entries archive. After an error
// nothing may be applied any more. A nil Archive stores nothing.
func (a *Archive) Await() error {
	if a == nil {
		return nil
	}
	return a.store.Room()
}

// Add stores the executions and tombstones of an applied entry. The next Await returns any error.
func (a *Archive) Add(index uint64, applied *fsm.Applied) {
	if a != nil {
		_ = add(a.store, index, applied)
	}
}

// Replay is Await and Add for a store outside a node.
func Replay(s *history.Store, index uint64, applied *fsm.Applied) error {
	return errors.Join(s.Room(), add(s, index, applied))
}

func add(s *history.Store, index uint64, applied *fsm.Applied) error {
	if applied.NewSegment {
		s.StartBlock(index)
	}
	left := make([]history.Archived, len(applied.Left))
	for i, l := range applied.Left {
		left[i] = history.Archived{Exec: l.Exec, Size: l.Size, Keep: func() *fsm.Kept { return encode(l) }}
	}
	return s.Add(index, left, applied.Back)
}

var encoders = sync.Pool{New: func() any { return new(fsm.Keeper) }}

func encode(l *fsm.Left) *fsm.Kept {
	k := encoders.Get().(*fsm.Keeper)
	defer encoders.Put(k)
	return k.Keep(l)
}

// Sync returns once the history up to an applied index is on disk.
func (a *Archive) Sync(index uint64) error {
	if a == nil {
		return nil
	}
	return a.store.Sync(context.Background(), index) // the guard stops a node whose disk hangs
}

// Jump continues after a State that came from a snapshot. The history in between is a gap.
func (a *Archive) Jump(v fsm.View) {
	if a != nil {
		a.resetSourceTimeout()
		a.jumped.Store(v.Index())
		_ = a.store.Skip(v.LastLeft()) // the next Await returns any error
	}
}

// present returns a recent View at the current time.
func (a *Archive) present() fsm.View { return a.node.View().At(a.node.Now()) }
