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

// node is a simulated server with consensus state, a state machine, a scheduler and a proposer. Only raft.term,
// raft.log, snap and the synced part of archive survive a crash.
type node struct {
	w    *world
	at   int // index in nodes
	id   fsm.NodeID
	up   bool
	slow int // active faults that delay applying entries
	// stalled counts the active faults that delay the node's proposals on their way to consensus.
	stalled int
	boot    uint32
	raft    raft
	snap    *snapshot
	archive archive

	state    fsm.Machine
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
	streams  int // streams in parked; each has a goroutine

	leader     int // the leader of leaderTerm, as known to this node
	leaderTerm uint64
	contact    time.Duration // last contact with a leader since boot; 0 if none
	opening    nonce         // identifies the first entry of this node's term
	opened     uint64        // the term passed to the scheduler's Lead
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
	n.snap = &snapshot{view: fsm.NewMachine(0).View()}
	return n
}

// start boots a node from the data on its disk.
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

// load restores State from a snapshot.
func (n *node) load(s *snapshot) {
	n.applied = s.index
	if s.index == 0 {
		n.state = fsm.NewMachine(0)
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
	n.w.counters.restored++
	n.load(s)
	n.snap = s
	n.journal = nil
	n.clock.applied(n.state.Now())
	n.steps.Follow(n.state.View(), s.term, true)
	n.proposer.restored(s.index)
	n.wake()
}

// crash stops a node abruptly. Waiting callers get no response.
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

// applySoon schedules the committed entries to be applied.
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
		if e.meant != e.term && n.w.wrong != lateYes { // its callers were rejected and have retried
			n.w.counters.voids++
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
		n.archive.put(n.applied, a)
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

// snapshot saves the current State and discards all but a few of the earlier entries.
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

// observeSoon passes the applied batches to the scheduler after a delay, because the real scheduler has its own
// goroutine.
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
	n.opening = n.proposer.proposeFirst(&fsm.Command{Body: &fsm.BeginTerm{Node: n.id, Boot: n.boot, Gap: gap}})
}

// open starts to accept clients and workers, once the state machine has applied the first entry of the term.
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

// resign gives up leadership.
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

// wake schedules one iteration of the scheduler's loops.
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

// errand proposes a command of the scheduler, and retries until the state machine returns a result.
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

// refresh runs the node's periodic work.
func (n *node) refresh(boot uint32) {
	if !n.up || n.boot != boot {
		return
	}
	n.clock.steer()
	n.turn(true)
	if n.opened != 0 {
		for _, m := range n.w.nodes { // report the unreachable nodes to the scheduler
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

// Deliver sends a lease or a notification to another node.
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

// Tick is never called, because the simulation requests entries through scheduler.Steps.
func (n *node) Tick(context.Context, ...*fsm.Command) error { panic("the scheduler does not run") }
