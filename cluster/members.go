package cluster

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/cluster/archive"
	"github.com/pawlhq/pawl/cluster/clock"
	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/cluster/snap"
	"github.com/pawlhq/pawl/cluster/wire"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/syncx"
)

const (
	// healthEvery is how often a node tells the others how it is.
	healthEvery = time.Second
	// appliedEvery is how often it tells how far it is, while that moves: what is a second old
	// looks like lag.
	appliedEvery = 100 * time.Millisecond
	// aliveFor is how long a node counts as alive after it was heard.
	aliveFor = 3 * healthEvery
	// transferHold is how long a hand-over waits for what is under way to drain.
	transferHold = 2 * time.Second
)

// Members knows who belongs to the cluster and how they are. Its methods may be called
// from any goroutine.
type Members struct {
	self     fsm.NodeID
	cfg      Config
	raft     *raft.Raft
	links    links
	log      *slog.Logger
	lead     *Leadership
	replica  *Replica
	proposer *Proposer
	clock    *clock.Clock
	version  string
	peerAddr func() string
	suggest  func(id fsm.NodeID, addr string) // to the address book
	cluster  string
	space    *Space
	snaps    *snap.Store
	archive  *archive.Archive

	keyRequired latch // see Parts.KeyRequired

	config atomic.Pointer[[]raft.Server] // as last asked of raft

	changed  chan struct{} // capacity 1: what State wants of the members has changed
	changing chan struct{} // capacity 1; see lockChanges
	asked    chan struct{} // capacity 1: a member has asked for a health report

	mu    sync.Mutex
	known map[fsm.NodeID]Member
	heard map[fsm.NodeID]health
	dirty bool // known differs from what is stored
	store *identities
}

// health is what a node tells of itself.
type health struct {
	Wall       int64 // milliseconds
	Applied    uint64
	ClientAddr string
	PeerAddr   string
	Version    string
	Room       Room              // none from nodes before it was told
	Met        []meeting         // the other members that it has links with
	Snapshot   SnapshotMark      // none from nodes before it was told
	History    *archive.Coverage // none from release 0.2.0
	NoBackups  bool              // false from older versions, which do not report it
	// KeyIDs and StateVersion are empty in reports from versions without cluster keys.
	KeyIDs       []keyring.ID // the primary key is the first
	StateVersion fsm.Version  // of the State that the node has applied
	NeededKeyIDs []keyring.ID // see Members.neededKeyIDs
	// WantsReply asks for a report in return. A node sets it when it starts, because it has dropped earlier reports.
	WantsReply bool

	at      time.Time
	current bool // keepsUp, when it reported
}

// SnapshotMark names the newest snapshot of a node. What is not known is 0.
type SnapshotMark struct {
	Index   uint64
	Written fsm.Millis
}

// meeting is where a node was met. Who has lost it learns so where to look.
type meeting struct {
	Node     fsm.NodeID
	PeerAddr string
}

// Status is a cluster as one node sees it.
type Status struct {
	ClusterID string
	Leader    fsm.NodeID // zero when unknown
	Term      uint64
	LastIndex uint64 // of the log here
	Committed uint64 // as far as this node knows
	Applied   uint64
	Members   []MemberStatus
}

// MemberStatus is one node of the cluster.
type MemberStatus struct {
	ID         fsm.NodeID
	ClientAddr string
	PeerAddr   string
	Version    string // of its program; empty when unknown
	Voter      bool
	Leader     bool
	Self       bool
	Alive      bool   // heard of lately
	Applied    uint64 // 0 when unknown
	Lag        uint64 // entries behind this node's commit index
	Room       Room
	Snapshot   SnapshotMark
	Role       fsm.Role       // what it is to be
	Waits      string         // why it is not yet that, as the rest of a sentence
	History    archive.Status // that it lacks

	NewestVersion fsm.Version  // highest State version that it supports; 0 while it is not connected
	KeyIDs        []keyring.ID // of its cluster keys as last reported, starting with the primary key
	NeededKeyIDs  []keyring.ID // of the keys other than the primary key that its files still need
}

// servers is the latest configuration.
func (m *Members) servers() []raft.Server {
	f := m.raft.GetConfiguration()
	if f.Error() != nil { // raft is shut down
		if s := m.config.Load(); s != nil {
			return *s
		}
		return nil
	}
	s := f.Configuration().Servers
	m.config.Store(&s)
	return s
}

// voters are the nodes whose majority decides.
func (m *Members) voters() []fsm.NodeID {
	var ids []fsm.NodeID
	for _, s := range m.servers() {
		if s.Suffrage == raft.Voter {
			if id, err := fsm.ParseNodeID(string(s.ID)); err == nil {
				ids = append(ids, id)
			}
		}
	}
	return ids
}

// others are all members but this node.
func (m *Members) others() []fsm.NodeID {
	var ids []fsm.NodeID
	for _, s := range m.servers() {
		if id, err := fsm.ParseNodeID(string(s.ID)); err == nil && id != m.self {
			ids = append(ids, id)
		}
	}
	return ids
}

// allOthers is others, plus the admitted nodes that are not in Raft's configuration yet.
func (m *Members) allOthers() []fsm.NodeID {
	ids := m.others()
	for x := range m.replica.View().Members() {
		if x.Role != fsm.Removed && x.ID != m.self && !slices.Contains(ids, x.ID) {
			ids = append(ids, x.ID)
		}
	}
	return ids
}

// expendable reports whether the other voters in contact are a majority without this
// node, so that the cluster does better without it than with its disk hanging.
func (m *Members) expendable() bool {
	voters := m.voters()
	n := 0
	for _, v := range voters {
		if v != m.self && m.links.Connected(v) {
			n++
		}
	}
	return n >= len(voters)/2+1
}

func (m *Members) ownClientAddr() string {
	if m.cfg.ClientAddr == nil {
		return ""
	}
	return m.cfg.ClientAddr()
}

func (m *Members) clientAddr(id fsm.NodeID) string {
	if id == m.self {
		return m.ownClientAddr()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.known[id].ClientAddr
}

// LeaderWithoutBackups returns the leader if it is another node that has reported that it writes no
// backups. Otherwise it returns the zero id.
func (m *Members) LeaderWithoutBackups() fsm.NodeID {
	leader, _ := m.lead.Leader()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.heard[leader].NoBackups {
		return leader
	}
	return fsm.NodeID{}
}

// room returns the resources that another node last reported, and whether that report is recent.
func (m *Members) room(id fsm.NodeID) (_ Room, alive bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	h := m.heard[id]
	return h.Room, time.Since(h.at) < aliveFor
}

// Run tells the others how this node is, and keeps what is known of them, until ctx ends.
func (m *Members) Run(ctx context.Context) error {
	tick := time.NewTicker(healthEvery)
	defer tick.Stop()
	often := time.NewTicker(appliedEvery)
	defer often.Stop()
	defer m.fenceOlderBinaries()
	m.report(true, m.others())
	m.keep()
	var told uint64
	for {
		select {
		case <-tick.C:
			m.tell(m.others()...)
			m.keep()
			m.fenceOlderBinaries()
		case <-m.asked:
			m.tell(m.others()...)
		case <-often.C:
			if applied := m.replica.Applied(); applied != told {
				told = applied
				m.tellApplied(applied)
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// tell tells other nodes how this one is.
func (m *Members) tell(others ...fsm.NodeID) { m.report(false, others) }

func (m *Members) report(wantsReply bool, others []fsm.NodeID) {
	b, err := wire.Marshal(health{
		Wall: m.clock.Wall().UnixMilli(), Applied: m.replica.Applied(),
		ClientAddr: m.ownClientAddr(), PeerAddr: m.peerAddr(), Version: m.version, Room: m.space.Room(), Met: m.met(),
		Snapshot: m.snapshot(), History: m.archive.Coverage(m.replica.Applied()), NoBackups: !m.cfg.Backups,
		KeyIDs: m.keyIDs(), StateVersion: fsm.Version(m.replica.version.Load()), NeededKeyIDs: m.neededKeyIDs(), WantsReply: wantsReply,
	})
	if err != nil {
		m.log.Error("failed to send health report", "err", err)
		return
	}
	for _, id := range others {
		// A node that is not reached now is told the next time.
		if err := m.links.Cast(id, peer.Health, b); err != nil {
			m.log.Debug("failed to send health report", "peer", id, "err", err)
		}
	}
}

func (m *Members) tellApplied(index uint64) {
	var w wire.Writer
	w.Uint(index)
	for _, id := range m.others() {
		_ = m.links.Cast(id, peer.Applied, w.Buf) // the next health has it too
	}
}

// hearApplied takes how far another node is, on the goroutine of the link.
func (m *Members) hearApplied(_ context.Context, from fsm.NodeID, b []byte) ([]byte, error) {
	r := wire.Reader{Rest: b}
	index := r.Uint()
	m.mu.Lock()
	defer m.mu.Unlock()
	if h, ok := m.heard[from]; ok && r.Err == nil {
		h.Applied = index
		m.heard[from] = h
	}
	return nil, r.Err
}

func (m *Members) snapshot() SnapshotMark {
	index, written := m.snaps.Newest()
	return SnapshotMark{Index: index, Written: fsm.Millis(max(0, written.UnixMilli()))}
}

// met lists the members that this node has links with.
func (m *Members) met() (list []meeting) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, k := range m.known {
		if k.PeerAddr != "" && m.links.Connected(id) {
			list = append(list, meeting{id, k.PeerAddr})
		}
	}
	return list
}

// hear takes what another node tells, on the goroutine of the link.
func (m *Members) hear(_ context.Context, from fsm.NodeID, b []byte) ([]byte, error) {
	var h health
	if err := wire.Unmarshal(b, &h); err != nil {
		return nil, err
	}
	h.at = time.Now()
	h.current = h.History != nil && m.keepsUp(h.History.Through)
	m.clock.Sample(from, time.UnixMilli(h.Wall), 0)
	m.suggest(from, h.PeerAddr) // it may have moved, and found this node first
	for _, x := range h.Met {
		if x.Node != m.self && !m.links.Connected(x.Node) {
			m.suggest(x.Node, x.PeerAddr)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	k, member := m.known[from]
	if !member {
		return nil, nil
	}
	m.heard[from] = h
	if h.WantsReply {
		syncx.Notify(m.asked)
	}
	if k.ClientAddr != h.ClientAddr || k.PeerAddr != h.PeerAddr {
		k.ClientAddr, k.PeerAddr = h.ClientAddr, h.PeerAddr
		m.known[from] = k
		m.dirty = true
	}
	return nil, nil
}

// keep stores the addresses of the members when they changed, to find them after a
// restart.
func (m *Members) keep() {
	m.mu.Lock()
	if !m.dirty {
		m.mu.Unlock()
		return
	}
	m.dirty = false
	list := make([]Member, 0, len(m.known))
	for _, k := range m.known {
		list = append(list, k)
	}
	m.mu.Unlock()
	if err := m.store.saveMembers(list); err != nil {
		m.log.Warn("failed to store member addresses", "err", err)
	}
}

// Status is what this node knows, without asking others.
func (m *Members) Status() Status {
	neededKeys := m.neededKeyIDs() // without the lock, because it may read a file
	leader, _ := m.lead.Leader()
	s := Status{
		ClusterID: m.cluster, Leader: leader, Term: m.raft.CurrentTerm(), LastIndex: m.raft.LastIndex(),
		Committed: m.raft.CommitIndex(), Applied: m.replica.Applied(),
	}
	servers := m.servers()
	wanted := m.plan(slices.Collect(m.replica.View().Members()), servers, nil)
	wanted.Simulate()
	own, holdings := m.snapshot(), m.archive.Holdings()
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	for _, v := range servers {
		id, err := fsm.ParseNodeID(string(v.ID))
		if err != nil {
			continue
		}
		k, h := m.known[id], m.heard[id]
		e := MemberStatus{
			ID: id, ClientAddr: k.ClientAddr, PeerAddr: k.PeerAddr, Version: h.Version, Voter: v.Suffrage == raft.Voter,
			Leader: id == leader, Self: id == m.self, Alive: !h.at.IsZero() && now.Sub(h.at) < aliveFor, Applied: h.Applied,
			Room: h.Room, Snapshot: h.Snapshot, Role: wanted.Member(id).Role, Waits: wanted.Waits[id], NewestVersion: m.supported(id),
		}
		e.History, e.KeyIDs, e.NeededKeyIDs = holdings.Of(id), h.KeyIDs, h.NeededKeyIDs
		if e.Self {
			e.ClientAddr, e.PeerAddr, e.Version = m.ownClientAddr(), m.peerAddr(), m.version
			e.Alive, e.Applied, e.Room, e.Snapshot, e.KeyIDs = true, s.Applied, m.space.Room(), own, m.keyIDs()
			e.NeededKeyIDs = neededKeys
		}
		if e.Applied < s.Committed {
			e.Lag = s.Committed - e.Applied
		}
		s.Members = append(s.Members, e)
	}
	return s
}
