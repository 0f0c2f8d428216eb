package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/cluster/wire"
	"github.com/pawlhq/pawl/fsm"
)

const (
	// markEvery is the number of entries between two marks. Sending a mark costs little compared with applying
	// that many entries.
	markEvery = 1_024
	// keepMarks is the number of marks that are kept per node. Nodes that are further apart are compared at later
	// marks.
	keepMarks = 64
	// sendMarksEvery is how often a node sends its new marks.
	sendMarksEvery = time.Second

	// differsFile records that a node stopped because its State diverged. It is in the raft directory, so that a
	// rebuild removes it.
	differsFile = "raft/differs.json"
)

// mark is the digest of State just before the first entry at or after an index.
type mark struct {
	index  uint64
	digest fsm.Digest
}

// marks holds the newest marks of a node, in ascending order.
type marks []mark

func (m *marks) add(x mark) {
	if n := len(*m); n > 0 && (*m)[n-1].index >= x.index {
		*m = slices.DeleteFunc(*m, func(old mark) bool { return old.index >= x.index }) // the node restarted
	}
	*m = append(*m, x)
	if extra := len(*m) - keepMarks; extra > 0 {
		*m = slices.Delete(*m, 0, extra)
	}
}

func (m marks) at(index uint64) (fsm.Digest, bool) {
	i, ok := slices.BinarySearchFunc(m, index, func(x mark, index uint64) int { return cmp.Compare(x.index, index) })
	if !ok {
		return fsm.Digest{}, false
	}
	return m[i].digest, true
}

// Digests compares the State of the nodes. A node that differs from a majority of the voters exits, and the others
// continue. If no majority agrees, the correct State is unknown, so all nodes log an error and continue. An idle
// cluster sends no digests.
type Digests struct {
	self    fsm.NodeID
	cfg     Config
	links   links
	members electorate
	log     *slog.Logger
	exit    func(code int, reason string)

	mu     sync.Mutex
	own    marks
	heard  map[fsm.NodeID]*marks
	news   bool   // a mark was added since the last comparison
	agreed uint64 // the newest mark at which this node agrees with a majority
	told   uint64 // marks up to this index were sent
	warned time.Time
}

// electorate lists the nodes that a node compares its State with.
type electorate interface {
	voters() []fsm.NodeID
	others() []fsm.NodeID
}

// note records a mark of this node. It runs on Raft's goroutine and does not block.
func (d *Digests) note(index uint64, digest fsm.Digest) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.own.add(mark{index, digest})
	d.news = true
}

// receive records the marks of a peer. It runs on the goroutine of the link.
func (d *Digests) receive(_ context.Context, from fsm.NodeID, b []byte) ([]byte, error) {
	r := wire.Reader{Rest: b}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.heard[from] == nil {
		d.heard[from] = new(marks)
	}
	for len(r.Rest) > 0 {
		m := mark{r.Uint(), fsm.Digest{Hi: r.Fixed(), Lo: r.Fixed()}}
		if r.Err != nil {
			return nil, r.Err
		}
		d.heard[from].add(m)
		d.news = true
	}
	return nil, nil
}

// Run sends and compares marks until ctx ends, or until this node exits because its State diverged.
func (d *Digests) Run(ctx context.Context) error {
	tick := time.NewTicker(sendMarksEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
		d.broadcast()
		if found := d.compare(); found != nil {
			d.exitDiverged(found)
			return nil
		}
	}
}

// broadcast sends this node's new marks to its peers.
func (d *Digests) broadcast() {
	w := wire.Writer{}
	d.mu.Lock()
	for _, m := range d.own {
		if m.index > d.told {
			w.Uint(m.index)
			w.Fixed(m.digest.Hi)
			w.Fixed(m.digest.Lo)
			d.told = m.index
		}
	}
	d.mu.Unlock()
	if len(w.Buf) == 0 {
		return
	}
	for _, id := range d.members.others() {
		// A peer that misses or does not support this message is compared at later marks.
		if err := d.links.Cast(id, peer.Digest, w.Buf); err != nil {
			d.log.Debug("failed to send state digests", "peer", id, "err", err)
		}
	}
}

// compare checks every stored mark of this node. It returns the first at which a majority of the voters agrees on
// a different digest, or nil.
func (d *Digests) compare() *poll {
	d.mu.Lock()
	news := d.news
	d.news = false
	d.mu.Unlock()
	if !news {
		return nil
	}
	voters := d.members.voters()
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, m := range d.own {
		p := d.pollLocked(m, voters)
		switch {
		case p.Majority && p.most != m.digest:
			return p
		case p.Majority:
			d.agreed = max(d.agreed, m.index)
		}
		if p.split && time.Since(d.warned) > tellAgain {
			d.warned = time.Now()
			d.logDivergence(p)
		}
	}
	return nil
}

// poll holds the voters' digests at one mark.
type poll struct {
	Index    uint64            `json:"index"`
	Node     string            `json:"node"` // the node that compares
	Majority bool              `json:"majority"`
	Digests  map[string]string `json:"digests"` // by node

	most  fsm.Digest // the most common digest among the voters
	split bool       // digests differ, and there is a majority or all reachable voters have reported
}

func (d *Digests) pollLocked(m mark, voters []fsm.NodeID) *poll {
	p := &poll{Index: m.index, Node: d.self.String(), Digests: map[string]string{d.self.String(): m.digest.String()}}
	votes, open := map[fsm.Digest]int{}, false
	for _, id := range voters {
		digest, ok := m.digest, true
		if id != d.self {
			digest, ok = d.heardLocked(id, m.index)
		}
		if !ok {
			open = open || d.links.Connected(id)
			continue
		}
		p.Digests[id.String()] = digest.String()
		if votes[digest]++; votes[digest] > votes[p.most] {
			p.most = digest
		}
	}
	p.Majority = votes[p.most] > len(voters)/2
	p.split = len(votes) > 1 && (p.Majority || !open)
	return p
}

func (d *Digests) heardLocked(id fsm.NodeID, index uint64) (fsm.Digest, bool) {
	if m := d.heard[id]; m != nil {
		return m.at(index)
	}
	return fsm.Digest{}, false
}

// logDivergence logs a divergence that does not stop this node.
func (d *Digests) logDivergence(p *poll) {
	text := "a node's state differs from the majority: it will exit and must be rebuilt from its peers"
	if !p.Majority {
		text = "the nodes have different states and no majority agrees: the correct state is unknown, so all nodes keep running"
	}
	d.log.Error(text, "index", p.Index, "digests", p.Digests)
}

// exitDiverged records the digests in differsFile, and stops this node.
func (d *Digests) exitDiverged(p *poll) {
	d.log.Error("this node's state differs from the majority", "index", p.Index, "digests", p.Digests)
	b, err := json.MarshalIndent(p, "", "  ")
	if err == nil {
		err = disk.Replace(d.cfg.FS, differsFile, append(b, '\n'))
	}
	if err != nil {
		d.log.Error("failed to record the state divergence", "err", err)
	}
	out := &differsError{dir: d.cfg.Dir}
	if again, err := wasRebuilt(d.cfg.FS); err == nil && !again {
		out.once = true
	}
	d.exit(out.ExitCode(), out.Error())
}

// afterDifference rebuilds a node that stopped because its State diverged. The node gets all data from its peers,
// because its own snapshots may contain the wrong State. The rebuild happens only once. After a second divergence,
// an operator must investigate.
func afterDifference(cfg Config, deps Deps) error {
	switch _, err := disk.ReadFile(cfg.FS, differsFile); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("check for a recorded state divergence: %w", err)
	}
	again, err := wasRebuilt(cfg.FS)
	if err != nil {
		return err
	}
	if again {
		return &differsError{dir: cfg.Dir}
	}
	r, err := rebuildNode(cfg.FS, deps.Now())
	if err == nil {
		deps.Log.Error("this node's state differed from the majority: rebuilding it from its peers; keep the old data for a bug report", "kept", r.Kept)
	}
	return err
}

// differsError means that the State of this node differs from the majority.
type differsError struct {
	dir  string
	once bool // the next start rebuilds the node
}

// Error explains how to recover the node.
func (e *differsError) Error() string {
	text := "this node's state differs from the majority (" + differsFile + "), so the node has stopped. "
	if e.once {
		return text + "The next start rebuilds it from its peers"
	}
	return text + "It was already rebuilt once: keep a copy of its data directory for a bug report, then run: pawl node rebuild --data " + cmp.Or(e.dir, "DIR")
}

// ExitCode lets a supervisor restart the node if a restart will rebuild it.
func (e *differsError) ExitCode() int {
	if e.once {
		return guard.ExitInvariant
	}
	return guard.ExitDamaged
}
