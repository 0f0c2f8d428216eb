package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/jepsen/seed"
)

func TestFunctionsHoldForEverySeed(t *testing.T) {
	first, runs := seed.Of(t), seed.Runs(t, 300)
	total := many(t, withFunctions, first, func(i uint64) bool { return i < runs })
	t.Logf("%d seeds: %+v", runs, total)
	if runs >= 200 && slices.Contains([]int{total.localSteps, total.fenced, total.compensated, total.expired, total.restored}, 0) {
		t.Error("the seeds did not reach every path of functions")
	}
}

// saga is the function of these scenarios, and sagaQueue is the queue of its task.
const (
	saga                = "saga"
	sagaQueue fsm.Queue = "saga.v1"
)

var functionDocuments = append(slices.Clone(documents),
	&fsm.Command{Body: &fsm.PutTaskType{Source: []byte(`{"name":"saga.v1","retryDelaySeconds":0,` + retries + `}`)}},
	&fsm.Command{Body: &fsm.RegisterFunction{Name: saga, Version: 1}},
)

// withFunctions returns the ordinary scenario of a seed with most workflows replaced by functions. Both kinds share
// the task types and their limits. Stream workers request short leases.
func withFunctions(seed uint64) scenario {
	sc, r := random(seed), rand.New(rand.NewPCG(seed, 4))
	for i := range sc.ops {
		if i == 0 || r.IntN(4) > 0 {
			what := []string{"start", "start", "cancel", "cancel", "pause", "domain"}[r.IntN(6)]
			sc.ops[i] = operation{at: sc.ops[i].at, what: what, name: saga, n: r.IntN(300)}
		}
	}
	sc.streams = r.IntN(3) > 0
	return sc
}

func (sc scenario) hasFunctions() bool {
	return slices.ContainsFunc(sc.ops, func(o operation) bool { return o.name == saga })
}

// followFunction cancels a function, or sends it the signals that it needs. Signals often arrive before their waits.
func (w *world) followFunction(id fsm.ExecID, o operation) {
	if o.what != "cancel" {
		w.tell(1, func(n int) fsm.Body { return &fsm.Signal{Exec: id, Ref: "go", Output: fmt.Appendf(nil, `{"n":%d}`, n)} })
		return
	}
	w.after(time.Duration(o.n)*time.Millisecond, func() {
		w.request(w.command(&fsm.CancelExecution{Exec: id}), func(r fsm.Result) bool {
			if r.Rejection != nil {
				w.fail("the cancellation of %v is rejected: %v", id, r.Rejection)
			}
			w.ledger.terminated(id)
			return true
		})
	})
}

var (
	sagaCalls = []fsm.Call{
		{Ref: "reserve", Kind: def.CallStep, Name: "t0", Local: true},
		{Ref: "charge", Kind: def.CallStep, Name: "t1", Local: true},
		{Ref: "go1", Kind: def.CallSignal, Name: "go"},
		{Ref: "nap", Kind: def.CallSleep, Name: "nap", Millis: 20},
		{Ref: "go2", Kind: def.CallSignal, Name: "go"},
		{Ref: "ship", Kind: def.CallStep, Name: "t3", Local: true},
		{Ref: "go3", Kind: def.CallSignal, Name: "go"},
	}
	sagaRefund = fsm.Call{Ref: "refund", Kind: def.CallStep, Name: "t2", Local: true, Compensation: true}
)

// journal holds the calls of a function by reference name.
type journal map[string]fsm.RecordedCall

func readJournal(w *world, v fsm.View, id fsm.ExecID) (_ journal, entries uint32) {
	page, rej := v.Calls(fsm.CallQuery{Exec: id})
	if rej != nil {
		w.fail("the calls of %v cannot be read: %v", id, rej)
	}
	j := journal{}
	for _, c := range page.Calls {
		j[c.Ref] = c
	}
	return j, page.Entries
}

// next is the code of the function. It returns the report that follows from the recorded calls.
func (j journal) next() *fsm.AdvanceFunction {
	for _, c := range sagaCalls {
		switch j[c.Ref].Outcome {
		case fsm.CallCompleted:
		case fsm.CallOpen:
			return j.await(c)
		default:
			if j["charge"].Outcome == fsm.CallCompleted && j["refund"].Outcome != fsm.CallCompleted {
				return j.await(sagaRefund)
			}
			return &fsm.AdvanceFunction{Then: fsm.ThenCanceled}
		}
	}
	return &fsm.AdvanceFunction{Then: fsm.ThenReturn, Payload: fmt.Appendf(nil, `{"got":[%s,%s,%s]}`, j["go1"].Output, j["go2"].Output, j["go3"].Output)}
}

// await makes a call unless it is recorded, and suspends the function unless it expects to run the call itself.
func (j journal) await(c fsm.Call) *fsm.AdvanceFunction {
	switch _, recorded := j[c.Ref]; {
	case recorded:
		return &fsm.AdvanceFunction{Then: fsm.ThenSuspend}
	case c.Local:
		return &fsm.AdvanceFunction{Calls: []fsm.Call{c}}
	}
	return &fsm.AdvanceFunction{Calls: []fsm.Call{c}, Then: fsm.ThenSuspend}
}

// loadedFunction is a function in a worker's memory. It sends no heartbeats, so faults make it lose its lease
// while it continues to run.
type loadedFunction struct {
	k       *worker
	lease   fsm.Leased
	index   uint64 // of the last response; a read must include it
	journal journal
	known   uint32
	unload  func()
}

// later continues the function after a delay, once its worker is neither frozen nor dead.
func (f *loadedFunction) later(most time.Duration, do func()) {
	w := f.k.w
	w.after(max(w.between(0, most), f.k.frozen-w.now), func() {
		if !f.k.dead {
			do()
		}
	})
}

// replay reads the recorded calls from any node that is recent enough, and continues from them.
func (f *loadedFunction) replay() {
	w := f.k.w
	n := w.nodes[w.r.IntN(len(w.nodes))]
	if !n.up || uint64(n.applied) < f.index {
		f.later(40*time.Millisecond, f.replay)
		return
	}
	f.journal, f.known = readJournal(w, n.state.View(), f.lease.Task.Exec)
	f.later(2*time.Millisecond, func() { f.advance(nil) })
}

func (f *loadedFunction) advance(done *fsm.StepResult) {
	w, c := f.k.w, f.journal.next()
	c.Task, c.Lease, c.Known, c.Done, c.StepLease = f.lease.Task, f.lease.Lease, f.known, done, f.k.leaseRequest()
	w.request(&fsm.Command{Body: c}, func(r fsm.Result) bool {
		f.index = max(f.index, r.Index)
		switch {
		case r.Rejection != nil && done != nil && r.Rejection.Code == fsm.Conflict: // the step has lost its lease
			f.replay()
		case r.Rejection != nil && r.Rejection.Code != fsm.StaleLease:
			w.fail("a function's report is rejected: %v", r.Rejection)
		case r.Rejection != nil:
			w.counters.fenced++
			if f.unload(); done != nil {
				f.reportStep(&fsm.CompleteTask{Task: done.Task, Lease: done.Lease, Output: done.Output}, func() {})
			}
		case r.Advance.Released:
			f.unload()
		case len(c.Calls) > 0 && r.Advance.Receipts[0].Lease != 0:
			f.known = r.Advance.Entries
			f.later(20*time.Millisecond, func() { f.runStep(c.Calls[0].Ref, r.Advance.Receipts[0]) })
		default:
			f.replay()
		}
		return true
	})
}

// runStep runs a local step, and usually reports its result together with the next call.
func (f *loadedFunction) runStep(ref string, r fsm.CallReceipt) {
	w := f.k.w
	w.counters.localSteps++
	done := &fsm.StepResult{Task: fsm.TaskID{Exec: f.lease.Task.Exec, Serial: r.ID}, Lease: r.Lease, Output: fmt.Appendf(nil, `{"by":%d}`, r.Lease)}
	switch w.r.IntN(8) {
	case 0:
		f.reportStep(&fsm.FailTask{Task: done.Task, Lease: done.Lease, Reason: "no"}, f.replay)
	case 1:
		f.reportStep(&fsm.CompleteTask{Task: done.Task, Lease: done.Lease, Output: done.Output}, f.replay)
	default:
		f.journal[ref] = fsm.RecordedCall{Outcome: fsm.CallCompleted}
		f.advance(done)
	}
}

func (f *loadedFunction) reportStep(body fsm.Body, then func()) {
	f.k.w.request(&fsm.Command{Body: body}, func(r fsm.Result) bool {
		f.index = max(f.index, r.Index)
		then()
		return true
	})
}

// functionCommands checks the fence of each accepted report, and records the local leases that it has granted.
func (l *ledger) functionCommands(e *fsm.Entry, b fsm.Batch) {
	for i, c := range e.Commands {
		a, ok := c.Body.(*fsm.AdvanceFunction)
		if res := b.Applied.Results[i]; ok && res.Rejection == nil && !res.Repeated {
			if t := l.tasks[a.Task]; t.lease != a.Lease || t.timedOut {
				l.w.fail("entry %d: function %v advances under lease %v, which it has lost", b.Index, a.Task, a.Lease)
			}
			if a.Done != nil {
				l.completed(fsm.Leased{Task: a.Done.Task, Lease: a.Done.Lease})
			}
			for j, r := range res.Advance.Receipts {
				if r.Lease != 0 {
					l.tasks[fsm.TaskID{Exec: a.Task.Exec, Serial: r.ID}].response = r.ResponseMillis
					l.keyed(a.Task.Exec, a.Calls[j].Ref, r.Key)
				}
			}
		}
	}
}

// leased counts a lease against its type's limit as soon as it is granted. Only events show local leases in order.
func (l *ledger) leased(e *fsm.Event, now fsm.Millis) {
	if _, local := l.slots[e.Slot]; local {
		id := fsm.TaskID{Exec: e.Exec, Serial: e.Serial}
		t := l.tasks[id]
		t.lease, t.kind, t.alive = e.Lease, string(e.Queue[len(e.Queue)-len("t0"):]), now
		l.inUse[t.kind]++
		l.leasedOf[e.Exec] = append(l.leasedOf[e.Exec], id)
	}
}

// keyed checks that all attempts of a step have one idempotency key, which no other step has.
func (l *ledger) keyed(exec fsm.ExecID, ref, key string) {
	step := fmt.Sprint(exec, " ", ref)
	if l.keyOf[step] != "" && l.keyOf[step] != key || l.stepOf[key] != "" && l.stepOf[key] != step {
		l.w.fail("step %s has the key %q; it had %q, and the key belonged to %q", step, key, l.keyOf[step], l.stepOf[key])
	}
	l.keyOf[step], l.stepOf[key] = key, step
}

// sagaSettled checks that a function has received each signal once and in order, or has refunded its charge.
func (l *ledger) sagaSettled(v fsm.View, x *fsm.ExecutionInfo) {
	j, _ := readJournal(l.w, v, x.ID)
	charged, refunded := j["charge"].Outcome == fsm.CallCompleted, j["refund"].Outcome == fsm.CallCompleted
	switch {
	case x.Status == fsm.Terminated && charged == refunded:
		if refunded {
			l.w.counters.compensated++
		}
	case x.Status != fsm.Completed || refunded || string(x.Output) != `{"got":[{"n":1},{"n":2},{"n":3}]}`:
		l.w.fail("function %v is %v with %s; charged: %t, refunded: %t", x.ID, x.Status, x.Output, charged, refunded)
	}
}
