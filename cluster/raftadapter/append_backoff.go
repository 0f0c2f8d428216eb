package raftadapter

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// backoffPoll is how often a delayed append checks that its follower still needs entries.
const backoffPoll = 100 * time.Millisecond

// appendBackoff delays the error of a failed append until the follower responds to a heartbeat. Raft doubles
// its retry delay after each failure, up to ten seconds. A follower that returned would receive no entries for
// that long, so it could neither serve clients nor count towards a quorum.
type appendBackoff struct {
	raft atomic.Pointer[raft.Raft] // nil until Attach

	mu        sync.Mutex
	responded map[raft.ServerID]chan struct{} // closed at the next heartbeat response
}

// answered records that a follower responded to a heartbeat.
func (a *appendBackoff) answered(id raft.ServerID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if responded := a.responded[id]; responded != nil {
		close(responded)
		delete(a.responded, id)
	}
}

// await returns when the follower responds or is removed, or when this node is no longer the leader of the
// term.
func (a *appendBackoff) await(id raft.ServerID, term uint64) {
	a.mu.Lock()
	responded := a.responded[id]
	if responded == nil {
		responded = make(chan struct{})
		a.responded[id] = responded
	}
	a.mu.Unlock()
	for a.replicatesTo(id, term) {
		select {
		case <-responded:
			return
		case <-time.After(backoffPoll):
		}
	}
	a.answered(id) // deletes the entry; other waiting appends fail once more
}

func (a *appendBackoff) replicatesTo(id raft.ServerID, term uint64) bool {
	r := a.raft.Load()
	return r != nil && r.State() == raft.Leader && r.CurrentTerm() == term &&
		slices.ContainsFunc(r.GetConfiguration().Configuration().Servers, func(s raft.Server) bool { return s.ID == id })
}
