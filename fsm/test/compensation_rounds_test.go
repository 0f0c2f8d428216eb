package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
)

// newSubscription returns a function in its third round. Each round has registered a compensation.
func newSubscription(t *testing.T, choice command.OnContinue) scriptedSaga {
	f := newScriptedSaga(t)
	for _, round := range []string{"+jan", "+feb"} {
		f.play(round)
		f.report(command.AdvanceFunction{Then: command.ThenContinue, OnContinue: choice})
		f.resume()
	}
	f.play("+mar")
	return f
}

func TestStrictFunctionMustChooseWhetherEarlierRoundsAreFinal(t *testing.T) {
	for choice, want := range map[command.OnContinue][]string{command.KeepCompensations: {"jan"}, command.DiscardCompensations: nil} {
		f := newScriptedSaga(t)
		f.report(command.AdvanceFunction{Then: command.ThenContinue, Strict: true}) // It has no compensation yet.
		f.resume()
		f.play("+jan")
		wantRejected(t, f.try(command.AdvanceFunction{Protocol: 2, Then: command.ThenContinue, Strict: true}), command.Conflict, "on_continue")
		f.report(command.AdvanceFunction{Then: command.ThenContinue, Strict: true, OnContinue: choice})
		f.resume()
		f.report(command.AdvanceFunction{Then: command.ThenFail, Strict: true})
		f.wantUndone(want...)
		f.saga.wantNotUndone(0)
	}
}

func TestCompensateCanLeaveEarlierRoundsInEffect(t *testing.T) {
	fail := func(f scriptedSaga) { f.report(command.AdvanceFunction{Then: command.ThenFail}) }
	terminate := func(f scriptedSaga) { f.must(&command.TerminateExecution{Exec: f.id}) }
	for name, c := range map[string]struct {
		choice command.OnContinue
		end    func(scriptedSaga)
		left   []string
	}{
		"refunded":            {command.HoldCompensations, func(f scriptedSaga) { fail(f); f.wantUndone("mar") }, nil},
		"refund failed":       {command.HoldCompensations, func(f scriptedSaga) { fail(f); f.failUndo() }, []string{"mar"}},
		"terminated":          {command.HoldCompensations, terminate, []string{"mar"}},
		"kept and terminated": {command.KeepCompensations, terminate, []string{"mar"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newSubscription(t, c.choice)
			c.end(f)
			before := f.execution(f.id)
			if before.EarlierRoundCompensations != 2 || before.FailedCompensations != 2+len(c.left) {
				t.Fatalf("got %d of %d compensations from earlier rounds, want 2 of %d", before.EarlierRoundCompensations, before.FailedCompensations, 2+len(c.left))
			}
			for _, discard := range []bool{false, true} {
				warning, err := view.CompensateWarning(view.Snapshot(f.a), nil, &command.CompensateExecution{Exec: f.id, DiscardEarlierRounds: discard})
				if err != nil || strings.Contains(warning, "2 compensations of earlier rounds") == discard {
					t.Errorf("discard=%t: got the warning %q and %v", discard, warning, err)
				}
			}
			if got := f.must(&command.CompensateExecution{Exec: f.id, DiscardEarlierRounds: true}).Version; int(got) != len(c.left) {
				t.Errorf("got %d compensations to run, want %d", got, len(c.left))
			}
			f.wantUndone(c.left...)
			f.wantEnd(before.Status, before.Reason)
			f.saga.wantNotUndone(0)
			f.must(&command.RestartExecution{Exec: f.id})
		})
	}
}

func TestRefusedRetryDoesNotAdviseUndoingEarlierRounds(t *testing.T) {
	f := newSubscription(t, command.HoldCompensations)
	f.report(command.AdvanceFunction{Then: command.ThenFail})
	f.wantUndone("mar")
	wantRejected(t, f.do(&command.RetryExecution{Exec: f.id}), command.Conflict, "repeat only the last round")
	f.must(&command.CompensateExecution{Exec: f.id})
	f.wantUndone("feb", "jan")
	wantRejected(t, f.do(&command.RetryExecution{Exec: f.id}), command.Conflict, "pass the input of the oldest undone round")

	f = newSubscription(t, command.HoldCompensations)
	f.report(command.AdvanceFunction{Then: command.ThenFail})
	refund := f.mustPoll("undo")
	f.must(&command.FailTask{Task: refund.Task, Lease: refund.Lease, Terminal: true})
	wantRejected(t, f.do(&command.RetryExecution{Exec: f.id}), command.Conflict, "--dismiss NUMBERS")
	if warning, err := view.RerunWarning(view.Snapshot(f.a), nil, &command.RerunExecution{Exec: f.id, Task: refund.Task}); err != nil || !strings.Contains(warning, "2 compensations of earlier rounds") {
		t.Errorf("rerun from the failed refund: got the warning %q and %v, want one about the earlier rounds", warning, err)
	}
}

// failSecondRound continues a function with a choice, and fails it in the next round.
func (f protocol2Run) failSecondRound(choice command.OnContinue) {
	f.t.Helper()
	strict, undone := choice != command.HoldCompensations, []string{"feb"}
	f.report(command.AdvanceFunction{Calls: []command.Call{undoOf("jan")}, Then: command.ThenContinue, OnContinue: choice, Payload: []byte(`{"month":2}`), Strict: strict})
	f.resume()
	f.report(command.AdvanceFunction{Calls: []command.Call{undoOf("feb")}, Then: command.ThenFail, Strict: strict})
	if choice == command.KeepCompensations {
		undone = append(undone, "jan")
	}
	f.wantUndone(undone...)
}

func TestRerunWithInputNeedsConfirmationAfterEarlierRounds(t *testing.T) {
	for _, choice := range []command.OnContinue{command.DiscardCompensations, command.KeepCompensations} {
		f := newProtocol2Run(t)
		f.failSecondRound(choice)
		if plan := f.dryPlan(&command.RerunExecution{Exec: f.id, WorkflowInput: []byte(`{"month":1}`)}); !plan.Enforced {
			t.Errorf("choice %d: got the plan %+v, want one that needs confirmation", choice, plan)
		}
	}
}

func TestRerunFromACallWithInputListsEarlierRounds(t *testing.T) {
	f := newSubscription(t, command.DiscardCompensations)
	f.play("sleep")
	f.must(&command.TerminateExecution{Exec: f.id})
	rerun := f.rerunFrom("sleep")
	rerun.WorkflowInput = []byte(`{"month":1}`)
	wantPlanNote(t, f.dryPlan(rerun), "the new input can repeat them")
}

func TestDiscardDoesNotAllowARestartAfterAnEarlierRoundWasUndone(t *testing.T) {
	f := newSubscription(t, command.HoldCompensations)
	f.report(command.AdvanceFunction{Then: command.ThenFail})
	f.wantUndone("mar")
	f.must(&command.CompensateExecution{Exec: f.id})
	f.must(&command.PauseExecution{Exec: f.id})
	f.wantUndone("feb")
	f.must(&command.TerminateExecution{Exec: f.id})
	wantRejected(t, f.do(&command.RetryExecution{Exec: f.id}), command.Conflict, "partly undone")
	f.must(&command.CompensateExecution{Exec: f.id, DiscardEarlierRounds: true})
	f.wantUndone()
	f.archiveAndLoad()
	wantRejected(t, f.do(&command.RestartExecution{Exec: f.id}), command.Conflict, "oldest undone round")
}

func TestRetryOfAParentAdvisesRestartingAChildWithEarlierRounds(t *testing.T) {
	for _, choice := range []command.OnContinue{command.HoldCompensations, command.DiscardCompensations} {
		parent := newProtocol2Run(t)
		child := parent.callPayingChild()
		child.failSecondRound(choice)
		parent.failBy("f")
		retry := &command.RetryExecution{Exec: parent.id}
		if choice == command.HoldCompensations {
			wantRejected(t, parent.do(retry), command.Conflict, "pawl execution restart "+child.id.String())
			parent.must(&command.CompensateExecution{Exec: child.id, DiscardEarlierRounds: true})
		}
		wantPlanNote(t, parent.dryPlan(retry), "restart that execution, and then retry its parent")
		parent.must(&command.RestartExecution{Exec: child.id})
		if child.resume(); string(child.lease.Input) != `{"month":2}` {
			t.Fatalf("got the input %s, want that of the last round", child.lease.Input)
		}
		child.then(command.ThenReturn)
		if plan := parent.dryPlan(retry); plan.NeedsConfirmation {
			t.Errorf("got the plan %q, want one that keeps the child", plan.Summary)
		}
	}
}

func TestRerunNeedsConfirmationIfTheRefundOfAKeptRoundHasFailed(t *testing.T) {
	f := newSubscription(t, command.KeepCompensations)
	f.report(command.AdvanceFunction{Then: command.ThenFail, Strict: true})
	f.complete(f.mustPoll("undo"), `{}`)
	f.failUndo()
	f.wantUndone("jan")
	wantRejected(t, f.do(&command.RestartExecution{Exec: f.id}), command.Conflict, "partly undone")
	if plan := f.dryPlan(&command.RerunExecution{Exec: f.id, WorkflowInput: []byte(`{"month":1}`)}); !plan.Enforced {
		t.Errorf("got the plan %+v, want one that needs confirmation", plan)
	}
}

func TestDiscardRecognizesTheRoundsOfAnOlderVersion(t *testing.T) {
	for name, c := range map[string]struct {
		choice  command.OnContinue
		restart bool
		undone  []string
	}{
		"kept":      {command.KeepCompensations, false, []string{"feb"}},
		"restarted": {command.HoldCompensations, true, nil}, // The restart has not recorded that it repeated feb.
	} {
		t.Run(name, func(t *testing.T) {
			f := newScriptedSaga(t)
			f.a.Version, f.b.Version = command.Version17, command.Version17
			f.play("+jan")
			f.report(command.AdvanceFunction{Then: command.ThenContinue, OnContinue: c.choice})
			f.resume()
			f.play("+feb")
			if f.must(&command.TerminateExecution{Exec: f.id}); c.restart {
				f.must(&command.RestartExecution{Exec: f.id})
				f.must(&command.TerminateExecution{Exec: f.id})
			}
			f.a.Version, f.b.Version = command.Newest, command.Newest
			if got, want := f.execution(f.id).EarlierRoundCompensations, 2-len(c.undone); got != want {
				t.Errorf("got %d compensations of earlier rounds, want %d", got, want)
			}
			f.must(&command.CompensateExecution{Exec: f.id, DiscardEarlierRounds: true})
			f.wantUndone(c.undone...)
			f.must(&command.RestartExecution{Exec: f.id})
		})
	}
}

func TestFunctionThatAnOlderVersionHasRestartedIsNotAdvisedToDiscardItsRefund(t *testing.T) {
	f := newScriptedSaga(t)
	f.a.Version, f.b.Version = command.Version17, command.Version17
	f.play("pay!")
	f.must(&command.TerminateExecution{Exec: f.id})
	f.must(&command.RestartExecution{Exec: f.id})
	f.a.Version, f.b.Version = command.Newest, command.Newest
	f.resume()
	f.play("pay!")
	f.report(command.AdvanceFunction{Then: command.ThenFail})
	f.wantUndone("pay")
	wantRejected(t, f.do(&command.RetryExecution{Exec: f.id}), command.Conflict, "--run NUMBERS")
	f.must(&command.CompensateExecution{Exec: f.id})
	f.wantUndone("pay")
	f.must(&command.RestartExecution{Exec: f.id})
}

func TestRoundThatNewInputHasReplacedIsAnEarlierRound(t *testing.T) {
	for _, refundFailed := range []bool{false, true} {
		f := newScriptedSaga(t)
		if f.play("+jan"); refundFailed {
			f.report(command.AdvanceFunction{Then: command.ThenFail})
			f.failUndo()
		} else {
			f.must(&command.TerminateExecution{Exec: f.id})
		}
		f.must(&command.RerunExecution{Exec: f.id, WorkflowInput: []byte(`{"month":2}`)})
		f.resume()
		f.play("+feb")
		f.must(&command.TerminateExecution{Exec: f.id})
		f.must(&command.CompensateExecution{Exec: f.id, DiscardEarlierRounds: true})
		f.wantUndone("feb")
		f.saga.wantNotUndone(0)
	}
}

func TestFailedRefundStillBelongsToItsEarlierRound(t *testing.T) {
	f := newSubscription(t, command.KeepCompensations)
	f.report(command.AdvanceFunction{Then: command.ThenFail})
	for range 3 {
		f.failUndo()
	}
	if got := f.execution(f.id).EarlierRoundCompensations; got != 2 {
		t.Errorf("got %d compensations of earlier rounds, want 2", got)
	}
	f.must(&command.CompensateExecution{Exec: f.id, DiscardEarlierRounds: true})
	f.wantUndone("mar")
	f.saga.wantNotUndone(0)
	wantRejected(t, f.do(&command.RestartExecution{Exec: f.id}), command.Conflict, "rerun --input") // A failed refund may have had its effect.
}

func TestChildOfACompensatedParentIsNotAdvisedToDiscardItsRounds(t *testing.T) {
	parent := newProtocol2Run(t)
	parent.record(undoOf("fee"))
	child := parent.callPayingChild()
	child.failSecondRound(command.HoldCompensations)
	parent.failBy("f")
	parent.wantUndone("fee")
	wantRejected(t, child.do(&command.RetryExecution{Exec: child.id}), command.Conflict, "only its parent can run it again")
}

func TestOperatorCanUndoOneCompensationOfTheEarlierRounds(t *testing.T) {
	f := newSubscription(t, command.HoldCompensations)
	f.must(&command.TerminateExecution{Exec: f.id})
	f.archiveAndLoad()
	want := []view.RemainingCompensation{
		{Number: 3, Name: "undo", Input: []byte(`{"id":"mar"}`), Reason: "not run: the execution was terminated"},
		{Number: 2, Name: "undo", Input: []byte(`{"id":"feb"}`), EarlierRound: true, Reason: state.HeldCompensationReason},
		{Number: 1, Name: "undo", Input: []byte(`{"id":"jan"}`), EarlierRound: true, Reason: state.HeldCompensationReason},
	}
	if diff := cmp.Diff(view.Snapshot(f.a).RemainingCompensations(f.id), want); diff != "" {
		t.Fatalf("the compensations differ (-got +want):\n%s", diff)
	}
	for _, number := range []uint32{3, 4} {
		wantRejected(t, f.do(&command.CompensateExecution{Exec: f.id, DiscardEarlierRounds: true, Undo: []uint32{1, number}}), command.Conflict, "has no compensation")
	}
	if got := f.must(&command.CompensateExecution{Exec: f.id, DiscardEarlierRounds: true, Undo: []uint32{1, 1}}).Version; got != 2 {
		t.Errorf("got %d compensations to run, want 2", got)
	}
	f.wantUndone("mar", "jan")
	f.saga.wantNotUndone(0)
	f.must(&command.RestartExecution{Exec: f.id})
}

func TestRemainingCompensationsHideMaskedFieldsAndOmitLargeInputs(t *testing.T) {
	w := newTwin(t)
	w.define(functionWith("f", 1, maskedCard))
	f := scriptedSaga{functionRun: w.startFunction("f")}
	for i, input := range []string{`{"card":"4111"}`, `{"text":"` + strings.Repeat("x", view.MaxListedInputBytes) + `"}`} {
		f.report(command.AdvanceFunction{Calls: []command.Call{{Kind: def.CallCompensation, Ref: fmt.Sprint("c", i), Name: "undo", Input: []byte(input)}}})
	}
	f.must(&command.TerminateExecution{Exec: f.id})
	if got := view.Snapshot(f.a).RemainingCompensations(f.id); len(got) != 2 || got[0].Input != nil || string(got[1].Input) != `{"card":"***"}` {
		t.Errorf("got %+v, want no large input and a masked card", got)
	}
}

func TestSecondRestartListsTheWorkOfTheFirstRun(t *testing.T) {
	f := newScriptedSaga(t)
	f.play("pay! +mail")
	f.must(&command.TerminateExecution{Exec: f.id})
	f.must(&command.RestartExecution{Exec: f.id})
	f.resume()
	f.play("pay!")
	f.report(command.AdvanceFunction{Then: command.ThenFail})
	f.wantUndone("pay")
	wantPlanNote(t, f.dryPlan(&command.RestartExecution{Exec: f.id}), "work from before an earlier restart")
	f.must(&command.CompensateExecution{Exec: f.id})
	if got := f.explanation(); strings.Contains(got, "failed.") {
		t.Errorf("got the explanation %q, want no failed compensation", got)
	}
	f.wantUndone("mail", "pay")
	if plan := f.dryPlan(&command.RestartExecution{Exec: f.id}); plan.NeedsConfirmation {
		t.Errorf("got the plan %q, want one without a confirmation", plan.Summary)
	}
}

func TestPlanOfACanceledParentDoesNotAdviseARetry(t *testing.T) {
	parent := newProtocol2Run(t)
	child := parent.callPayingChild()
	child.report(command.AdvanceFunction{Then: command.ThenContinue, Payload: []byte(`{"month":2}`)})
	parent.cancel()
	child.resume()
	child.then(command.ThenCanceled)
	parent.then(command.ThenCanceled)
	wantPlanNote(t, parent.dryPlan(&command.RestartExecution{Exec: parent.id}), "runs without its canceled parent")
}

func TestDiscardRunsTheLastRoundIfThereAreNoEarlierOnes(t *testing.T) {
	f := newSubscription(t, command.DiscardCompensations)
	f.must(&command.TerminateExecution{Exec: f.id})
	f.must(&command.CompensateExecution{Exec: f.id, DiscardEarlierRounds: true})
	f.wantUndone("mar")
}
