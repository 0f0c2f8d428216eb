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
	"github.com/pawlhq/pawl/fsm"
)

const (
	// markEvery is how many entries are between two marks: telling them costs nothing beside the
	// work of so many.
	markEvery = 1_024
	// keepMarks is how many marks of each node are remembered. Nodes that are farther apart meet
	// at later ones.
	keepMarks = 64
	// tellMarks is how often nodes tell the marks that they have passed.
	tellMarks = time.Second

	// differsFile is what a node leaves that has taken itself out. It stands with what a rebuild
	// removes.
	differsFile = "raft/differs.json"
)

// mark is the digest of State as it was before the first entry at an index or behind it.
type mark struct {
	index  uint64
	digest fsm.Digest
}

// marks are the newest of a node, in ascending order.
type marks []mark

func (m *marks) add(x mark) {
	if n := len(*m); n > 0 && (*m)[n-1].index >= x.index {
		*m = slices.DeleteFunc(*m, func(old mark) bool { return old.index >= x.index }) // it started again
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

// Digests has the nodes compare their States. One that differs from a majority of the voters
// ends itself, and the others go on; where no majority agrees all go on and say so, since
// nobody can tell who is right. An idle cluster tells nothing.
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
	news   bool   // something came since the last comparison
	agreed uint64 // the newest mark at which this node is one of a majority
	told   uint64 // marks up to this one were told
	warned time.Time
}

// electorate is whom a node compares itself with.
type electorate interface {
	voters() []fsm.NodeID
	others() []fsm.NodeID
}

// note takes a mark that this node has come to. It is called on raft's goroutine and does not
// block.
func (d *Digests) note(index uint64, digest fsm.Digest) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.own.add(mark{index, digest})
	d.news = true
}

// hear takes marks of another node, on the goroutine of the link.
func (d *Digests) hear(_ context.Context, from fsm.NodeID, b []byte) ([]byte, error) {
	r := in{b: b}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.heard[from] == nil {
		d.heard[from] = new(marks)
	}
	for len(r.b) > 0 {
		m := mark{r.num(), fsm.Digest{Hi: r.fixed(), Lo: r.fixed()}}
		if r.err != nil {
			return nil, r.err
		}
		d.heard[from].add(m)
		d.news = true
	}
	return nil, nil
}

// Run tells marks and compares them until ctx ends, or until this node has taken itself out.
func (d *Digests) Run(ctx context.Context) error {
	tick := time.NewTicker(tellMarks)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
		d.tell()
		if found := d.compare(); found != nil {
			d.leave(found)
			return nil
		}
	}
}

// tell tells the others the marks that this node has passed since it last did.
func (d *Digests) tell() {
	w := out{}
	d.mu.Lock()
	for _, m := range d.own {
		if m.index > d.told {
			w.num(m.index)
			w.fixed(m.digest.Hi)
			w.fixed(m.digest.Lo)
			d.told = m.index
		}
	}
	d.mu.Unlock()
	if len(w.b) == 0 {
		return
	}
	for _, id := range d.members.others() {
		// Who does not hear of these, or does not know the message, is compared at later ones.
		if err := d.links.Cast(id, peer.Digest, w.b); err != nil {
			d.log.Debug("failed to send state digests", "peer", id, "err", err)
		}
	}
}

// compare looks at every mark that this node remembers, and gives the first at which a
// majority of the voters agrees on another digest than this node's.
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
			d.complain(p)
		}
	}
	return nil
}

// poll is what the voters have at a mark.
type poll struct {
	Index    uint64            `json:"index"`
	Node     string            `json:"node"` // that asks
	Majority bool              `json:"majority"`
	Digests  map[string]string `json:"digests"` // by node

	most  fsm.Digest // that of most voters
	split bool       // they differ, and all that can be reached have told theirs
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

// complain tells of differences while this node goes on.
func (d *Digests) complain(p *poll) {
	text := "a node's state differs from the majority: it will exit and must be rebuilt from its peers"
	if !p.Majority {
		text = "the nodes have different states and no majority agrees: the correct state is unknown, so all nodes keep running"
	}
	d.log.Error(text, "index", p.Index, "digests", p.Digests)
}

// leave writes down what was seen, and ends this node.
func (d *Digests) leave(p *poll) {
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

// afterDifference makes the folder of a node that has taken itself out that of a new one, which gets
// all from the others: a snapshot in it may hold what was wrong. It does so once. Where that is not
// enough, somebody has to look.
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

// differsError is the error of a node that has another State than most.
type differsError struct {
	dir  string
	once bool // the next start mends it
}

// Error says how the node comes back.
func (e *differsError) Error() string {
	text := "this node's state differs from the majority (" + differsFile + "), so the node has stopped. "
	if e.once {
		return text + "The next start rebuilds it from its peers"
	}
	return text + "It was already rebuilt once: keep a copy of its data directory for a bug report, then run: pawl node rebuild --data " + cmp.Or(e.dir, "DIR")
}

// ExitCode lets a supervisor start the node again if that helps.
func (e *differsError) ExitCode() int {
	if e.once {
		return guard.ExitInvariant
	}
	return guard.ExitDamaged
}
