package sim

import (
	"fmt"
	"math/rand/v2"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// world is one run of a scenario, with its virtual time, pending events and participants. It runs as one goroutine in
// a synctest bubble, whose clock the schedulers read. The scenario determines everything else, so a run is
// reproducible.
type world struct {
	sc    scenario
	wrong mistake
	r     *rand.Rand
	now   time.Duration
	todo  events
	ties  uint64

	nodes    []*node
	links    [][]link // from, to
	noisy    int      // active faults that drop, delay and duplicate messages
	faults   int      // active or pending
	workers  []*worker
	asks     int // unfinished client requests
	ledger   ledger
	history  history
	counters counters
}

// counters counts the events of a run.
type counters struct {
	commands, entries, terms, voids, lost, restored, restarts, expired, repeated, unknown int
	archived, unarchived, outdated, peerReads, backfilled                                 int
	localSteps, fenced, compensated                                                       int
}

func (f *counters) add(o counters) {
	f.commands += o.commands
	f.entries += o.entries
	f.terms += o.terms
	f.voids += o.voids
	f.lost += o.lost
	f.restored += o.restored
	f.restarts += o.restarts
	f.expired += o.expired
	f.repeated += o.repeated
	f.unknown += o.unknown
	f.archived += o.archived
	f.unarchived += o.unarchived
	f.outdated += o.outdated
	f.peerReads += o.peerReads
	f.backfilled += o.backfilled
	f.localSteps += o.localSteps
	f.fenced += o.fenced
	f.compensated += o.compensated
}

// grid is the resolution of virtual time. Events within one step share a timestamp.
const grid = 250 * time.Microsecond

// event is an action at a point in virtual time. Simultaneous events run in the order of their creation.
type event struct {
	at time.Duration
	n  uint64
	do func()
}

// events is a heap. It is implemented directly for speed, because a run pushes thousands of events.
type events []event

func (e event) before(o event) bool { return e.at < o.at || e.at == o.at && e.n < o.n }

func (h *events) push(e event) {
	*h = append(*h, e)
	list := *h
	i := len(list) - 1
	for i > 0 {
		up := (i - 1) / 4
		if !e.before(list[up]) {
			break
		}
		list[i] = list[up]
		i = up
	}
	list[i] = e
}

func (h *events) pop() event {
	list := *h
	first, last := list[0], list[len(list)-1]
	list[len(list)-1] = event{}
	list = list[:len(list)-1]
	*h = list
	for i := 0; len(list) > 0; {
		least := i
		e := last
		for c := 4*i + 1; c < min(4*i+5, len(list)); c++ {
			if list[c].before(e) {
				least, e = c, list[c]
			}
		}
		list[i] = e
		if least == i {
			break
		}
		i = least
	}
	return first
}

// after schedules do to run when d has passed.
func (w *world) after(d time.Duration, do func()) { w.at(w.now+d, do) }

func (w *world) at(t time.Duration, do func()) {
	w.ties++
	w.todo.push(event{at: (t + grid - 1) / grid * grid, n: w.ties, do: do})
}

// between returns a random duration in the inclusive range.
func (w *world) between(least, most time.Duration) time.Duration {
	return least + time.Duration(w.r.Int64N(int64(most-least)+1))
}

func (w *world) oneIn(n int) bool { return w.r.IntN(n) == 0 }

// step runs the next event.
func (w *world) step() {
	e := w.todo.pop()
	if e.at > w.now {
		time.Sleep(e.at - w.now)
		synctest.Wait() // let the schedulers' timers finish their work
		w.now = e.at
	}
	e.do()
}

// broken is the panic value that ends a run when a check fails.
type broken string

func (w *world) fail(format string, args ...any) {
	panic(broken(fmt.Sprintf("%v: ", w.now) + fmt.Sprintf(format, args...)))
}

// link carries messages from one node to another, in order.
type link struct {
	cut  int
	last time.Duration
}

// reaches reports whether messages go both ways.
func (w *world) reaches(a, b int) bool {
	return w.nodes[a].up && w.nodes[b].up && w.links[a][b].cut == 0 && w.links[b][a].cut == 0
}

// send delivers a message to another node, unless that node restarts first. If once is set, the message is never
// duplicated, because real nodes communicate over connections.
func (w *world) send(from, to int, once bool, do func()) {
	l, boot := &w.links[from][to], w.nodes[to].boot
	if l.cut > 0 || w.noisy > 0 && w.oneIn(30) {
		return
	}
	delay := w.between(100*time.Microsecond, time.Millisecond)
	if w.noisy > 0 && w.oneIn(10) {
		delay = w.between(0, 80*time.Millisecond)
	}
	l.last = max(l.last, w.now+delay)
	arrive := func() {
		if n := w.nodes[to]; n.up && n.boot == boot && l.cut == 0 {
			do()
		}
	}
	w.at(l.last, arrive)
	if !once && w.noisy > 0 && w.oneIn(30) {
		w.at(l.last+w.between(0, 20*time.Millisecond), arrive)
	}
}

// epoch is the time on all clocks when a run begins.
const epoch fsm.Millis = 1_800_000_000_000

func millis(d time.Duration) fsm.Millis { return fsm.Millis(d / time.Millisecond) }

// mistake is a rule of the model that is broken on purpose, to test that the checks detect it.
type mistake uint8

const (
	none         mistake = iota
	earlyAnswer          // a result is acknowledged before its entry is committed
	earlyNo              // a leader treats its pending entries as lost when its term ends
	lateYes              // an entry takes effect in a later term than it was proposed for
	oldSnapshot          // a snapshot is older than its index claims
	lonelyCommit         // an entry counts as committed when the leader alone has it
	looseVote            // a node votes for a log that is behind its own
	newRequestID         // a client repeats its request under another id
	// The following mistakes need a scenario that archives.
	uncheckedArchive  // a node reads its archive without comparing it with the manifest
	postdatedEvidence // evidence from the archive claims to be as new as the log
	unsyncedArchive   // a snapshot does not wait for the sync of the archive
	mistakes          // the number of mistakes
)

func (m mistake) String() string {
	return [...]string{"none", "early answer", "early no", "late yes", "old snapshot", "lonely commit", "loose vote", "new request id",
		"unchecked archive", "postdated evidence", "unsynced archive"}[m]
}
