package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/view"
)

// newCorrectedRun returns a function whose call pay has failed again after an operator had corrected it.
func newCorrectedRun(t *testing.T, pay command.Call) protocol2Run {
	f := newProtocol2Run(t)
	f.failStep(f.record(pay)[0], true)
	f.failBy("pay")
	id, _ := view.Snapshot(f.a).NewestTask(f.id, "pay")
	f.must(&command.RerunExecution{Exec: f.id, Task: id, TaskInput: []byte(`{"to":"new"}`)})
	l := f.mustPoll("pay")
	f.must(&command.FailTask{Task: l.Task, Lease: l.Lease, Terminal: true})
	f.resume()
	return f
}

func TestCallWithTheSameKeyGetsTheCorrectedInput(t *testing.T) {
	pay := inMainBranch(localStep("pay"))
	pay.Key, pay.Input = "k", []byte(`{"to":"old"}`)
	f := newCorrectedRun(t, pay)
	for _, ref := range []string{"pay__2", "pay__3"} {
		pay.Ref, pay.Repeats = ref, pay.Ref
		f.record(pay)
		l := f.mustPoll("pay")
		if got := string(l.Input); got != `{"to":"new"}` {
			t.Errorf("%s has the input %s, want the correction", ref, got)
		}
		f.must(&command.FailTask{Task: l.Task, Lease: l.Lease, Terminal: true})
	}
}

func TestEqualStrictCallAfterAFailedCorrectionIsParked(t *testing.T) {
	pay := inMainBranch(localStep("pay"))
	pay.Strict = true
	f := newCorrectedRun(t, pay)
	pay.Ref = "pay__2"
	f.record(pay)
	f.wantParkedCalls(1)
	f.must(f.asSameWork("pay__2", "pay"))
	f.failBy("pay__2")

	id, _ := view.Snapshot(f.a).NewestTask(f.id, "pay")
	for _, repair := range []command.Body{&command.RerunExecution{Exec: f.id, Task: id}, &command.RestartExecution{Exec: f.id}} {
		plan := f.dryPlan(repair)
		if wantPlanNote(t, plan, "discards the corrected input"); !plan.NeedsConfirmation {
			t.Errorf("%T discards the correction without confirmation", repair)
		}
	}
	f.retryAndLease()
	if got := string(f.mustPoll("pay").Input); got != `{"to":"new"}` {
		t.Errorf("the retry has the input %s, want the correction", got)
	}
}

func TestStrictKeyedChildIsCorrectedInTheChild(t *testing.T) {
	f, call := newProtocol2Run(t), callNamed(def.CallChild, "f")
	call.Key, call.Strict = "k", true
	f.record(call)
	f.leaseChild().failAtStep()
	f.failBy("f")
	id, _ := view.Snapshot(f.a).NewestTask(f.id, "f")
	wantRejected(t, f.do(&command.RerunExecution{Exec: f.id, Task: id, TaskInput: []byte(`{"to":"new"}`)}), command.Malformed, "rerun that execution")
}
