package command

import (
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Limits of cluster membership.
const (
	// MaxVoters limits the voters. Each additional voter makes commits wait for more disks.
	MaxVoters = 5
	// MaxTakeOver limits how long a standby may wait before it replaces a voter.
	MaxTakeOver types.Millis = 7 * 24 * 3600_000
	// MaxTokenLife bounds how long a token may be used.
	MaxTokenLife types.Millis = 30 * 24 * 3600_000
)

// Member is the desired configuration of a node. The leader changes the Raft configuration until it matches.
type Member struct {
	ID         types.NodeID
	Key        [32]byte // fingerprint of its public key
	PeerAddr   string   // address when the node joined; the node announces later changes itself
	ClientAddr string
	Role       Role
	Replaces   types.NodeID // the node to remove once this member is a voter
	// TakeOver is how long a voter must be unreachable before this standby replaces it automatically. Zero means
	// never.
	TakeOver types.Millis
	At       types.Millis // time of the last change
}

// Fields encodes or decodes the member.
func (m *Member) Fields(f *store.Codec) {
	f.Fixed(1, m.ID[:])
	f.Fixed(2, m.Key[:])
	store.Str(f, 3, &m.PeerAddr)
	store.Str(f, 4, &m.ClientAddr)
	store.Num(f, 5, &m.Role)
	f.Fixed(6, m.Replaces[:])
	store.Signed(f, 7, &m.TakeOver)
	store.Signed(f, 8, &m.At)
}

// Role is the desired role of a node in its cluster. The values are stored.
type Role uint8

// The roles.
const (
	Voter   Role = 1 + iota // counts towards the quorum, and may become the leader
	Standby                 // replicates all committed entries, but does not vote
	Removed                 // is permanently removed from the cluster
)

// PutToken lets one node join the cluster within a limited time.
type PutToken struct {
	Hash [32]byte // SHA-256 of the token that the node will present
	Life types.Millis
}

func (c *PutToken) fields(f *store.Codec) {
	f.Fixed(1, c.Hash[:])
	store.Signed(f, 2, &c.Life)
}

func (c *PutToken) validate() *Rejection {
	if c.Life <= 0 || c.Life > MaxTokenLife {
		return BadField("ttl", "must be above 0 and at most ", Itoa(int64(MaxTokenLife/3600_000)), " hours")
	}
	return nil
}

// AdmitMember adds a node to the cluster. Only the leader omits the token: for bootstrap nodes, and for nodes that
// prove which member they replace.
type AdmitMember struct {
	Token  [32]byte // hash of the token that the node presents, or zero
	Member Member
}

func (c *AdmitMember) auditTarget() string { return c.Member.ID.String() }

func (c *AdmitMember) fields(f *store.Codec) {
	f.Fixed(1, c.Token[:])
	f.Message(2, c.Member.Fields)
}

func (c *AdmitMember) validate() *Rejection {
	m := &c.Member
	if m.Role == Removed {
		return BadField("role", "must be voter or standby")
	}
	return FirstRejection(checkRole(m.ID, m.Role, m.Replaces, m.TakeOver), CheckName("peer_address", m.PeerAddr, false), CheckName("client_address", m.ClientAddr, false))
}

// ChangeMember changes the desired role of a member.
type ChangeMember struct {
	ID       types.NodeID
	Role     Role
	Replaces types.NodeID // for a voter
	TakeOver types.Millis // for a standby
}

func (c *ChangeMember) fields(f *store.Codec) {
	f.Fixed(1, c.ID[:])
	store.Num(f, 2, &c.Role)
	f.Fixed(3, c.Replaces[:])
	store.Signed(f, 4, &c.TakeOver)
}

func (c *ChangeMember) validate() *Rejection {
	return checkRole(c.ID, c.Role, c.Replaces, c.TakeOver)
}

func checkRole(id types.NodeID, r Role, replaces types.NodeID, takeOver types.Millis) *Rejection {
	switch {
	case id.IsZero():
		return BadField("node_id", "must not be empty")
	case r < Voter || r > Removed:
		return BadField("role", "must be voter, standby or removed")
	case replaces == id, r != Voter && !replaces.IsZero():
		return BadField("replaces", "must be another node, and only a voter can replace one")
	case takeOver < 0 || takeOver > MaxTakeOver || r != Standby && takeOver != 0:
		return BadField("take_over", "applies only to a standby and must be at most ", Itoa(int64(MaxTakeOver/3600_000)), " hours")
	}
	return nil
}

// SetClusterSize stores the desired number of voters. The leader removes and admits members until the cluster has
// this size.
type SetClusterSize struct{ Size uint8 }

func (c *SetClusterSize) fields(f *store.Codec) { store.Num(f, 1, &c.Size) }

func (c *SetClusterSize) validate() *Rejection {
	if c.Size%2 == 0 || c.Size > MaxVoters {
		return BadField("size", "must be 1, 3 or 5")
	}
	return nil
}

// BeginTerm is the first command of a term of leadership.
type BeginTerm struct {
	Node types.NodeID
	Boot uint32
	Gap  types.Millis // the estimated time without a leader, at most MaxGap; 0 if it is unknown
	// Seed is a random number for the ids of the cluster, or 0 before IDsAreSeeded. It takes effect
	// before the timers of the entry fire, because they can start executions.
	Seed uint64
}

func (c *BeginTerm) fields(f *store.Codec) {
	f.Fixed(1, c.Node[:])
	store.Num(f, 2, &c.Boot)
	store.Signed(f, 3, &c.Gap)
	store.Num(f, 4, &c.Seed)
}

func (c *BeginTerm) validate() *Rejection {
	if c.Node.IsZero() || c.Gap < 0 || c.Gap > MaxGap {
		return BadField("gap", "needs a node and 0 to ", Itoa(int64(MaxGap)), " ms")
	}
	return nil
}

// TermBegun tells that a node opened a term of leadership.
type TermBegun struct {
	Node types.NodeID
	Boot uint32
	// SinceLastEntry is the time since the previous entry, or 0 if there is none.
	SinceLastEntry types.Millis
}

// Outage is a period in which the cluster could not accept reports. The zero value means none.
type Outage struct {
	End    types.Millis // in cluster time
	Length types.Millis // at most MaxGap
}

// GraceEnd returns the end of the grace period. The period grows with the outage, because the workers' backoff does too.
func (o Outage) GraceEnd() types.Millis { return o.End + max(MinGrace, o.Length) }

func (o *Outage) fields(f *store.Codec) {
	store.Signed(f, 6, &o.End)
	store.Signed(f, 7, &o.Length)
}

// MaxGap is the longest grace period after an outage. During that period, no deadline expires that a worker could have
// met.
const MaxGap types.Millis = 60_000

// MinGrace is the shortest grace period. Workers need it to reconnect, however brief the outage was.
const MinGrace types.Millis = 5_000

// RaiseIncarnation opens a new incarnation of the cluster after people overrode
// consensus: ids and leases made from now on differ from all before.
type RaiseIncarnation struct{ To uint8 }

func (c *RaiseIncarnation) fields(f *store.Codec) { store.Num(f, 1, &c.To) }

func (c *RaiseIncarnation) validate() *Rejection {
	if c.To > MaxIncarnation {
		return BadField("incarnation", "is above ", Itoa(MaxIncarnation))
	}
	return nil
}

// MaxIncarnation is the last incarnation a cluster can reach; after it a new
// cluster id is needed, since ids and leases hold six bits of it.
const MaxIncarnation = 1<<6 - 1
