package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// largeRun plays the worker of a function that has more calls than an analysis ordinarily reads.
type largeRun struct {
	protocol2Run
	protocol uint32
}

func newLargeRun(t *testing.T, protocol uint32) largeRun {
	f := newProtocol2Run(t)
	f.b = nil // The checks after each entry would read every call.
	return largeRun{f, protocol}
}

func (f largeRun) submit(c AdvanceFunction) []CallReceipt {
	f.t.Helper()
	e, _ := f.a.find(f.id)
	c.Protocol, c.Known = f.protocol, e.function.entries
	return f.advance(c).Receipts
}

func (f largeRun) begin(c Call) CallReceipt { return f.submit(AdvanceFunction{Calls: []Call{c}})[0] }

// pad records enough values to move all earlier calls beyond the ordinary scan.
func (f largeRun) pad() { f.recordValues(maxRetryScan) }

func (f largeRun) recordValues(n int) {
	e, _ := f.a.find(f.id)
	first := e.nextSerial
	for batch := range n / MaxAdvanceCalls {
		calls := make([]Call, MaxAdvanceCalls)
		for i := range calls {
			calls[i] = callNamed(def.CallValue, fmt.Sprintf("value__%d.%d.%d", first, batch, i))
		}
		f.submit(AdvanceFunction{Calls: calls})
	}
}

func (f largeRun) rerunFrom(ref string) *RerunExecution {
	return scriptedSaga{functionRun: f.functionRun}.rerunFrom(ref)
}

// tryOnCopy runs a command on a copy of State with another version, in an entry that has already read some extra rows.
func (f largeRun) tryOnCopy(b Body, v Version, extraRows int) (Result, *State) {
	s := f.a.snapshot().forkState()
	f.watch(s)
	s.version = v
	s.begin(f.index+1, &Entry{})
	s.scratch.extraRows = extraRows
	return s.step(&Command{Body: b}), s
}

// wantNewlyRefused checks that version 17 accepts a command, and that the newest version refuses it.
func (f largeRun) wantNewlyRefused(b Body, text string) {
	f.t.Helper()
	if r, _ := f.tryOnCopy(b, Version17, 0); r.Rejection != nil {
		f.t.Errorf("version 17: got %v, want no rejection", r.Rejection)
	}
	r, _ := f.tryOnCopy(b, Newest, maxExtraRows)
	wantRejected(f.t, r, Busy, "send the same operation again")
	wantRejected(f.t, f.do(b), Conflict, text)
}

func TestRetryFindsARefundBeyondTheScanLimit(t *testing.T) {
	parent := newLargeRun(t, 2)
	child := largeRun{parent.callPayingChild(), 2}
	child.failStep(child.begin(localStep("ship")), true)
	child.finish(child.begin(localStep("refund")), `{}`)
	child.pad()
	child.submit(AdvanceFunction{Then: ThenFail, Cause: "ship"})
	parent.submit(AdvanceFunction{Then: ThenFail, Cause: "f"})
	for _, id := range []ExecID{child.id, parent.id} {
		if r, _ := parent.tryOnCopy(&RetryExecution{Exec: id}, Version17, 0); r.Rejection != nil {
			t.Errorf("version 17: got %v, want no rejection", r.Rejection)
		}
		r, _ := parent.tryOnCopy(&RetryExecution{Exec: id}, Newest, maxExtraRows)
		wantRejected(t, r, Conflict, `does not undo "refund"`)
	}
}

func TestRepairsFindACompensationBeyondTheScanLimit(t *testing.T) {
	f, refund := newLargeRun(t, 1), localStep("refund")
	refund.Compensation = true
	f.finish(f.begin(localStep("pay")), `{}`)
	f.begin(callNamed(def.CallChild, "f"))
	child := f.leaseChild()
	child.failAtStep()
	f.finish(f.begin(refund), `{}`)
	f.pad()
	f.submit(AdvanceFunction{Then: ThenFail})
	f.wantNewlyRefused(&RetryExecution{Exec: f.id}, `it called the compensation "refund"`)
	f.wantNewlyRefused(f.rerunFrom("f"), "have undone its steps")
	f.wantNewlyRefused(&RetryExecution{Exec: child.id}, "have undone its steps")
}

func TestRetryFindsAProtocol2WorkersOwnCompensation(t *testing.T) {
	f, refund := newLargeRun(t, 2), localStep("refund")
	refund.Compensation = true
	f.finish(f.begin(refund), `{}`)
	f.pad()
	f.submit(AdvanceFunction{Then: ThenFail})
	f.wantNewlyRefused(&RetryExecution{Exec: f.id}, `it called the compensation "refund"`)
}

func TestChildResumesInALaterEntryAtTheScanLimit(t *testing.T) {
	parent := newLargeRun(t, 2)
	parent.begin(callNamed(def.CallChild, "f"))
	child := largeRun{parent.leaseChild(), 1}
	child.finish(child.begin(localStep("pay")), `{}`)
	child.pad()
	child.submit(AdvanceFunction{Then: ThenFail})
	parent.submit(AdvanceFunction{Then: ThenFail, Cause: "f"})
	_, s := parent.tryOnCopy(&RetryExecution{Exec: parent.id}, Newest, 0)
	s.scratch.steps = MaxSteps
	s.runSoon()
	for _, extraRows := range []int{maxExtraRows, 0} {
		s.scratch.extraRows, s.scratch.work = extraRows, MaxWork
		s.runAgenda()
		if e, _ := s.find(child.id); (e.status == Running) != (extraRows == 0) {
			t.Fatalf("got the status %s after %d extra rows, want the child to resume only below the limit", e.status, extraRows)
		}
	}
}

func TestLargeFunctionStaysRepairable(t *testing.T) {
	// Protocol 2 records enough facts, so its repairs need no extra rows.
	for protocol, extraRows := range map[uint32]int{1: 0, 2: maxExtraRows} {
		f := newLargeRun(t, protocol)
		f.finish(f.begin(localStep("pay")), `{}`)
		f.pad()
		f.begin(callNamed(def.CallChild, "f"))
		child := f.leaseChild()
		child.failAtStep()
		f.submit(AdvanceFunction{Then: ThenFail, Cause: "f"})
		for _, b := range []Body{&RetryExecution{Exec: f.id}, &RetryExecution{Exec: child.id}, f.rerunFrom("pay"), f.rerunFrom("f")} {
			if r, _ := f.tryOnCopy(b, Newest, extraRows); r.Rejection != nil {
				t.Errorf("protocol %d: got %v for %+v, want no rejection", protocol, r.Rejection, b)
			}
		}
	}
}

func TestRerunFindsAModelResponseBeyondTheScanLimit(t *testing.T) {
	f, model := newLargeRun(t, 2), localStep("shop.model")
	model.Inline = true
	f.finish(f.begin(localStep("load")), `{}`)
	f.pad()
	f.signal("question", `{}`)
	f.begin(signalWait("question"))
	f.finish(f.begin(model), `{}`)
	f.signal("approval", `{}`)
	f.begin(signalWait("approval"))
	f.submit(AdvanceFunction{Then: ThenReturn})

	rerun := f.rerunFrom("load")
	_, old := f.tryOnCopy(rerun, Version17, 0)
	if e, _ := old.find(f.id); e.revival.call.response != 0 {
		t.Errorf("version 17: got the response %d, want none", e.revival.call.response)
	}
	if warning, err := RerunWarning(f.a.View(), nil, rerun); err != nil || !strings.Contains(warning, "discards all signals") {
		t.Errorf("got the warning %q and the error %v", warning, err)
	}
	f.must(rerun)
	f.tick(0)
	f.resume()
	f.record(signalWait("question"), signalWait("approval"))
	f.wantCalls("question completed 5", "approval open")
}

func TestTerminationListsARunningStepBeyondTheScanLimit(t *testing.T) {
	f := newLargeRun(t, 2)
	f.record(signalWait("stop"), Call{Kind: def.CallSleep, Ref: "deadline", Name: "sleep", Millis: 60_000}, callNamed(def.CallValue, "now"), localStep("pay"))
	f.pad()
	_, old := f.tryOnCopy(&TerminateExecution{Exec: f.id}, Version17, 0)
	if x, _ := viewOf(old).Execution(f.id); strings.Contains(string(x.Output), unconfirmedStepsKey) {
		t.Errorf("version 17: got the output %s, want no list", x.Output)
	}
	_, busy := f.tryOnCopy(&TerminateExecution{Exec: f.id}, Newest, maxExtraRows)
	if x, _ := viewOf(busy).Execution(f.id); !strings.Contains(string(x.Output), unconfirmedStepsKey) {
		t.Errorf("at the entry's limit: got the output %s, want a list", x.Output)
	}
	f.must(&TerminateExecution{Exec: f.id})
	if f.wantUnconfirmed("pay"); f.a.scratch.extraRows != 1 {
		t.Errorf("got %d extra rows, want 1, because open waits need none", f.a.scratch.extraRows)
	}
}

func TestChildThatEndedDuringItsRetryIsNotReplaced(t *testing.T) {
	parent := newLargeRun(t, 2)
	parent.define(shipDefinition)
	parent.must(&PutDefinition{Source: expr.SetKey(def.FunctionDefinition("f", 1), "failureWorkflow", []byte(`"ship"`)), Overwrite: true})
	child := largeRun{parent.callPayingChild(), 2}
	child.recordValues(MaxSteps) // One command cannot revive this many.
	child.failAtStep(parent.protocol2Run)
	child.apply(&Entry{Commands: []*Command{{Body: &RetryExecution{Exec: child.id}}, {Body: &TerminateExecution{Exec: child.id}}}})
	if e, _ := child.a.find(child.id); !e.status.Terminal() || e.sweep != sweepReviving {
		t.Fatalf("the child is %s with the sweep %d, want it to have ended during its revival", e.status, e.sweep)
	}
	if r, _ := parent.tryOnCopy(&RetryExecution{Exec: parent.id}, Version17, 0); r.Rejection != nil {
		t.Errorf("version 17: got %v, want no rejection", r.Rejection)
	}
	wantRejected(t, parent.do(&RetryExecution{Exec: parent.id}), Conflict, "may have undone only some of its effects")
}
