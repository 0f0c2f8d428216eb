package peer

import (
	"sync"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/fsm/types"
)

// Commit says that an entry is committed. The node that leads tells the others, since raft does
// so only with the next append: on an idle cluster tens of milliseconds later.
type Commit struct {
	Term  uint64 // in which the sender leads
	Index uint64 // of the entry
	Entry uint64 // the term that it was proposed in
}

// news is the newest Commit that raft was not told of. The zero value has none.
type news struct {
	mu      sync.Mutex
	leader  types.NodeID
	commit  Commit
	handed  uint64 // last entry of the last append that raft was given
	pending bool
}

// take keeps a Commit, and reports whether raft has been given its entry.
func (n *news) take(from types.NodeID, c Commit) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.pending || c.Term > n.commit.Term || c.Term == n.commit.Term && c.Index > n.commit.Index {
		n.leader, n.commit, n.pending = from, c, true
	}
	return n.commit.Index <= n.handed
}

// append notes what raft was given, and reports whether a Commit has waited for it.
func (n *news) append(entries []*raft.Log) bool {
	if len(entries) == 0 {
		return false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.handed = entries[len(entries)-1].Index
	return n.pending && n.commit.Index <= n.handed
}

// next gives the Commit that raft is to be told of, as the append without entries that the
// leader could have sent.
func (n *news) next() *raft.AppendEntriesRequest {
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

// Committed takes what the leader says of an entry. It does not block.
//
// Raft may be told whatever became of the message on its way. That an entry of a term is
// committed at an index stays true for ever, and raft takes it only if its own log has an entry
// of that term there, for then both logs are the same up to it: a log that lacks the entry, or
// had its end replaced, learns nothing. It is said in the name of the leader that this node
// follows in its term, so neither a term nor a role changes, and on raft's main goroutine like
// any append.
func (t *Transport) Committed(from types.NodeID, c Commit) {
	if t.news.take(from, c) {
		t.tell()
	}
}

// tell lets join give raft the news.
func (t *Transport) tell() {
	select {
	case t.told <- struct{}{}:
	default:
	}
}

// passNews gives raft the news unless they are old by now, or of a leader that is none here.
func (t *Transport) passNews() {
	a := t.news.next()
	if a == nil || !t.oldNews(a) || (*t.raft.Load()).CommitIndex() >= a.LeaderCommitIndex {
		return
	}
	t.pass(raft.RPC{Command: a, RespChan: make(chan raft.RPCResponse, 1)})
}
