package peer

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// word is a test message and its sender: an append of one entry, or a Commit.
type word struct {
	from  byte
	term  uint64
	prev  uint64 // for an append: the index of the preceding entry, which has term 5
	entry uint64 // the term of the entry
	at    uint64 // for a Commit: its index
}

func appended(from byte, term, index uint64) word {
	return word{from: from, term: term, prev: index - 1, entry: term}
}

func committed(from byte, term, index, entry uint64) word {
	return word{from: from, term: term, at: index, entry: entry}
}

// A node with ten entries of term 5 learns the commit index from a Commit. It never commits an entry that it
// lacks, even if messages are late, duplicated, reordered or from a former leader.
func TestCommitIsTakenForTheEntryItNamesOnly(t *testing.T) {
	for name, tt := range map[string]struct {
		words []word
		want  uint64
	}{
		"the newest entry":             {[]word{appended(2, 5, 11), committed(2, 5, 11, 5)}, 11},
		"not the entries behind it":    {[]word{appended(2, 5, 11), appended(2, 5, 12), committed(2, 5, 11, 5)}, 11},
		"it comes before its entry":    {[]word{committed(2, 5, 11, 5), appended(2, 5, 11)}, 11},
		"its entry never comes":        {[]word{appended(2, 5, 11), committed(2, 5, 12, 5)}, 0},
		"an older one comes late":      {[]word{appended(2, 5, 11), appended(2, 5, 12), committed(2, 5, 12, 5), committed(2, 5, 11, 5)}, 12},
		"an older one comes in a row":  {[]word{committed(2, 5, 12, 5), committed(2, 5, 11, 5), appended(2, 5, 11), appended(2, 5, 12)}, 12},
		"the end of this log is stale": {[]word{appended(2, 5, 11), {from: 3, term: 6}, committed(3, 6, 11, 6)}, 0},
		"the stale end was replaced":   {[]word{appended(2, 5, 11), appended(3, 6, 11), committed(3, 6, 11, 6)}, 11},
		"of what was replaced":         {[]word{appended(2, 5, 11), appended(3, 6, 11), committed(3, 6, 11, 5)}, 0},
		"of a leader of old":           {[]word{appended(2, 5, 11), {from: 3, term: 6}, committed(2, 5, 11, 5)}, 0},
		"of a leader not heard of yet": {[]word{appended(2, 5, 11), committed(3, 6, 11, 5)}, 0},
		"of a node that follows":       {[]word{appended(2, 5, 11), committed(3, 5, 11, 5)}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, f *fabric) {
				n, a := f.pair(t)
				logs := storeWith(10, serverOf(1), serverOf(2), serverOf(3))
				x := runRaft(t, n, 1, 20*time.Second, logs, logs, false, nil)
				at := onlyTransport(t, a)
				term := x.hear(t, at, word{from: 2, term: 5})
				for _, w := range tt.words {
					term = max(term, x.hear(t, at, w))
				}
				if got := x.raft.CommitIndex(); got != tt.want {
					t.Errorf("got commit index %d, want %d", got, tt.want)
				}
				if got := x.raft.CurrentTerm(); got != term || x.raft.State() != raft.Follower {
					t.Errorf("got %v in term %d, want a follower in term %d", x.raft.State(), got, term)
				}
			})
		})
	}
}

// hear delivers a message to a node. For an append, it returns the node's term from the response.
func (x *rafter) hear(t *testing.T, at *Transport, w word) uint64 {
	t.Helper()
	defer synctest.Wait()
	if w.at != 0 {
		x.t.Committed(idOf(w.from), Commit{Term: w.term, Index: w.at, Entry: w.entry})
		return 0
	}
	a := &raft.AppendEntriesRequest{RPCHeader: header(w.from), Term: w.term}
	if w.prev != 0 {
		a.PrevLogEntry, a.PrevLogTerm = w.prev, 5
		a.Entries = []*raft.Log{{Index: w.prev + 1, Term: w.entry, Type: raft.LogCommand, Data: []byte("x")}}
	}
	self := serverOf(1)
	var resp raft.AppendEntriesResponse
	if err := at.AppendEntries(self.ID, self.Address, a, &resp); err != nil || !resp.Success {
		t.Fatalf("append: %v, success %v", err, resp.Success)
	}
	return w.term
}
