package cluster

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// absentLook is how often an append that is held looks whether it still has a use.
const absentLook = 100 * time.Millisecond

// absent holds the failure of an append back until its node answers a heartbeat again. Raft waits twice
// as long after each failure, up to ten seconds, and a node that is back would get nothing for so long:
// it would not serve, nor count for a majority.
type absent struct {
	raft atomic.Pointer[raft.Raft] // nil until it is made

	mu   sync.Mutex
	back map[raft.ServerID]chan struct{} // closed at the next answer
}

// answered notes that a node has answered a heartbeat.
func (a *absent) answered(id raft.ServerID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if back := a.back[id]; back != nil {
		close(back)
		delete(a.back, id)
	}
}

// await returns once a node answers or is no member any more, or this one does not lead the term.
func (a *absent) await(id raft.ServerID, term uint64) {
	a.mu.Lock()
	back := a.back[id]
	if back == nil {
		back = make(chan struct{})
		a.back[id] = back
	}
	a.mu.Unlock()
	for a.wanted(id, term) {
		select {
		case <-back:
			return
		case <-time.After(absentLook):
		}
	}
	a.answered(id) // forgets it; who else waits fails once more
}

func (a *absent) wanted(id raft.ServerID, term uint64) bool {
	r := a.raft.Load()
	return r != nil && r.State() == raft.Leader && r.CurrentTerm() == term &&
		slices.ContainsFunc(r.GetConfiguration().Configuration().Servers, func(s raft.Server) bool { return s.ID == id })
}
