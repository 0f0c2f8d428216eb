package fsm

import (
	"bytes"
	"iter"

	"github.com/pawlhq/pawl/fsm/store"
)

// Bounds of a cluster.
const (
	// MaxVoters limits the voters. Each additional voter makes commits wait for more disks.
	MaxVoters = 5
	// MaxMembers bounds all nodes.
	MaxMembers = 15
	// MaxTakeOver limits how long a standby may wait before it replaces a voter.
	MaxTakeOver Millis = 7 * 24 * 3600_000
	// MaxTokenLife bounds how long a token may be used.
	MaxTokenLife Millis = 30 * 24 * 3600_000

	maxTokens  = 64
	maxRemoved = 64 // the number of most recently removed nodes that State remembers
)

// Role is the desired role of a node in its cluster. The values are stored.
type Role uint8

// The roles.
const (
	Voter   Role = 1 + iota // counts towards the quorum, and may become the leader
	Standby                 // replicates all committed entries, but does not vote
	Removed                 // is permanently removed from the cluster
)

// Member is the desired configuration of a node. The leader changes the Raft configuration until it matches.
type Member struct {
	ID         NodeID
	Key        [32]byte // fingerprint of its public key
	PeerAddr   string   // address when the node joined; the node announces later changes itself
	ClientAddr string
	Role       Role
	Replaces   NodeID // the node to remove once this member is a voter
	// TakeOver is how long a voter must be unreachable before this standby replaces it automatically. Zero means
	// never.
	TakeOver Millis
	At       Millis // time of the last change
}

func (m *Member) fields(f *store.Codec) {
	f.Fixed(1, m.ID[:])
	f.Fixed(2, m.Key[:])
	store.Str(f, 3, &m.PeerAddr)
	store.Str(f, 4, &m.ClientAddr)
	store.Num(f, 5, &m.Role)
	f.Fixed(6, m.Replaces[:])
	store.Signed(f, 7, &m.TakeOver)
	store.Signed(f, 8, &m.At)
}

func memberFields(f *store.Codec, id *NodeID, m *Member) {
	m.fields(f)
	if f.Reading() {
		*id = m.ID
	}
}

// token lets one node join. State stores only its hash.
type token struct {
	expires Millis
	used    NodeID // the node that joined with the token, zero if unused
}

type tokenHash [32]byte

func tokenFields(f *store.Codec, hash *tokenHash, t *token) {
	f.Fixed(1, hash[:])
	store.Signed(f, 2, &t.expires)
	f.Fixed(3, t.used[:])
}

func compareNode(a, b NodeID) int     { return bytes.Compare(a[:], b[:]) }
func compareToken(a, b tokenHash) int { return bytes.Compare(a[:], b[:]) }

// PutToken lets one node join the cluster within a limited time.
type PutToken struct {
	Hash [32]byte // SHA-256 of the token that the node will present
	Life Millis
}

// AdmitMember adds a node to the cluster. Only the leader omits the token: for bootstrap nodes, and for nodes that
// prove which member they replace.
type AdmitMember struct {
	Token  [32]byte // hash of the token that the node presents, or zero
	Member Member
}

// ChangeMember changes the desired role of a member.
type ChangeMember struct {
	ID       NodeID
	Role     Role
	Replaces NodeID // for a voter
	TakeOver Millis // for a standby
}

func (c *PutToken) fields(f *store.Codec) {
	f.Fixed(1, c.Hash[:])
	store.Signed(f, 2, &c.Life)
}

func (c *AdmitMember) auditTarget() string { return c.Member.ID.String() }

func (c *AdmitMember) fields(f *store.Codec) {
	f.Fixed(1, c.Token[:])
	f.Message(2, c.Member.fields)
}

func (c *ChangeMember) fields(f *store.Codec) {
	f.Fixed(1, c.ID[:])
	store.Num(f, 2, &c.Role)
	f.Fixed(3, c.Replaces[:])
	store.Signed(f, 4, &c.TakeOver)
}

func (c *PutToken) validate() *Rejection {
	if c.Life <= 0 || c.Life > MaxTokenLife {
		return badField("ttl", "must be above 0 and at most ", itoa(int64(MaxTokenLife/3600_000)), " hours")
	}
	return nil
}

func (c *AdmitMember) validate() *Rejection {
	m := &c.Member
	if m.Role == Removed {
		return badField("role", "must be voter or standby")
	}
	return first(checkRole(m.ID, m.Role, m.Replaces, m.TakeOver), checkName("peer_address", m.PeerAddr, false), checkName("client_address", m.ClientAddr, false))
}

func (c *ChangeMember) validate() *Rejection {
	return checkRole(c.ID, c.Role, c.Replaces, c.TakeOver)
}

func checkRole(id NodeID, r Role, replaces NodeID, takeOver Millis) *Rejection {
	switch {
	case id.IsZero():
		return badField("node_id", "must not be empty")
	case r < Voter || r > Removed:
		return badField("role", "must be voter, standby or removed")
	case replaces == id, r != Voter && !replaces.IsZero():
		return badField("replaces", "must be another node, and only a voter can replace one")
	case takeOver < 0 || takeOver > MaxTakeOver || r != Standby && takeOver != 0:
		return badField("take_over", "applies only to a standby and must be at most ", itoa(int64(MaxTakeOver/3600_000)), " hours")
	}
	return nil
}

func (s *State) doPutToken(c *PutToken) (Result, *Rejection) {
	var old []tokenHash
	for hash, t := range s.tokens.All() {
		if t.expires <= s.now {
			old = append(old, hash)
		}
	}
	for _, hash := range old {
		s.tokens.Drop(hash)
	}
	if s.tokens.Len() >= maxTokens {
		return Result{}, crowded(maxTokens, "unused join tokens")
	}
	s.tokens.Put(c.Hash, token{expires: s.now + c.Life})
	return Result{}, nil
}

func (s *State) doAdmitMember(c *AdmitMember) (Result, *Rejection) {
	m := c.Member
	old, known := s.members.Get(m.ID)
	if known && old.Role == Removed {
		return Result{}, reject(Conflict, "node ", m.ID.String(), " was removed from the cluster; to join again, start it with an empty data directory")
	}
	if c.Token != ([32]byte{}) {
		t, ok := s.tokens.Get(c.Token)
		if !ok || t.expires <= s.now || !t.used.IsZero() && t.used != m.ID {
			return Result{}, badField("token", "is unknown, expired, or was used by another node; create a new one with `pawl cluster token`")
		}
		if t.used.IsZero() {
			t.used = m.ID
			s.tokens.Put(c.Token, t)
		}
	}
	if known {
		return Result{Repeated: true}, nil
	}
	if rej := s.fits(m.ID, m.Role, m.Replaces); rej != nil {
		return Result{}, rej
	}
	m.At = s.now
	s.members.Put(m.ID, m)
	s.out.Members = true
	return Result{}, nil
}

// fits returns the reason why a node cannot have a role, or nil if it can.
func (s *State) fits(id NodeID, r Role, replaces NodeID) *Rejection {
	if r == Removed {
		return nil
	}
	if old, ok := s.members.Get(replaces); !replaces.IsZero() && (!ok || old.Role == Removed) {
		return badField("replaces", "there is no member ", replaces.String())
	}
	all, voters := 1, 0
	if r == Voter {
		voters = 1
	}
	for other, m := range s.members.All() {
		switch {
		case other == id || other == replaces || m.Role == Removed:
			continue
		case !replaces.IsZero() && m.Replaces == replaces:
			return reject(Conflict, "node ", other.String(), " is already replacing ", replaces.String(), "; if it never started, remove it first with `pawl cluster remove`")
		case m.Role == Voter && !s.replaced(other):
			voters++
		}
		all++
	}
	switch {
	case voters > MaxVoters:
		return reject(Exhausted, "the cluster already has the maximum of ", itoa(MaxVoters), " voters; join as a standby, or replace a voter")
	case all > MaxMembers:
		return crowded(MaxMembers, "nodes")
	}
	return nil
}

// replaced reports whether another node is replacing a member.
func (s *State) replaced(id NodeID) bool {
	for _, m := range s.members.All() {
		if m.Replaces == id && m.Role == Voter {
			return true
		}
	}
	return false
}

func (s *State) doChangeMember(c *ChangeMember) (Result, *Rejection) {
	m, ok := s.members.Get(c.ID)
	switch {
	case !ok:
		return Result{}, notFound("node ", c.ID.String(), " not found")
	case m.Role == c.Role && m.Replaces == c.Replaces && m.TakeOver == c.TakeOver:
		return Result{Repeated: true}, nil
	case m.Role == Removed:
		return Result{}, reject(Conflict, "node ", c.ID.String(), " was removed from the cluster; to join again, start it with an empty data directory")
	}
	if rej := s.fits(c.ID, c.Role, c.Replaces); rej != nil {
		return Result{}, rej
	}
	m.Role, m.Replaces, m.TakeOver, m.At = c.Role, c.Replaces, c.TakeOver, s.now
	s.members.Put(c.ID, m)
	s.out.Members = true
	if c.Role == Removed {
		s.removed(c.ID)
	}
	return Result{}, nil
}

// removed clears the references to a removed member. Above maxRemoved, it deletes the member that was removed
// first.
func (s *State) removed(id NodeID) {
	var oldest Member
	n := 0
	for _, m := range s.roster() {
		if m.Replaces == id {
			m.Replaces = NodeID{}
			s.members.Put(m.ID, m)
		}
		if m.Role != Removed {
			continue
		}
		if n++; n == 1 || m.At < oldest.At {
			oldest = m
		}
	}
	if n > maxRemoved {
		s.members.Drop(oldest.ID)
	}
}

// roster returns a copy of the members, so that the caller can change the table while iterating.
func (s *State) roster() []Member {
	list := make([]Member, 0, s.members.Len())
	for _, m := range s.members.All() {
		list = append(list, m)
	}
	return list
}

// disband deletes all members, tokens and the desired size, because a new incarnation has different members.
func (s *State) disband() {
	s.out.Members = true
	s.clusterSize = 0
	for id, _, ok := s.members.Min(); ok; id, _, ok = s.members.Min() {
		s.members.Drop(id)
	}
	for hash, _, ok := s.tokens.Min(); ok; hash, _, ok = s.tokens.Min() {
		s.tokens.Drop(hash)
	}
}

// Members returns the desired members and the most recently removed nodes, in id order. It is empty until the first
// leader at Version2 has recorded the members.
//
//go:noinline
func (v View) Members() iter.Seq[Member] {
	return func(yield func(Member) bool) {
		for _, m := range stateOf(v).members.All() {
			if !yield(m) {
				return
			}
		}
	}
}

// Member returns the member with an id.
//
//go:noinline
func (v View) Member(id NodeID) (Member, bool) { return stateOf(v).members.Get(id) }
