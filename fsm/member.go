package fsm

import (
	"bytes"
	"iter"

	"github.com/pawlhq/pawl/fsm/store"
)

// Bounds of a cluster.
const (
	// MaxVoters bounds the nodes that vote: each more makes every commit wait for more disks.
	MaxVoters = 5
	// MaxMembers bounds all nodes.
	MaxMembers = 15
	// MaxTakeOver bounds how long a standby may wait before it takes a place.
	MaxTakeOver Millis = 7 * 24 * 3600_000
	// MaxTokenLife bounds how long a token may be used.
	MaxTokenLife Millis = 30 * 24 * 3600_000

	maxTokens  = 64
	maxRemoved = 64 // nodes that are remembered as removed, the latest
)

// Role is what a node is to be in its cluster. Stored.
type Role uint8

// The roles.
const (
	Voter   Role = 1 + iota // counts for commits and elections, and may lead
	Standby                 // has everything that is committed, and no vote
	Removed                 // is no member any more, for ever
)

// Member is a node as the cluster wants it. The leader changes the configuration of Raft
// until that is so.
type Member struct {
	ID         NodeID
	Key        [32]byte // fingerprint of its public key
	PeerAddr   string   // where it was when it joined; it tells of changes itself
	ClientAddr string
	Role       Role
	Replaces   NodeID // is removed once this one votes
	// TakeOver is how long a voter has to be gone before this standby takes its place by
	// itself, 0 for never.
	TakeOver Millis
	At       Millis // of the last change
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

// token lets one node join. State has its hash only.
type token struct {
	expires Millis
	used    NodeID // the node that joined with it, zero before
}

type tokenHash [32]byte

func tokenFields(f *store.Codec, hash *tokenHash, t *token) {
	f.Fixed(1, hash[:])
	store.Signed(f, 2, &t.expires)
	f.Fixed(3, t.used[:])
}

func compareNode(a, b NodeID) int     { return bytes.Compare(a[:], b[:]) }
func compareToken(a, b tokenHash) int { return bytes.Compare(a[:], b[:]) }

// PutToken lets one node join the cluster, for a while.
type PutToken struct {
	Hash [32]byte // SHA-256 of what the node will show
	Life Millis
}

// AdmitMember makes a node a member. Without a token it is for the node that leads: it has
// members that the cluster was founded with, and nodes that prove whose place they take.
type AdmitMember struct {
	Token  [32]byte // hash of what the node shows, or zero
	Member Member
}

// ChangeMember says anew what a member is to be.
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
	return first(checkPlace(m.ID, m.Role, m.Replaces, m.TakeOver), checkName("peer_address", m.PeerAddr, false), checkName("client_address", m.ClientAddr, false))
}

func (c *ChangeMember) validate() *Rejection {
	return checkPlace(c.ID, c.Role, c.Replaces, c.TakeOver)
}

func checkPlace(id NodeID, r Role, replaces NodeID, takeOver Millis) *Rejection {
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

func (c *PutToken) do(s *State) (Result, *Rejection) {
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

func (c *AdmitMember) do(s *State) (Result, *Rejection) {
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

// fits says why a node cannot have a place, nil if it can.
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

// replaced reports whether another node takes the place of a member.
func (s *State) replaced(id NodeID) bool {
	for _, m := range s.members.All() {
		if m.Replaces == id && m.Role == Voter {
			return true
		}
	}
	return false
}

func (c *ChangeMember) do(s *State) (Result, *Rejection) {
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

// removed ends what others had to do with a member that is gone, and forgets the one that
// was removed first when there are many.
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

// roster is a copy of the table, to change it by.
func (s *State) roster() []Member {
	list := make([]Member, 0, s.members.Len())
	for _, m := range s.members.All() {
		list = append(list, m)
	}
	return list
}

// disband forgets the members: those of a new incarnation are others.
func (s *State) disband() {
	s.out.Members = true
	for id, _, ok := s.members.Min(); ok; id, _, ok = s.members.Min() {
		s.members.Drop(id)
	}
	for hash, _, ok := s.tokens.Min(); ok; hash, _, ok = s.tokens.Min() {
		s.tokens.Drop(hash)
	}
}

// Members gives the nodes of the cluster as they are wanted, and the latest that were
// removed, by id. It has none before the first leader of Version2 has told.
func (v View) Members() iter.Seq[Member] {
	return func(yield func(Member) bool) {
		for _, m := range v.s().members.All() {
			if !yield(m) {
				return
			}
		}
	}
}

// Member gives one of them.
func (v View) Member(id NodeID) (Member, bool) { return v.s().members.Get(id) }
