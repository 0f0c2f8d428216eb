package admin

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Bounds of a cluster.
const (
	// MaxMembers bounds all nodes.
	MaxMembers = 15

	maxTokens         = 64
	MaxRemovedMembers = 64 // the number of most recently removed nodes that State remembers
)

// PutToken stores a join token for one new node, and deletes the expired join tokens.
func PutToken(s *state.State, c *command.PutToken) (command.Result, *command.Rejection) {
	var old []state.TokenHash
	for hash, t := range s.Tokens.All() {
		if t.Expires <= s.Now {
			old = append(old, hash)
		}
	}
	for _, hash := range old {
		s.Tokens.Drop(hash)
	}
	if s.Tokens.Len() >= maxTokens {
		return command.Result{}, state.RegistryFull(maxTokens, "unused join tokens")
	}
	s.Tokens.Put(c.Hash, state.Token{Expires: s.Now + c.Life})
	return command.Result{}, nil
}

// AdmitMember adds a node to the cluster, and marks its join token as used. A removed node cannot join again.
func AdmitMember(s *state.State, c *command.AdmitMember) (command.Result, *command.Rejection) {
	m := c.Member
	old, known := s.Members.Get(m.ID)
	if known && old.Role == command.Removed {
		return command.Result{}, command.Reject(command.Conflict, "node ", m.ID.String(), " was removed from the cluster; to join again, start it with an empty data directory")
	}
	if c.Token != ([32]byte{}) {
		t, ok := s.Tokens.Get(c.Token)
		if !ok || t.Expires <= s.Now || !t.Used.IsZero() && t.Used != m.ID {
			return command.Result{}, command.BadField("token", "is unknown, expired, or was used by another node; create a new one with `pawl cluster token`")
		}
		if t.Used.IsZero() {
			t.Used = m.ID
			s.Tokens.Put(c.Token, t)
		}
	}
	if known {
		return command.Result{Repeated: true}, nil
	}
	if rej := fits(s, m.ID, m.Role, m.Replaces); rej != nil {
		return command.Result{}, rej
	}
	m.At = s.Now
	s.Members.Put(m.ID, m)
	s.Out.Members = true
	return command.Result{}, nil
}

// ChangeMember updates the role and the replacement settings of a member. A removal is permanent.
func ChangeMember(s *state.State, c *command.ChangeMember) (command.Result, *command.Rejection) {
	m, ok := s.Members.Get(c.ID)
	switch {
	case !ok:
		return command.Result{}, state.NotFound("node ", c.ID.String(), " not found")
	case m.Role == c.Role && m.Replaces == c.Replaces && m.TakeOver == c.TakeOver:
		return command.Result{Repeated: true}, nil
	case m.Role == command.Removed:
		return command.Result{}, command.Reject(command.Conflict, "node ", c.ID.String(), " was removed from the cluster; to join again, start it with an empty data directory")
	}
	if rej := fits(s, c.ID, c.Role, c.Replaces); rej != nil {
		return command.Result{}, rej
	}
	m.Role, m.Replaces, m.TakeOver, m.At = c.Role, c.Replaces, c.TakeOver, s.Now
	s.Members.Put(c.ID, m)
	s.Out.Members = true
	if c.Role == command.Removed {
		removed(s, c.ID)
	}
	return command.Result{}, nil
}

// SetClusterSize stores the desired number of voters.
func SetClusterSize(s *state.State, c *command.SetClusterSize) (command.Result, *command.Rejection) {
	if !s.Since(command.ClusterSizeIsStored) {
		return command.Result{}, command.FeatureResize.Unavailable()
	}
	if s.ClusterSize == c.Size {
		return command.Result{Repeated: true}, nil
	}
	s.ClusterSize = c.Size
	s.Out.Members = true
	return command.Result{}, nil
}

// ResetMembership deletes all members, tokens and the desired size, because a new incarnation has different members.
func ResetMembership(s *state.State) {
	s.Out.Members = true
	s.ClusterSize = 0
	for id, _, ok := s.Members.Min(); ok; id, _, ok = s.Members.Min() {
		s.Members.Drop(id)
	}
	for hash, _, ok := s.Tokens.Min(); ok; hash, _, ok = s.Tokens.Min() {
		s.Tokens.Drop(hash)
	}
}

// fits returns the reason why a node cannot have a role, or nil if it can.
func fits(s *state.State, id types.NodeID, r command.Role, replaces types.NodeID) *command.Rejection {
	if r == command.Removed {
		return nil
	}
	if old, ok := s.Members.Get(replaces); !replaces.IsZero() && (!ok || old.Role == command.Removed) {
		return command.BadField("replaces", "there is no member ", replaces.String())
	}
	all, voters := 1, 0
	if r == command.Voter {
		voters = 1
	}
	for other, m := range s.Members.All() {
		switch {
		case other == id || other == replaces || m.Role == command.Removed:
			continue
		case !replaces.IsZero() && m.Replaces == replaces:
			return command.Reject(command.Conflict, "node ", other.String(), " is already replacing ", replaces.String(), "; if it never started, remove it first with `pawl cluster remove`")
		case m.Role == command.Voter && !replaced(s, other):
			voters++
		}
		all++
	}
	switch {
	case voters > command.MaxVoters:
		return command.Reject(command.Exhausted, "the cluster already has the maximum of ", command.Itoa(command.MaxVoters), " voters; join as a standby, or replace a voter")
	case all > MaxMembers:
		return state.RegistryFull(MaxMembers, "nodes")
	}
	return nil
}

// replaced reports whether another node is replacing a member.
func replaced(s *state.State, id types.NodeID) bool {
	for _, m := range s.Members.All() {
		if m.Replaces == id && m.Role == command.Voter {
			return true
		}
	}
	return false
}

// removed clears the references to a removed member. Above MaxRemovedMembers, it deletes the member that was removed
// first.
func removed(s *state.State, id types.NodeID) {
	var oldest command.Member
	n := 0
	for _, m := range roster(s) {
		if m.Replaces == id {
			m.Replaces = types.NodeID{}
			s.Members.Put(m.ID, m)
		}
		if m.Role != command.Removed {
			continue
		}
		if n++; n == 1 || m.At < oldest.At {
			oldest = m
		}
	}
	if n > MaxRemovedMembers {
		s.Members.Drop(oldest.ID)
	}
}

// roster returns a copy of the members, so that the caller can change the table while iterating.
func roster(s *state.State) []command.Member {
	list := make([]command.Member, 0, s.Members.Len())
	for _, m := range s.Members.All() {
		list = append(list, m)
	}
	return list
}
