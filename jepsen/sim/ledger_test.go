package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// ledger records and checks the responses to clients and workers, and the effects of each entry on the first node
// that applies it.
type ledger struct {
	w   *world
	top int // newest entry that any node has applied

	// digests is indexed by entry, starting at 1.
	digests []fsm.Digest

	// State derived from the log.
	running  int
	made     []fsm.ExecID
	ended    map[fsm.ExecID]fsm.Status
	tasks    map[fsm.TaskID]*taskRecord
	leasedOf map[fsm.ExecID][]fsm.TaskID
	inUse    map[string]int // leased tasks by type
	slots    map[fsm.Slot]fsm.Lease
	previous fsm.Millis // time of the previous entry

	// Responses to clients and workers.
	starts  []string // correlation ids of the requested starts
	told    map[string]fsm.ExecID
	done    map[fsm.TaskID]fsm.Lease
	reports []fsm.Leased
	stopped []fsm.ExecID
	handed  map[fsm.Lease]bool

	// The idempotency key of each step, and the reverse.
	keyOf, stepOf map[string]string
}

// taskRecord is the ledger's state for one task attempt.
type taskRecord struct {
	lease       fsm.Lease // the newest lease
	kind        string    // type whose limit it uses while it is leased
	notBefore   fsm.Millis
	pause       bool
	timedOut    bool
	response    fsm.Millis
	alive       fsm.Millis // time of the last heartbeat
	spared      fsm.Millis // sparedLease may not expire earlier, because its worker could not extend it
	sparedLease fsm.Lease
}

// limits holds the concurrency limits by task type.
var limits = map[string]int{"t1": 2, "t2": 3, "t3": 1}

// pauseFor is how long the WAIT of the definition "pause" lasts.
const pauseFor fsm.Millis = 2000

func newLedger(w *world) ledger {
	return ledger{
		w: w, digests: []fsm.Digest{{}}, ended: map[fsm.ExecID]fsm.Status{}, tasks: map[fsm.TaskID]*taskRecord{},
		leasedOf: map[fsm.ExecID][]fsm.TaskID{}, inUse: map[string]int{}, slots: map[fsm.Slot]fsm.Lease{},
		told: map[string]fsm.ExecID{}, done: map[fsm.TaskID]fsm.Lease{}, handed: map[fsm.Lease]bool{},
		keyOf: map[string]string{}, stepOf: map[string]string{},
	}
}

// applied is called for each entry that a node applies.
func (l *ledger) applied(n *node, e *fsm.Entry, b fsm.Batch) {
	i := int(b.Index)
	for len(l.digests) <= i {
		l.digests = append(l.digests, fsm.Digest{})
	}
	d := n.state.Digest()
	if i <= l.top {
		if l.digests[i] != d {
			l.w.fail("node %d has another State than the others at entry %d", n.at, i)
		}
		return
	}
	l.top, l.digests[i] = i, d
	l.w.counters.entries++
	l.w.counters.commands += len(e.Commands)
	if err := n.state.Verify(fsm.Touched); err != nil {
		l.w.fail("entry %d: %v", i, err)
	}
	if len(e.Commands) > 0 {
		if c, ok := e.Commands[0].Body.(*fsm.BeginTerm); ok && c.Gap > 1000 {
			l.spare(b.Time, min(c.Gap, b.Time-l.previous))
		}
	}
	l.previous = b.Time
	if l.w.sc.archives() {
		l.w.history.applied(n.state.View(), e, b)
	}
	for j := range b.Applied.Events {
		l.event(&b.Applied.Events[j], b.Time)
	}
	l.extended(e, b.Time) // after the timers, as in the state machine
	l.functionCommands(e, b)
	for j := range b.Applied.Grants {
		l.grant(&b.Applied.Grants[j], b)
	}
	for kind, most := range limits {
		if l.inUse[kind] > most {
			l.w.fail("entry %d: %d tasks of %s at once, at most %d are allowed", i, l.inUse[kind], kind, most)
		}
	}
}

// extended records worker heartbeats.
func (l *ledger) extended(e *fsm.Entry, now fsm.Millis) {
	for _, c := range e.Commands {
		x, ok := c.Body.(*fsm.ExtendLeases)
		if !ok {
			continue
		}
		for _, o := range x.Items {
			if t := l.tasks[o.Task]; t != nil && t.lease == o.Lease {
				t.alive = now
			}
		}
	}
}

// spare records a grace period for the leases whose deadline had not passed when an outage began.
func (l *ledger) spare(end, length fsm.Millis) {
	for _, t := range l.tasks {
		if t.lease != t.sparedLease {
			t.spared, t.sparedLease = 0, t.lease
		}
		if t.alive+t.response > end-length {
			t.spared = max(t.spared, end+length)
		}
	}
}

func (l *ledger) event(e *fsm.Event, now fsm.Millis) {
	id := fsm.TaskID{Exec: e.Exec, Serial: e.Serial}
	switch e.Kind {
	case fsm.ExecutionStarted:
		l.running++
		l.made = append(l.made, e.Exec)
	case fsm.ExecutionRestarted:
		l.running++
		delete(l.ended, e.Exec)
	case fsm.ExecutionCompleted, fsm.ExecutionFailed, fsm.ExecutionTimedOut, fsm.ExecutionTerminated:
		if was, ok := l.ended[e.Exec]; ok {
			l.w.fail("execution %v ended as %v, and before as %v", e.Exec, e.Status, was)
		}
		l.ended[e.Exec] = e.Status
		l.running--
		for _, t := range l.leasedOf[e.Exec] {
			l.free(t)
		}
	case fsm.TaskScheduled:
		l.tasks[id] = &taskRecord{notBefore: now + e.Delay, pause: e.Ref == "pause"}
		if e.Ref == "pause" {
			l.tasks[id].notBefore = now + pauseFor
		}
	case fsm.TaskLeased:
		l.leased(e, now)
	case fsm.TaskTimedOut:
		l.w.counters.expired++
		l.tasks[id].timedOut = true
		if t := l.tasks[id]; t != nil && t.response > 0 && now < t.alive+t.response {
			l.w.fail("the lease of task %v ran out after %d ms, not %d", id, now-t.alive, t.response)
		}
		if t := l.tasks[id]; t.lease == t.sparedLease && now < t.spared {
			l.w.fail("the lease of task %v ran out %d ms early: nobody led for a while", id, t.spared-now)
		}
		l.free(id)
	case fsm.TaskCompleted:
		if t := l.tasks[id]; t != nil && t.pause {
			if now < t.notBefore {
				l.w.fail("the wait %v ended %d ms early", id, t.notBefore-now)
			}
		}
		l.free(id)
	case fsm.TaskReturned, fsm.TaskProgressed, fsm.TaskFailed, fsm.TaskCanceled, fsm.TaskCompletedWithErrors:
		l.free(id)
	}
}

// free records that a task is no longer leased.
func (l *ledger) free(id fsm.TaskID) {
	if t := l.tasks[id]; t != nil && t.kind != "" {
		l.inUse[t.kind]--
		t.kind = ""
	}
}

func (l *ledger) grant(g *fsm.Leased, b fsm.Batch) {
	t := l.tasks[g.Task]
	if t == nil {
		l.w.fail("entry %d: task %v is leased and was never made", b.Index, g.Task)
	}
	if old, ok := l.slots[g.Slot]; ok {
		l.w.fail("entry %d: slot %v is leased as %v, before as %v", b.Index, g.Slot, g.Lease, old)
	}
	if g.Lease <= t.lease {
		l.w.fail("entry %d: task %v is leased as %v after %v", b.Index, g.Task, g.Lease, t.lease)
	}
	if b.Time < t.notBefore {
		l.w.fail("entry %d: task %v is leased %d ms early", b.Index, g.Task, t.notBefore-b.Time)
	}
	if _, ended := l.ended[g.Task.Exec]; ended {
		l.w.fail("entry %d: task %v is leased after the end of its execution", b.Index, g.Task)
	}
	l.slots[g.Slot] = g.Lease
	l.keyed(g.Task.Exec, g.Ref, g.Key.String())
	t.lease, t.kind, t.response, t.alive = g.Lease, g.Type, g.ResponseMillis, b.Time
	l.inUse[g.Type]++
	l.leasedOf[g.Task.Exec] = append(l.leasedOf[g.Task.Exec], g.Task)
}

// delivered is called for each lease that a node delivers to a worker.
func (l *ledger) delivered(n *node, g fsm.Leased, k *worker) {
	if g.Slot.Node != n.id || g.Slot.Boot != n.boot || g.Worker != k.name {
		l.w.fail("worker %s of start %d of node %d is given lease %v of slot %v and worker %s", k.name, n.boot, n.at, g.Lease, g.Slot, g.Worker)
	}
	if l.handed[g.Lease] {
		l.w.fail("lease %v of task %v is handed over twice", g.Lease, g.Task)
	}
	l.handed[g.Lease] = true
	if !slices.Contains(k.queues, g.Queue) {
		l.w.fail("worker %s of %v is given a task of %s", k.name, k.queues, g.Queue)
	}
}

// completed is called for each accepted task result.
func (l *ledger) completed(g fsm.Leased) {
	if by, ok := l.done[g.Task]; ok && by != g.Lease {
		l.w.fail("task %v is done by lease %v, and was by %v", g.Task, g.Lease, by)
	}
	l.done[g.Task] = g.Lease
	l.reports = append(l.reports, g)
}

func (l *ledger) asked(mark string) { l.starts = append(l.starts, mark) }

// started is called for each acknowledged start.
func (l *ledger) started(mark string, id fsm.ExecID) {
	if was, ok := l.told[mark]; ok && was != id {
		l.w.fail("%s is execution %v, and was %v", mark, id, was)
	}
	l.told[mark] = id
}

func (l *ledger) terminated(id fsm.ExecID) { l.stopped = append(l.stopped, id) }

// settled checks the responses to clients and workers against the final state.
func (l *ledger) settled(v fsm.View) {
	by := map[string]fsm.ExecID{}
	for _, id := range l.made {
		x, ok := v.Execution(id)
		if !ok {
			l.w.fail("execution %v is gone", id)
		}
		if x.Correlation == "" || !x.Parent.IsZero() {
			continue
		}
		if other, twice := by[x.Correlation]; twice {
			l.w.fail("%s was started twice: %v and %v", x.Correlation, other, id)
		}
		by[x.Correlation] = id
		l.output(&x)
		if x.Definition == saga {
			l.sagaSettled(v, &x)
		}
	}
	for _, mark := range l.starts {
		if id, ok := l.told[mark]; ok && by[mark] != id {
			l.w.fail("the start of %s was acknowledged as %v, and there is %v", mark, id, by[mark])
		}
	}
	for _, g := range l.reports {
		t, ok := v.Task(g.Task)
		if !ok || t.Status != fsm.TaskStatusCompleted || t.DoneLease != g.Lease || string(t.Output) != fmt.Sprintf(`{"by":%d}`, g.Lease) {
			l.w.fail("task %v was acknowledged as done by lease %v, and is %v by %v with %s", g.Task, g.Lease, t.Status, t.DoneLease, t.Output)
		}
	}
	for _, id := range l.stopped {
		if x, _ := v.Execution(id); x.Status != fsm.Terminated {
			l.w.fail("execution %v was acknowledged as terminated, and is %v", id, x.Status)
		}
	}
}

// told is the number of messages that a client sends to an execution.
const told = 3

// output checks that messages were received once and in the order in which they were sent.
func (l *ledger) output(x *fsm.ExecutionInfo) {
	if x.Status != fsm.Completed || x.Definition != "signals" && x.Definition != "inbox" {
		return
	}
	if got, want := strings.ReplaceAll(string(x.Output), " ", ""), `{"got":[1,2,3]}`; got != want {
		l.w.fail("execution %v of %s took %s, want %s", x.ID, x.Definition, got, want)
	}
}

// left describes why each unfinished execution is waiting.
func (l *ledger) left(v fsm.View) string {
	var b strings.Builder
	for _, id := range l.made {
		if _, over := l.ended[id]; over {
			continue
		}
		x, _ := v.Execution(id)
		fmt.Fprintf(&b, "\n%v %s %v", id, x.Definition, x.Status)
		for t := range v.Tasks(id, 0) {
			if t.Status.Terminal() {
				continue
			}
			fmt.Fprintf(&b, "\n  %s %v lease %v due %v", t.Ref, t.Status, t.Lease, time.Duration(t.Due-v.Time())*time.Millisecond)
			for _, why := range v.Explain(t.ID) {
				fmt.Fprintf(&b, ": %s", why.Text)
			}
		}
		if b.Len() > 2000 {
			break
		}
	}
	return b.String()
}
