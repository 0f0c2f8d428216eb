package cluster

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/fsm"
)

// leaderlessBeats is how many heartbeat timeouts a node must be without a leader before it accepts
// Raft traffic from unknown nodes. A normal failover is over sooner.
const leaderlessBeats = 6

// authorizer decides which peers may send link messages and Raft traffic to a running node.
type authorizer struct {
	raft    *raft.Raft
	replica *Replica
	members *Members
	timing  Timing
	started time.Time
}

// authorize is peer.Config.Authorize. Until Raft runs, only the stored members are allowed.
func (p *Parts) authorize(h *peer.Hello, key peer.Fingerprint, class peer.Class) bool {
	stored := p.Net.Book().IsMember(h.From, key)
	a := p.authorizer.Load()
	if a == nil {
		return stored
	}
	if class == peer.ClassLink {
		// A binary that is too old for State must not serve clients. It still gets the log, which stops it.
		return (stored || a.isRecentMember(h.From, key)) && !a.replica.since(fsm.Version(h.MaxVersion)+1)
	}
	return stored || a.isRecentMember(h.From, key) || a.leaderless()
}

// isRecentMember reports whether a node that is not among the stored members yet is in State, is in
// Raft's latest configuration, or is the leader that this node follows.
func (a *authorizer) isRecentMember(id fsm.NodeID, key peer.Fingerprint) bool {
	if m, ok := a.replica.View().Member(id); ok {
		if m.Key != key {
			return false
		}
		if m.Role != fsm.Removed {
			return true
		}
	}
	server := raft.ServerID(id.String())
	_, leader := a.raft.LeaderWithID()
	return leader == server || slices.ContainsFunc(a.members.servers(), func(s raft.Server) bool { return s.ID == server })
}

// leaderless reports whether this node has had no leader for longer than a failover takes. The
// leader may then be a node that joined while this one was down. Only the log can prove that, so the
// node has to accept the log from a sender that it does not know. If the cluster requires its key, the
// sender has proven the key in the handshake.
func (a *authorizer) leaderless() bool {
	if _, leader := a.raft.LeaderWithID(); leader != "" {
		return false
	}
	wait := leaderlessBeats * a.timing.Heartbeat
	return time.Since(a.started) > wait && time.Since(a.raft.LastContact()) > wait
}
