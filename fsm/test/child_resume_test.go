package fsm_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/types"
)

const unresumableChildNote = "even `--resume-children` starts a new child"

// wantNewChild retries g with ResumeSubworkflows, after checking that the plan announces a repeated payment.
func (g sagaRun) wantNewChild() {
	g.t.Helper()
	plan := g.dryPlan(&command.RetryExecution{Exec: g.id, ResumeSubworkflows: true})
	if !plan.NeedsConfirmation || !strings.Contains(plan.Summary, `"pay"`) || !strings.Contains(plan.Summary, unresumableChildNote) {
		g.t.Errorf("got the plan %+v, want one that explains the new child and needs confirmation", plan)
	}
	g.must(&command.RetryExecution{Exec: g.id, ResumeSubworkflows: true})
}

// A released program can refund the payment, for example in a failure workflow, and rely on the new child to pay again.
func TestRetryReplacesAChildThatWasStoppedBetweenSteps(t *testing.T) {
	for _, name := range []string{"order", "middle"} {
		t.Run(name, func(t *testing.T) {
			g := startSaga(t, workflow("order", plainStep("pay"), plainStep("ship")), workflow("middle", childStep("m", "order")),
				workflow("s", parallel(childStep("c", name), plainStep("bad")), undoable("last")))
			payment := g.mustPoll("pay")
			g.failNext("bad")
			g.complete(payment, `{}`) // The parent waits for the running step, so the child ends without a canceled task.
			g.wantStatus(types.Failed, "")
			g.child("c").wantStatus(types.Terminated, "is compensating")

			g.wantNewChild()
			g.succeed("pay", "ship", "bad", "last")
			g.wantStatus(types.Completed, "")
		})
	}
}

func TestRetryReplacesAPausedChildThatWasTerminated(t *testing.T) {
	g := startSaga(t, workflow("order", plainStep("pay"), plainStep("ship")), workflow("s", childStep("c", "order")))
	payment, child := g.mustPoll("pay"), g.child("c")
	g.must(&command.PauseExecution{Exec: child.id})
	g.complete(payment, `{}`)
	g.must(&command.TerminateExecution{Exec: child.id})
	g.wantNewChild()
	g.succeed("pay", "ship")
	g.wantStatus(types.Completed, "")
}

func TestRetryReplacesAChildThatHasTerminatedItself(t *testing.T) {
	for _, status := range []string{"FAILED", "TERMINATED"} {
		end := `{"name":"end","taskReferenceName":"end","type":"TERMINATE","inputParameters":{"terminationStatus":"` + status + `"}}`
		g := startSaga(t, workflow("order", plainStep("check"), end), workflow("s", childStep("c", "order")))
		g.succeed("check")
		g.must(&command.RetryExecution{Exec: g.id, ResumeSubworkflows: true})
		g.succeed("check")
	}
}

func TestPlainRetryDoesNotCallAResumableChildUnresumable(t *testing.T) {
	g := startSaga(t, workflow("order", plainStep("pay"), plainStep("ship")), workflow("s", childStep("c", "order")))
	g.succeed("pay")
	g.must(&command.TerminateExecution{Exec: g.id})
	if plan := g.dryPlan(&command.RetryExecution{Exec: g.id}); !plan.NeedsConfirmation || strings.Contains(plan.Summary, unresumableChildNote) {
		t.Errorf("got the plan %+v, want one that needs confirmation and has no note about --resume-children", plan)
	}
}

func TestRetryWarnsOfADismissedCompensation(t *testing.T) {
	g := startSaga(t, workflow("order", undoable("pay"), plainStep("ship")), workflow("s", childStep("c", "order")))
	g.succeed("pay")
	child := g.child("c")
	g.must(&command.TerminateExecution{Exec: g.id})
	warns := func(retry *command.RetryExecution) bool {
		return slices.ContainsFunc(g.dryPlan(retry).Warnings, func(w string) bool {
			return strings.Contains(w, "a compensation of execution "+child.id.String()+" was dismissed")
		})
	}
	if warns(&command.RetryExecution{Exec: child.id}) {
		t.Error("the retry warns before the dismissal")
	}
	g.must(child.selection(nil, []uint32{1}))
	if !warns(&command.RetryExecution{Exec: child.id}) || !warns(&command.RetryExecution{Exec: g.id, ResumeSubworkflows: true}) {
		t.Error("a retry that keeps the payment does not warn")
	}
	if warns(&command.RetryExecution{Exec: g.id}) {
		t.Error("a retry that repeats the payment warns that it is kept")
	}
	g.must(&command.RetryExecution{Exec: g.id, ResumeSubworkflows: true}) // Released scripts send no confirmation.
	g.succeed("ship")
	g.wantStatus(types.Completed, "")
}
