package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

func (f durableRun) cancelsFinally() command.Result {
	f.t.Helper()
	return f.must(&command.CancelExecution{Exec: f.id, Final: true})
}

func shieldedStep(ref string) command.Call {
	c := localStep(ref)
	c.Shielded = true
	return c
}

func (f durableRun) wantCaught(want int) {
	f.t.Helper()
	page, err := view.Snapshot(f.a).Search(view.Query{Where: fmt.Sprintf("workflowId = '%s' AND caughtCancellations = %d", f.id, want)})
	if len(page.Items) != 1 || strings.Contains(f.explanation(), "has continued after") != (want > 0) {
		f.t.Fatalf("got %d matches (%v) and %q, want %d caught cancellations", len(page.Items), err, f.explanation(), want)
	}
}

func TestFinalCancellationAllowsOnlyShieldedCalls(t *testing.T) {
	for _, then := range []command.Then{command.ThenReturn, command.ThenContinue, command.ThenCanceled} {
		for _, caughtBefore := range []bool{false, true} {
			f := newDurableRun(t)
			f.complete(f.runs(refundedStep("pay")), `{}`)
			if caughtBefore {
				f.cancel()
			}
			f.makes(localStep("card"))
			if f.cancelsFinally().Repeated || !f.cancelsFinally().Repeated || !f.cancel().Repeated {
				t.Fatal("only the first final cancellation must have an effect")
			}
			f.makes(localStep("other_card"), callNamed(def.CallStart, "kid"), shieldedStep("release"))
			f.wantOutcome("card", state.CallCanceled)
			f.wantOutcome("other_card", state.CallCanceled)
			f.wantEmptyQueue("kid.v1")
			f.complete(f.mustPoll("release"), `{}`)
			f.reports(command.AdvanceFunction{Then: then})
			f.complete(f.mustPoll("undo"), `{}`)
			f.wantEnd(types.Terminated, "cancel")
			f.wantInWhy("prevented 2 calls that the code made afterwards: other_card, kid")
		}
	}
}

func TestFinalCancellationReachesDescendants(t *testing.T) {
	for _, caughtBefore := range []bool{false, true} {
		f := newDurableRun(t)
		kid, _ := f.paysInChild(callNamed(def.CallChild, "kid"), refundedStep("pay"))
		if caughtBefore {
			f.cancel()
		}
		f.cancelsFinally()
		kid.makes(localStep("other_card"))
		kid.wantOutcome("other_card", state.CallCanceled)
		kid.ends(command.ThenReturn)
		f.complete(f.mustPoll("undo"), `{}`)
		f.wantOutcome("kid", state.CallCanceled)
	}
}

func TestFinalCancellationOfAWorkflowReachesItsFunction(t *testing.T) {
	f := newDurableRun(t)
	f.must(&command.PutDefinition{Source: []byte(`{"name":"top","version":1,"tasks":[{"name":"s","taskReferenceName":"s","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"kid"}}]}`)})
	top := f.start("top", `{}`)
	kid := f.next("kid")
	kid.makes(signalWait("go"))
	f.must(&command.CancelExecution{Exec: top, Final: true})
	kid.makes(localStep("pay"))
	kid.wantOutcome("pay", state.CallCanceled)
}

func TestLoopThatIgnoresAFinalCancellationIsRefused(t *testing.T) {
	f := newDurableRun(t)
	f.makes(signalWait("go"))
	f.cancelsFinally()
	for i := range 100 {
		f.makes(signalWait(fmt.Sprint("go__", i+2)))
	}
	wantRejected(t, f.tries(command.AdvanceFunction{Calls: []command.Call{signalWait("go__999")}}), command.Conflict, "keeps making calls")
}

func TestRestartWithdrawsTheFinalCancellationOfAClassicFunction(t *testing.T) {
	f := newDurableRun(t)
	f.start("old", `{}`)
	old := f.next("old")
	old.record(signalWait("go"))
	old.cancelsFinally()
	old.then(command.ThenCanceled)
	f.must(&command.RestartExecution{Exec: old.id})
	old.resume()
	old.record(signalWait("go"))
	old.cancel()
	old.record(localStep("pay"))
	old.wantOutcome("pay", state.CallOpen)
}

func TestCaughtCancellationIsShown(t *testing.T) {
	f := newDurableRun(t)
	f.makes(signalWait("go"))
	f.cancel()
	f.complete(f.runs(shieldedStep("release")), `{}`)
	f.wantCaught(0)
	f.complete(f.runs(localStep("pay")), `{}`)
	f.complete(f.runs(localStep("ship")), `{}`)
	f.wantCaught(1)
	f.wantInWhy("--final")
	f.ends(command.ThenContinue)
	f.wantCaught(1)
	f.cancel()
	f.ends(command.ThenReturn)
	f.wantCaught(2)
	if r := f.explain(f.id).Reasons; r[len(r)-1].Kind != explain.WhyCaughtCancel || len(r[len(r)-1].Advice) > 0 {
		t.Errorf("got %+v, want a note without advice", r)
	}
}
