package sim

import (
	"context"
	"io"
	"iter"
	"log/slog"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/scheduler"
)

// node is a server: its part in consensus, its machine, its scheduler and its proposer. A
// crash leaves raft.term, raft.log, snap and the synced part of archive.
type node struct {
	w    *world
	at   int // index in nodes
	id   fsm.NodeID
	up   bool
	slow int // faults under way that make it apply late
	// stalled are those that keep its entries from consensus for a while.
	stalled int
	boot    uint32
	raft    raft
	snap    *snapshot
	archive archive

	state    *fsm.State
	applied  int
	applying bool
	sched    *scheduler.Scheduler
	steps    scheduler.Steps
	journal  []fsm.Batch // applied, and not observed by the scheduler
	reading  bool
	turning  bool
	alarm    time.Duration // when a turn is due at the latest
	clock    clock
	proposer proposer
	parked   []*parked
	streams  int // of parked: they have goroutines

	leader     int // as far as this node knows, in leaderTerm
	leaderTerm uint64
	contact    time.Duration // when a leader was last heard in this start, 0 before
	opening    nonce         // of the entry that opens the term that this node leads
	opened     uint64        // term that the scheduler was told to lead
}

// snapshot is a State as of an index.
type snapshot struct {
	index int
	term  uint64
	view  fsm.View
}

var quiet = slog.New(slog.NewTextHandler(io.Discard, nil))

func newNode(w *world, at int) *node {
	n := &node{w: w, at: at, id: fsm.NodeID{byte(at + 1)}}
	n.raft = raft{log: []*entry{{}}, next: make([]int, w.sc.nodes), match: make([]int, w.sc.nodes),
		heard: make([]time.Duration, w.sc.nodes)}
	n.snap = &snapshot{view: fsm.New(0).View()}
	return n
}

// start begins a start of a node with what is on its disk.
func (n *node) start() {
	n.up = true
	n.boot++
	n.leader, n.leaderTerm, n.contact, n.opened = -1, 0, 0, 0
	n.raft.commit = n.snap.index
	n.load(n.snap)
	n.proposer = newProposer(n)
	n.clock = newClock(n)
	n.journal, n.parked, n.streams = nil, nil, 0
	n.applying, n.reading, n.turning, n.alarm = false, false, false, 0
	var err error
	n.sched, err = scheduler.New(scheduler.Config{
		Node: n.id, Boot: n.boot, Proposer: n, Deliverer: n, Registrar: n, Clock: &n.clock, Log: quiet,
		Open: func(uint64) (scheduler.Events, error) { return nil, fsm.ErrLapped },
		View: func() fsm.View { return n.state.View() },
	})
	if err != nil {
		panic(err)
	}
	n.steps = n.sched.Steps()
	n.steps.Follow(n.state.View(), n.snap.term, false)
	n.refresh(n.boot)
	if n.w.sc.archives() {
		n.maintainArchive(n.boot)
	}
}

// load makes State of a snapshot.
func (n *node) load(s *snapshot) {
	n.applied = s.index
	if s.index == 0 {
		n.state = fsm.New(0)
		return
	}
	var err error
	n.state, err = fsm.Load(func(yield func(fsm.TableID, iter.Seq[[]byte]) bool) {
		for t := range s.view.Tables() {
			if !yield(t.ID, t.Rows) {
				return
			}
		}
	}, s.view.Digest(), fsm.Loading{})
	if err != nil {
		n.w.fail("node %d: snapshot %d: %v", n.at, s.index, err)
	}
}

// restore replaces State by another node's snapshot.
func (n *node) restore(s *snapshot) {
	n.w.figures.restored++
	n.load(s)
	n.snap = s
	n.journal = nil
	n.clock.applied(n.state.Now())
	n.steps.Follow(n.state.View(), s.term, true)
	n.proposer.restored(s.index)
	n.wake()
}

// crash ends a start of a node. Who waits for it hears nothing.
func (n *node) crash() {
	n.up = false
	n.archive.crash()
	n.raft.leads = false
	for _, p := range n.parked {
		p.cancel()
		n.w.after(n.w.between(0, time.Second), p.worker.again)
	}
	n.parked = nil
}

// applySoon lets the machine take what is committed.
func (n *node) applySoon() {
	if n.applying || n.applied >= n.raft.commit {
		return
	}
	n.applying = true
	delay := n.w.between(0, 500*time.Microsecond)
	if n.slow > 0 {
		delay = n.w.between(0, 200*time.Millisecond)
	}
	boot := n.boot
	n.w.after(delay, func() {
		if n.up && n.boot == boot {
			n.applying = false
			n.apply()
		}
	})
}

func (n *node) apply() {
	for n.applied < n.raft.commit {
		n.applied++
		e := n.raft.log[n.applied]
		if e.meant != e.term && n.w.wrong != lateYes { // its callers were told no, and tried again
			n.w.figures.voids++
			n.w.ledger.top = max(n.w.ledger.top, n.applied)
			n.proposer.passed(n.applied, e.term)
			continue
		}
		decoded, err := fsm.Decode(e.data)
		if err != nil {
			n.w.fail("entry %d: %v", n.applied, err)
		}
		a := n.state.Apply(uint64(n.applied), decoded)
		b := fsm.Batch{Index: uint64(n.applied), Term: e.term, Time: n.state.Now(), Applied: a}
		n.w.ledger.applied(n, decoded, b)
		if n.w.sc.archives() {
			n.archive.put(n.applied, a)
		}
		n.journal = append(n.journal, b)
		n.clock.applied(b.Time)
		n.proposer.applied(e, b)
		if n.raft.leads && e.nonce == n.opening && e.term == n.raft.term {
			n.open()
		}
	}
	if n.applied-n.snap.index >= n.w.sc.snapshots {
		n.snapshot()
	}
	n.observeSoon()
}

// snapshot keeps State as it is, and all but a few entries before it go.
func (n *node) snapshot() {
	view := n.state.View()
	if n.w.wrong == oldSnapshot && n.snap.index > 0 {
		view = n.snap.view
	}
	if n.w.wrong != unsyncedArchive {
		n.archive.sync()
	}
	n.snap = &snapshot{index: n.applied, term: n.raft.log[n.applied].term, view: view}
	n.raft.floor = max(n.raft.floor, n.applied-n.w.sc.snapshots/2)
}

// observeSoon lets the scheduler read what was applied. It has a goroutine of its own, so
// some time passes.
func (n *node) observeSoon() {
	if n.reading || len(n.journal) == 0 {
		return
	}
	n.reading = true
	boot := n.boot
	n.w.after(n.w.between(0, 300*time.Microsecond), func() {
		if !n.up || n.boot != boot {
			return
		}
		n.reading = false
		batches := n.journal
		n.journal = nil
		for _, b := range batches {
			n.sched.Observe(b)
		}
		n.wake()
	})
}

// begin proposes the first entry of a term.
func (n *node) begin() {
	gap := n.clock.lead()
	n.opening = n.proposer.propose1(&fsm.Command{Body: &fsm.BeginTerm{Node: n.id, Boot: n.boot, Gap: gap}})
}

// open lets clients and workers in: the machine is as far as the first entry of the term.
func (n *node) open() {
	term := n.raft.term
	n.sched.Lead(term, n.state.View())
	n.opened = term
	n.proposer.open(term)
	for to := range n.w.nodes {
		if to != n.at {
			n.w.send(n.at, to, false, func() {
				if m := n.w.nodes[to]; term >= m.leaderTerm {
					m.leader, m.leaderTerm = n.at, term
				}
			})
		}
	}
	n.wake()
}

// resign gives up the term that this node led.
func (n *node) resign() {
	if !n.raft.leads {
		return
	}
	n.raft.leads = false
	if n.leader == n.at {
		n.leader = -1
	}
	n.proposer.close()
	if n.opened != 0 {
		n.sched.Resign(n.opened)
		n.opened = 0
	}
	n.clock.resign()
	n.wake()
}

// wake lets the loops of the scheduler have a turn.
func (n *node) wake() {
	if n.turning {
		return
	}
	n.turning = true
	boot := n.boot
	n.w.after(n.w.between(0, 300*time.Microsecond), func() {
		if n.up && n.boot == boot {
			n.turning = false
			n.turn(false)
		}
	})
}

func (n *node) turn(refresh bool) {
	for _, c := range n.steps.Errands() {
		n.errand(c, 0)
	}
	if set, ok := n.steps.Slots(refresh); ok {
		if n.Register(set) != nil {
			n.steps.Unsent()
		}
	}
	n.collect()
	if n.opened == 0 {
		return
	}
	tick, wait := n.steps.Pace()
	if tick {
		n.proposer.tick = true
		n.proposer.wake()
		n.wake()
		return
	}
	if due := n.w.now + wait; wait < time.Minute && (n.alarm <= n.w.now || due < n.alarm) {
		n.alarm = due
		n.w.at(due, n.wake)
	}
}

// errand proposes what the scheduler owes until the machine has answered.
func (n *node) errand(c *fsm.Command, tries int) {
	boot := n.boot
	n.proposer.propose(c, 5*time.Second, func(_ fsm.Outcome, err error) {
		if err != nil && tries < 40 {
			n.w.after(250*time.Millisecond, func() {
				if n.up && n.boot == boot {
					n.errand(c, tries+1)
				}
			})
		}
	})
}

// refresh is what happens by time alone.
func (n *node) refresh(boot uint32) {
	if !n.up || n.boot != boot {
		return
	}
	n.clock.steer()
	n.turn(true)
	if n.opened != 0 {
		for _, m := range n.w.nodes { // links to them have ended
			if m != n && !n.w.reaches(n.at, m.at) {
				n.sched.Gone(m.id)
			}
		}
	}
	n.w.after(time.Second, func() { n.refresh(boot) })
}

// Register sends slots to the leader.
func (n *node) Register(set fsm.SlotSet) error {
	to := n.leader
	if to < 0 || n.leaderTerm != set.Term || to == n.at || !n.w.reaches(n.at, to) {
		return &fsm.NotLeaderError{}
	}
	n.w.send(n.at, to, false, func() {
		m := n.w.nodes[to]
		m.sched.Register(set.Term, n.id, set)
		m.wake()
	})
	return nil
}

// Deliver hands a lease or a note to another node.
func (n *node) Deliver(id fsm.NodeID, l fsm.Leased) error {
	to := int(id[0]) - 1
	if !n.w.reaches(n.at, to) {
		return &fsm.NotLeaderError{}
	}
	n.w.send(n.at, to, false, func() {
		m := n.w.nodes[to]
		m.sched.Deliver(l)
		m.wake()
	})
	return nil
}

// Tick is never called: steps ask for entries.
func (n *node) Tick(context.Context, ...*fsm.Command) error { panic("the scheduler does not run") }
