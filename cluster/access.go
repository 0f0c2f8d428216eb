package cluster

import (
	"slices"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
)

// publishedAccess holds the access rules of a node. It is immutable, so that deciding a call needs neither
// a View nor a lock.
type publishedAccess struct {
	rules   *access.Rules
	version fsm.Version
	index   uint64        // of the View that the rules were read from
	changed chan struct{} // closed when a newer one is published
}

// Access returns the node's current access rules and State version, and a channel that is closed when
// either changes. The rules include every entry up to Applied. A follower may return the result of a
// forwarded command before it has applied the entry.
func (r *Replica) Access() (rules *access.Rules, version fsm.Version, changed <-chan struct{}) {
	a := r.access.Load()
	return a.rules, a.version, a.changed
}

// publishAccess runs on Raft's goroutine, before the applied index advances.
func (r *Replica) publishAccess(v fsm.View) {
	next := &publishedAccess{rules: v.AccessRules(), version: v.Version(), index: v.Index(), changed: make(chan struct{})}
	if old := r.access.Swap(next); old != nil {
		close(old.changed)
	}
}

// publishChangedAccess publishes new rules if one of the applied entries has changed them. The caller holds
// r.mu, so no View can show an entry before its rules are published.
func (r *Replica) publishChangedAccess() {
	if r.accessChanged || r.access.Load().version != r.state.Version() {
		r.accessChanged = false
		r.publishAccess(r.state.View())
	}
}

// noteAccess runs before an entry is added to the journal. Building the rules is expensive, so it normally waits
// for the end of the batch. Leases and results cannot wait, because the journal's readers send them to callers at once.
func (r *Replica) noteAccess(applied *fsm.Applied) {
	r.accessChanged = r.accessChanged || applied.AccessChanged
	if r.accessChanged && len(applied.Grants)+len(applied.Ends) > 0 {
		r.publishChangedAccess()
	}
}

// MayHaveSecrets returns false if this node has applied an entry, and the namespace has no secrets as of that entry. It
// takes no View.
func (r *Replica) MayHaveSecrets(n fsm.Namespace) bool {
	list := r.withSecrets.Load()
	return list == nil || slices.Contains(*list, n)
}

// publishSecrets runs on Raft's goroutine, before any View or reader of the journal can see the last entry.
func (r *Replica) publishSecrets() {
	list := r.state.NamespacesWithSecrets()
	if old := r.withSecrets.Load(); r.state.Index() > 0 && (old == nil || !slices.Equal(*old, list)) {
		r.withSecrets.Store(new(list))
	}
}
