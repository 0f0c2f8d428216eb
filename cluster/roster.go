package cluster

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/cluster/memberplan"
	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/fsm"
)

// fact returns the address book entry of a member.
func (m Member) fact() peer.Fact {
	f := peer.Fact{ID: m.ID, Key: m.Key}
	if m.PeerAddr != "" {
		f.Addrs = []string{m.PeerAddr}
	}
	return f
}

// stored returns the known members, including changes that are not on disk yet.
func (m *Members) stored() []Member {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.AppendSeq(make([]Member, 0, len(m.known)), maps.Values(m.known))
}

// member returns a known member, or a Member with a zero id.
func (m *Members) member(id fsm.NodeID) Member {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.known[id]
}

// describe names a member in a message, by id and peer address.
func (m *Members) describe(id fsm.NodeID) string {
	if addr := m.member(id).PeerAddr; addr != "" {
		return id.String() + " (" + addr + ")"
	}
	return id.String()
}

// learn adds a member from State, and reports whether it is new. From then on, the member reports its own
// addresses.
func (m *Members) learn(x fsm.Member) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, known := m.known[x.ID]; known {
		return false
	}
	m.known[x.ID] = Member{ID: x.ID, Key: x.Key, PeerAddr: x.PeerAddr, ClientAddr: x.ClientAddr}
	m.dirty = true
	return true
}

// forget deletes a member that was removed.
func (m *Members) forget(id fsm.NodeID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.known, id)
	delete(m.heard, id)
	m.dirty = true
}

// awaitsVote returns an error while this node is due to become a voter and has no vote yet. A
// supervisor that took it for ready would restart the next node, and the cluster could lose its quorum.
// A standby is not due, nor is a node that waits for an odd number of voters.
func (m *Members) awaitsVote(v fsm.View) error {
	if slices.Contains(m.voters(), m.self) {
		return nil
	}
	s := m.plan(slices.Collect(v.Members()), m.servers(), nil)
	// The plan takes every non-voter that State does not list yet for a standby.
	_, listed := v.Member(m.self)
	if x := s.Member(m.self); x != nil && x.Role == fsm.Standby && (listed || v.Version() < membersInState) {
		return nil
	}
	if s.Simulate(); strings.HasPrefix(s.Waits[m.self], memberplan.WaitsForOddCount) {
		return nil
	}
	return errors.New("joining: this node has no vote yet; `pawl cluster members` shows the reason")
}

// Find resolves a node id, an id prefix or an address to a node. Errors name the given field.
func (m *Members) Find(field, name string) (fsm.NodeID, error) {
	var found, all []string
	for _, x := range m.Status().Members {
		if id := x.ID.String(); name != "" && (name == x.ClientAddr || name == x.PeerAddr || strings.HasPrefix(id, strings.ToLower(name))) {
			found = append(found, id)
		}
		all = append(all, x.ID.String()+" ("+x.PeerAddr+")")
	}
	if len(found) == 1 {
		return fsm.ParseNodeID(found[0])
	}
	slices.Sort(all)
	return fsm.NodeID{}, &fsm.Rejection{Code: fsm.Malformed, Field: field, Message: fmt.Sprintf(field+": %q matches %d nodes; the members are %s", name, len(found), strings.Join(all, ", "))}
}
