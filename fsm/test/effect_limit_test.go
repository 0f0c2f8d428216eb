package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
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

func (f largeRun) submit(c command.AdvanceFunction) []command.CallReceipt {
	f.t.Helper()
	e, _ := f.a.Find(f.id)
	c.Protocol, c.Known = f.protocol, e.Function.Entries
	return f.advance(c).Receipts
}

func (f largeRun) begin(c command.Call) command.CallReceipt {
	return f.submit(command.AdvanceFunction{Calls: []command.Call{c}})[0]
}

// pad records enough values to move all earlier calls beyond the ordinary scan.
func (f largeRun) pad() { f.recordValues(state.MaxRetryScan) }

func (f largeRun) recordValues(n int) {
	e, _ := f.a.Find(f.id)
	first := e.NextSerial
	for batch := range n / command.MaxAdvanceCalls {
		calls := make([]command.Call, command.MaxAdvanceCalls)
		for i := range calls {
			calls[i] = callNamed(def.CallValue, fmt.Sprintf("value__%d.%d.%d", first, batch, i))
		}
		f.submit(command.AdvanceFunction{Calls: calls})
	}
}

func (f largeRun) rerunFrom(ref string) *command.RerunExecution {
	return scriptedSaga{functionRun: f.functionRun}.rerunFrom(ref)
}

// tryOnCopy runs a command on a copy of State with another version, in an entry that has already read some extra rows.
func (f largeRun) tryOnCopy(b command.Body, v command.Version, extraRows int) (command.Result, *state.State) {
	s := f.a.Snapshot().ForkState()
	f.watch(s)
	s.Version = v
	apply.Begin(s, f.index+1, &command.Entry{})
	s.Scratch.ExtraRows = extraRows
	return apply.RunCommand(s, &command.Command{Body: b}), s
}

// wantNewlyRefused checks that version 17 accepts a command, and that the newest version refuses it.
func (f largeRun) wantNewlyRefused(b command.Body, text string) {
	f.t.Helper()
	if r, _ := f.tryOnCopy(b, command.Version17, 0); r.Rejection != nil {
		f.t.Errorf("version 17: got %v, want no rejection", r.Rejection)
	}
	r, _ := f.tryOnCopy(b, command.Newest, state.MaxExtraRows)
	wantRejected(f.t, r, command.Busy, "send the same operation again")
	wantRejected(f.t, f.do(b), command.Conflict, text)
}

func TestRetryFindsARefundBeyondTheScanLimit(t *testing.T) {
	parent := newLargeRun(t, 2)
	child := largeRun{parent.callPayingChild(), 2}
	child.failStep(child.begin(localStep("ship")), true)
	child.finish(child.begin(localStep("refund")), `{}`)
	child.pad()
	child.submit(command.AdvanceFunction{Then: command.ThenFail, Cause: "ship"})
	parent.submit(command.AdvanceFunction{Then: command.ThenFail, Cause: "f"})
	for _, id := range []types.ExecID{child.id, parent.id} {
		if r, _ := parent.tryOnCopy(&command.RetryExecution{Exec: id}, command.Version17, 0); r.Rejection != nil {
			t.Errorf("version 17: got %v, want no rejection", r.Rejection)
		}
		r, _ := parent.tryOnCopy(&command.RetryExecution{Exec: id}, command.Newest, state.MaxExtraRows)
		wantRejected(t, r, command.Conflict, `does not undo "refund"`)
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
	f.submit(command.AdvanceFunction{Then: command.ThenFail})
	f.wantNewlyRefused(&command.RetryExecution{Exec: f.id}, `it called the compensation "refund"`)
	f.wantNewlyRefused(f.rerunFrom("f"), "have undone its steps")
	f.wantNewlyRefused(&command.RetryExecution{Exec: child.id}, "have undone its steps")
}

func TestRetryFindsAProtocol2WorkersOwnCompensation(t *testing.T) {
	f, refund := newLargeRun(t, 2), localStep("refund")
	refund.Compensation = true
	f.finish(f.begin(refund), `{}`)
	f.pad()
	f.submit(command.AdvanceFunction{Then: command.ThenFail})
	f.wantNewlyRefused(&command.RetryExecution{Exec: f.id}, `it called the compensation "refund"`)
}

func TestChildResumesInALaterEntryAtTheScanLimit(t *testing.T) {
	parent := newLargeRun(t, 2)
	parent.begin(callNamed(def.CallChild, "f"))
	child := largeRun{parent.leaseChild(), 1}
	child.finish(child.begin(localStep("pay")), `{}`)
	child.pad()
	child.submit(command.AdvanceFunction{Then: command.ThenFail})
	parent.submit(command.AdvanceFunction{Then: command.ThenFail, Cause: "f"})
	_, s := parent.tryOnCopy(&command.RetryExecution{Exec: parent.id}, command.Newest, 0)
	s.Scratch.Steps = state.MaxSteps
	flow.RunSoon(s)
	for _, extraRows := range []int{state.MaxExtraRows, 0} {
		s.Scratch.ExtraRows, s.Scratch.Work = extraRows, command.MaxWork
		apply.RunAgenda(s)
		if e, _ := s.Find(child.id); (e.Status == types.Running) != (extraRows == 0) {
			t.Fatalf("got the status %s after %d extra rows, want the child to resume only below the limit", e.Status, extraRows)
		}
	}
}

func TestLargeFunctionStaysRepairable(t *testing.T) {
	// Protocol 2 records enough facts, so its repairs need no extra rows.
	for protocol, extraRows := range map[uint32]int{1: 0, 2: state.MaxExtraRows} {
		f := newLargeRun(t, protocol)
		f.finish(f.begin(localStep("pay")), `{}`)
		f.pad()
		f.begin(callNamed(def.CallChild, "f"))
		child := f.leaseChild()
		child.failAtStep()
		f.submit(command.AdvanceFunction{Then: command.ThenFail, Cause: "f"})
		for _, b := range []command.Body{&command.RetryExecution{Exec: f.id}, &command.RetryExecution{Exec: child.id}, f.rerunFrom("pay"), f.rerunFrom("f")} {
			if r, _ := f.tryOnCopy(b, command.Newest, extraRows); r.Rejection != nil {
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
	f.submit(command.AdvanceFunction{Then: command.ThenReturn})

	rerun := f.rerunFrom("load")
	_, old := f.tryOnCopy(rerun, command.Version17, 0)
	if e, _ := old.Find(f.id); e.Revival.Call.Response != 0 {
		t.Errorf("version 17: got the response %d, want none", e.Revival.Call.Response)
	}
	if warning, err := view.RerunWarning(view.Snapshot(f.a), nil, rerun); err != nil || !strings.Contains(warning, "discards all signals") {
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
	f.record(signalWait("stop"), command.Call{Kind: def.CallSleep, Ref: "deadline", Name: "sleep", Millis: 60_000}, callNamed(def.CallValue, "now"), localStep("pay"))
	f.pad()
	_, old := f.tryOnCopy(&command.TerminateExecution{Exec: f.id}, command.Version17, 0)
	if x, _ := view.Of(old).Execution(f.id); strings.Contains(string(x.Output), function.UnconfirmedStepsKey) {
		t.Errorf("version 17: got the output %s, want no list", x.Output)
	}
	_, busy := f.tryOnCopy(&command.TerminateExecution{Exec: f.id}, command.Newest, state.MaxExtraRows)
	if x, _ := view.Of(busy).Execution(f.id); !strings.Contains(string(x.Output), function.UnconfirmedStepsKey) {
		t.Errorf("at the entry's limit: got the output %s, want a list", x.Output)
	}
	f.must(&command.TerminateExecution{Exec: f.id})
	if f.wantUnconfirmed("pay"); f.a.Scratch.ExtraRows != 1 {
		t.Errorf("got %d extra rows, want 1, because open waits need none", f.a.Scratch.ExtraRows)
	}
}

func TestChildThatEndedDuringItsRetryIsNotReplaced(t *testing.T) {
	parent := newLargeRun(t, 2)
	parent.define(shipDefinition)
	parent.must(&command.PutDefinition{Source: expr.SetKey(def.FunctionDefinition("f", 1), "failureWorkflow", []byte(`"ship"`)), Overwrite: true})
	child := largeRun{parent.callPayingChild(), 2}
	child.recordValues(state.MaxSteps) // One command cannot revive this many.
	child.failAtStep(parent.protocol2Run)
	child.apply(&command.Entry{Commands: []*command.Command{{Body: &command.RetryExecution{Exec: child.id}}, {Body: &command.TerminateExecution{Exec: child.id}}}})
	if e, _ := child.a.Find(child.id); !e.Status.Terminal() || e.Sweep != state.SweepReviving {
		t.Fatalf("the child is %s with the sweep %d, want it to have ended during its revival", e.Status, e.Sweep)
	}
	if r, _ := parent.tryOnCopy(&command.RetryExecution{Exec: parent.id}, command.Version17, 0); r.Rejection != nil {
		t.Errorf("version 17: got %v, want no rejection", r.Rejection)
	}
	wantRejected(t, parent.do(&command.RetryExecution{Exec: parent.id}), command.Conflict, "may have undone only some of its effects")
}
