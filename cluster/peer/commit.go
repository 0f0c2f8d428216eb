package peer

import (
	"sync"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/internal/syncx"
)

// Commit announces that an entry is committed. The leader sends it to the followers, because Raft informs them
// only with the next append. On an idle cluster, that is tens of milliseconds later.
type Commit struct {
	Term  uint64 // the term in which the sender is the leader
	Index uint64 // of the entry
	Entry uint64 // the term in which the entry was proposed
}

// pendingCommit holds the newest Commit that was not yet passed to Raft. The zero value holds none.
type pendingCommit struct {
	mu      sync.Mutex
	leader  types.NodeID
	commit  Commit
	handed  uint64 // last index of the last append that was passed to Raft
	pending bool
}

// take stores a Commit, and reports whether its entry was already passed to Raft.
func (n *pendingCommit) take(from types.NodeID, c Commit) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.pending || c.Term > n.commit.Term || c.Term == n.commit.Term && c.Index > n.commit.Index {
		n.leader, n.commit, n.pending = from, c, true
	}
	return n.commit.Index <= n.handed
}

// append records the entries that were passed to Raft, and reports whether a pending Commit can now follow.
func (n *pendingCommit) append(entries []*raft.Log) bool {
	if len(entries) == 0 {
		return false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.handed = entries[len(entries)-1].Index
	return n.pending && n.commit.Index <= n.handed
}

// next returns the pending Commit as an empty append that the leader could have sent, or nil if none is ready.
func (n *pendingCommit) next() *raft.AppendEntriesRequest {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.pending || n.commit.Index > n.handed {
		return nil
	}
	n.pending = false
	id := []byte(n.leader.String())
	return &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: id, Addr: id}, Term: n.commit.Term,
		PrevLogEntry: n.commit.Index, PrevLogTerm: n.commit.Entry, LeaderCommitIndex: n.commit.Index,
	}
}

// Committed handles a commit notification from the leader. It does not block.
//
// The notification is safe even if it was delayed, duplicated or reordered. A committed entry stays committed.
// Raft accepts the notification only if its own log has an entry of that term at that index, in which case both
// logs are identical up to there. A log that lacks the entry, or whose tail was replaced, learns nothing. The
// notification is passed on in the name of the leader that this node follows in its current term, so it changes
// neither the term nor the role. Raft handles it on its main goroutine, like any append.
func (t *Transport) Committed(from types.NodeID, c Commit) {
	if t.news.take(from, c) {
		t.signalCommit()
	}
}

// signalCommit wakes join, which passes the pending Commit to Raft.
func (t *Transport) signalCommit() {
	syncx.Notify(t.told)
}

// passCommit passes the pending Commit to Raft, unless it is outdated or not from this node's current leader.
func (t *Transport) passCommit() {
	a := t.news.next()
	if a == nil || !t.oldNews(a) || (*t.raft.Load()).CommitIndex() >= a.LeaderCommitIndex {
		return
	}
	t.pass(raft.RPC{Command: a, RespChan: make(chan raft.RPCResponse, 1)})
}
