package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/types"
)

func TestRetryResumesAChildThatWasStoppedBetweenSteps(t *testing.T) {
	for _, name := range []string{"order", "middle"} {
		t.Run(name, func(t *testing.T) {
			g := startSaga(t, workflow("order", plainStep("pay"), plainStep("ship")), workflow("middle", childStep("m", "order")),
				workflow("s", parallel(childStep("c", name), plainStep("bad")), undoable("last")))
			payment := g.mustPoll("pay")
			g.failNext("bad")
			g.complete(payment, `{}`) // The parent waits for the running step, so the child ends without a canceled task.
			g.wantStatus(types.Failed, "")
			child := g.child("c")
			child.wantStatus(types.Terminated, "is compensating")

			retry := &command.RetryExecution{Exec: g.id, ResumeSubworkflows: true}
			if plan := g.dryPlan(retry); plan.NeedsConfirmation {
				t.Errorf("got the plan %+v, want one that repeats no completed step", plan)
			}
			g.must(&command.RetryExecution{Exec: g.id, ResumeSubworkflows: true})
			g.succeed("ship", "bad", "last")
			g.wantStatus(types.Completed, "")
			child.wantStatus(types.Completed, "")
		})
	}
}

func TestRetryResumesAPausedChildThatWasTerminated(t *testing.T) {
	g := startSaga(t, workflow("order", plainStep("pay"), plainStep("ship")), workflow("s", childStep("c", "order")))
	payment, child := g.mustPoll("pay"), g.child("c")
	g.must(&command.PauseExecution{Exec: child.id})
	g.complete(payment, `{}`)
	g.must(&command.TerminateExecution{Exec: child.id})
	g.must(&command.RetryExecution{Exec: g.id, ResumeSubworkflows: true})
	g.succeed("ship")
	g.wantStatus(types.Completed, "")
}

// A child that has ended itself has nothing to resume. Released programs rely on the new child.
func TestRetryReplacesAChildThatHasTerminatedItself(t *testing.T) {
	for _, status := range []string{"FAILED", "TERMINATED"} {
		end := `{"name":"end","taskReferenceName":"end","type":"TERMINATE","inputParameters":{"terminationStatus":"` + status + `"}}`
		g := startSaga(t, workflow("order", plainStep("check"), end), workflow("s", childStep("c", "order")))
		g.succeed("check")
		g.must(&command.RetryExecution{Exec: g.id, ResumeSubworkflows: true})
		g.succeed("check")
	}
}
