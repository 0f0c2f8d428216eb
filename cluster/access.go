package cluster

import (
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
)

// publishedAccess is the access policy of a node. It is immutable, so that deciding a call needs neither
// a View nor a lock.
type publishedAccess struct {
	policy  *access.Rules
	version fsm.Version
	index   uint64        // of the View that the policy was read from
	changed chan struct{} // closed when a newer one is published
}

// Access returns the node's current access policy and State version, and a channel that is closed when
// either changes. The policy includes every entry up to Applied. A follower may return the result of a
// forwarded command before it has applied the entry.
func (r *Replica) Access() (policy *access.Rules, version fsm.Version, changed <-chan struct{}) {
	a := r.access.Load()
	return a.policy, a.version, a.changed
}

// publishAccess runs on Raft's goroutine, before the applied index advances.
func (r *Replica) publishAccess(v fsm.View) {
	next := &publishedAccess{policy: v.Policy(), version: v.Version(), index: v.Index(), changed: make(chan struct{})}
	if old := r.access.Swap(next); old != nil {
		close(old.changed)
	}
}

// publishChangedAccess publishes a new policy if one of the applied entries has changed it. The caller holds
// r.mu, so no View can show an entry before its policy is published.
func (r *Replica) publishChangedAccess() {
	if r.accessChanged || r.access.Load().version != r.state.Version() {
		r.accessChanged = false
		r.publishAccess(r.state.View())
	}
}

// noteAccess runs before an entry is added to the journal. Building a policy is expensive, so it normally waits
// for the end of the batch. Leases and results cannot wait, because the journal's readers send them to callers at once.
func (r *Replica) noteAccess(applied *fsm.Applied) {
	r.accessChanged = r.accessChanged || applied.AccessChanged
	if r.accessChanged && len(applied.Grants)+len(applied.Ends) > 0 {
		r.publishChangedAccess()
	}
}
