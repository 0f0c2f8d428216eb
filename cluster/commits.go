package cluster

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/syncx"
)

const (
	// eagerFor is how long after a node has handed on a command or a read it is told of every commit.
	eagerFor = time.Second
	// tellAfter is how long the others wait to hear of a commit that follows another as closely. Mostly
	// the next append tells them before: a message for each entry would take a lone caller a twentieth longer.
	tellAfter = 5 * time.Millisecond
)

// commits tells the other nodes how far is committed as soon as the leader knows: raft does so
// with its next append, and until then who asked a follower would wait.
type commits struct {
	links links
	lead  *Leadership
	log   *slog.Logger

	wake   chan struct{} // capacity 1
	newest atomic.Pointer[peer.Commit]

	mu    sync.Mutex
	asked map[fsm.NodeID]time.Time // last, by each node that is eager
}

// reached notes that an entry of a term is committed. It is called on raft's goroutine. With more
// entries under way the next append tells it soon enough, and for less.
func (c *commits) reached(index, term uint64) {
	if led, _ := c.lead.Current(); led != 0 && !c.lead.proposer.busy() {
		c.newest.Store(&peer.Commit{Term: led, Index: index, Entry: term})
		syncx.Notify(c.wake)
	}
}

// noting makes a node eager whose message goes to a handler.
func (c *commits) noting(h peer.Handler) peer.Handler {
	return func(ctx context.Context, from fsm.NodeID, b []byte) ([]byte, error) {
		c.mu.Lock()
		eager := time.Since(c.asked[from]) <= eagerFor
		c.asked[from] = time.Now()
		c.mu.Unlock()
		if !eager {
			syncx.Notify(c.wake)
		}
		return h(ctx, from, b)
	}
}

// eager gives the nodes that have asked for something of late.
func (c *commits) eager() []fsm.NodeID {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.asked, func(_ fsm.NodeID, at time.Time) bool { return time.Since(at) > eagerFor })
	return slices.Collect(maps.Keys(c.asked))
}

// run tells the others until ctx ends. What was not told yet when more is committed never is.
func (c *commits) run(ctx context.Context) {
	var last *peer.Commit // that run has seen
	var seen time.Time    // when
	pause := time.NewTimer(tellAfter)
	pause.Stop()
	defer pause.Stop()
	for {
		select {
		case <-c.wake:
		case <-pause.C:
			c.tell(last, c.lead.members.others())
			continue
		case <-ctx.Done():
			return
		}
		n := c.newest.Load()
		switch {
		case n == nil:
			continue
		case time.Since(seen) < tellAfter:
			c.tell(n, c.eager())
			pause.Reset(tellAfter)
		default:
			c.tell(n, c.lead.members.others())
		}
		last, seen = n, time.Now()
	}
}

func (c *commits) tell(n *peer.Commit, nodes []fsm.NodeID) {
	w := out{make([]byte, 0, 32)}
	w.num(n.Term)
	w.num(n.Index)
	w.num(n.Entry)
	for _, id := range nodes {
		if err := c.links.Cast(id, peer.Committed, w.b); err != nil {
			c.log.Debug("failed to send the commit index", "peer", id, "err", err)
		}
	}
}

// hearCommit takes what another node that leads says, on the goroutine of the link.
func hearCommit(t *peer.Transport) peer.Handler {
	return func(_ context.Context, from fsm.NodeID, b []byte) ([]byte, error) {
		r := in{b: b}
		n := peer.Commit{Term: r.num(), Index: r.num(), Entry: r.num()}
		if r.err == nil {
			t.Committed(from, n)
		}
		return nil, r.err
	}
}
