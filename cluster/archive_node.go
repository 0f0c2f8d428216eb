package cluster

import (
	"context"
	"path/filepath"
	"time"

	"github.com/pawlhq/pawl/cluster/archive"
	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/fsm"
)

// historyFolder is the directory of a node's archived executions.
const historyFolder = "history"

// openArchive opens the history of a node whose State is at a View and whose log ends at an index.
func (p *Parts) openArchive(v fsm.View, last uint64) (err error) {
	o := history.Options{Dir: p.cfg.history, FS: p.cfg.FS, Log: p.deps.Log, Guard: p.Guard, Before: last + 1, Keys: p.cfg.dataKeys}
	if p.cfg.Dir != "" {
		o.Dir = filepath.Join(p.cfg.Dir, historyFolder)
	}
	p.Archive, err = archive.Open(o, archiveNode{p}, v)
	p.Replica.archive = p.Archive
	return err
}

// archiveNode implements archive.Node.
type archiveNode struct{ p *Parts }

func (n archiveNode) View() fsm.View  { return n.p.Replica.View() }
func (n archiveNode) Now() fsm.Millis { return n.p.Clock.Present() }

func (n archiveNode) At(ctx context.Context, index uint64) (fsm.View, error) {
	return n.p.Replica.At(ctx, index)
}

func (n archiveNode) Leads() bool {
	_, leads := n.p.Leadership.Current()
	return leads
}

func (n archiveNode) Propose(ctx context.Context, c *fsm.Command) (fsm.Outcome, error) {
	return n.p.Proposer.Propose(ctx, c)
}

func (n archiveNode) Call(ctx context.Context, to fsm.NodeID, request []byte) ([]byte, error) {
	return n.p.Net.Call(ctx, to, peer.History, request)
}

func (n archiveNode) Members() []archive.Member {
	m, now := n.p.Members, time.Now()
	all := []archive.Member{{ID: m.self, Self: true, Alive: true, Coverage: n.p.Archive.Coverage(m.replica.Applied()), Current: true}}
	others := m.others()
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, id := range others {
		h := m.heard[id]
		all = append(all, archive.Member{ID: id, Alive: m.links.Connected(id) && now.Sub(h.at) < aliveFor, Coverage: h.History, Current: h.current})
	}
	return all
}

// keepsUp reports whether a member that has applied an index is close behind this node, and can get the
// rest from the log. A snapshot would leave it with a gap in its history.
func (m *Members) keepsUp(applied uint64) bool {
	compacted, _ := m.snaps.Newest()
	if first, err := m.space.logs.FirstIndex(); err == nil && first > 0 {
		compacted = min(compacted, first-1)
	}
	return applied > 0 && applied >= compacted && applied+maxPromotionLag >= m.replica.Applied()
}
