package cluster

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/cluster/wire"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/syncx"
	"github.com/pawlhq/pawl/meter"
)

const (
	// eraseCallTimeout bounds one call to a member, which answers from memory.
	eraseCallTimeout = 2 * time.Second
	// eraseReachWait is how long a member may fail to answer before it is reported as unreachable.
	eraseReachWait = 3 * time.Second
)

// NodeErasure is the state of an erasure on one member.
type NodeErasure struct {
	Node       fsm.NodeID
	ClientAddr string
	// Unreachable says that the member did not answer. Error then says why.
	Unreachable bool
	// Done says that the member has erased everything that was requested.
	Done bool
	// Error is why the erasure failed. It is empty while the erasure runs, and after a success.
	Error    string
	Warnings []string
	// ErasedUntil is the start of the last completed erasure, or zero if there was none.
	ErasedUntil time.Time
	// OldDirectories were set aside by a rebuild of the node. No erasure changes them.
	OldDirectories []string
}

// erasureStatus is a member's answer to peer.Erase. New fields go at the end.
type erasureStatus struct {
	Last           erasureRecord
	Requested      uint64
	Failure        string
	FailedIndex    uint64
	Warnings       []string
	OldDirectories []string
	HasBackup      bool   // the member is the leader and keeps a continuous backup
	BackedUp       uint64 // the last index that the backup has saved
}

// Start commits an entry and returns its index. Passing the index to Await erases all data that
// was deleted or had expired before the call.
func (e *Eraser) Start(ctx context.Context) (uint64, error) { return e.appendNoop(ctx) }

// Await asks every member to erase up to a committed index. It returns their states when all have
// finished or failed, or when wait has passed; erasures continue after that. With index 0 it
// requests nothing and returns the states at once.
func (e *Eraser) Await(ctx context.Context, index uint64, wait time.Duration) []NodeErasure {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	members := e.p.Members.Status().Members
	nodes := make([]NodeErasure, len(members))
	var wg sync.WaitGroup
	for i, m := range members {
		wg.Go(func() {
			nodes[i] = e.awaitNode(ctx, m.ID, index)
			nodes[i].Node, nodes[i].ClientAddr = m.ID, m.ClientAddr
		})
	}
	wg.Wait()
	return nodes
}

func (e *Eraser) awaitNode(ctx context.Context, id fsm.NodeID, index uint64) (n NodeErasure) {
	for answered := time.Now(); ; {
		// The end of the wait must not make a member look unreachable.
		s, err := e.ask(context.WithoutCancel(ctx), id, index)
		switch {
		case err == nil:
			if n, answered = s.describe(index), time.Now(); index == 0 || n.Done || n.Error != "" {
				return n
			}
		case time.Since(answered) < eraseReachWait:
		case e.p.Net.Connected(id):
			return NodeErasure{Unreachable: true, Error: "the node did not accept the request and may need an upgrade: " + err.Error()}
		default:
			return NodeErasure{Unreachable: true, Error: "there is no connection to the node"}
		}
		if err != nil {
			time.Sleep(2 * erasePoll) // Bounded by eraseReachWait.
		} else if !syncx.Sleep(ctx, 2*erasePoll) {
			return n
		}
	}
}

// describe returns the state of a request to erase up to an index.
func (s *erasureStatus) describe(index uint64) NodeErasure {
	n := NodeErasure{OldDirectories: s.OldDirectories}
	if s.Last.Index > 0 {
		n.ErasedUntil = time.UnixMilli(s.Last.Started)
	}
	switch {
	case index == 0:
	case s.Failure != "" && s.FailedIndex >= index:
		n.Error = s.Failure
	case s.Last.Index >= index:
		n.Done, n.Warnings = true, s.Warnings
	}
	return n
}

// learnRequests adopts the requests that other members have received. A node that was down or
// partitioned during a request therefore erases as soon as it is back.
func (e *Eraser) learnRequests(ctx context.Context) {
	var wg sync.WaitGroup
	for _, id := range e.p.Members.others() {
		wg.Go(func() {
			if s, err := e.ask(ctx, id, 0); err == nil { // Otherwise the next check asks again.
				e.request(s.Requested)
			}
		})
	}
	wg.Wait()
}

// ask requests an erasure up to an index from a member, and returns the member's status.
func (e *Eraser) ask(ctx context.Context, id fsm.NodeID, index uint64) (s erasureStatus, err error) {
	if id == e.p.Node {
		e.request(index)
		return e.status(), nil
	}
	ctx, cancel := context.WithTimeout(ctx, eraseCallTimeout)
	defer cancel()
	var question wire.Writer
	question.Uint(index)
	answer, err := e.p.Net.Call(ctx, id, peer.Erase, question.Buf)
	if err != nil {
		return s, err
	}
	err = wire.Unmarshal(answer, &s)
	return s, err
}

// serve answers peer.Erase.
func (e *Eraser) serve(_ context.Context, from fsm.NodeID, question []byte) ([]byte, error) {
	r := wire.Reader{Rest: question}
	index := r.Uint()
	if r.Err != nil {
		return nil, r.Err
	}
	if !slices.Contains(e.p.Members.others(), from) {
		return nil, errors.New("only a member may request an erasure")
	}
	e.request(index)
	return wire.Marshal(e.status())
}

func (e *Eraser) status() erasureStatus {
	e.mu.Lock()
	s := erasureStatus{Last: e.last, Requested: e.requested, FailedIndex: e.failedIndex, Warnings: e.warnings}
	if e.failure != nil {
		s.Failure = e.failure.Error()
	}
	backedUp := e.backedUp
	e.mu.Unlock()
	if leader, _ := e.p.Leadership.Leader(); leader == e.p.Node && backedUp != nil {
		s.HasBackup, s.BackedUp = true, backedUp()
	}
	entries, err := e.p.cfg.FS.ReadDir(".")
	if err != nil {
		s.Warnings = append(slices.Clone(s.Warnings), "the data directory could not be checked for old copies: "+err.Error())
	}
	for _, entry := range entries {
		if entry.IsDir() && strings.HasPrefix(entry.Name(), asidePrefix) {
			s.OldDirectories = append(s.OldDirectories, filepath.Join(e.p.cfg.Dir, entry.Name()))
		}
	}
	return s
}

func (e *Eraser) metrics() []meter.Sample {
	last, _ := e.progress()
	return []meter.Sample{meter.ErasureAge.Is(max(0, time.Since(time.UnixMilli(last.Started)).Seconds()))}
}
