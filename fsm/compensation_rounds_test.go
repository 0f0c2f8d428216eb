package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pawlhq/pawl/fsm/def"
)

// newSubscription returns a function in its third round. Each round has registered a compensation.
func newSubscription(t *testing.T, choice OnContinue) scriptedSaga {
	f := newScriptedSaga(t)
	for _, round := range []string{"+jan", "+feb"} {
		f.play(round)
		f.report(AdvanceFunction{Then: ThenContinue, OnContinue: choice})
		f.resume()
	}
	f.play("+mar")
	return f
}

func TestStrictFunctionMustChooseWhetherEarlierRoundsAreFinal(t *testing.T) {
	for choice, want := range map[OnContinue][]string{KeepCompensations: {"jan"}, DiscardCompensations: nil} {
		f := newScriptedSaga(t)
		f.report(AdvanceFunction{Then: ThenContinue, Strict: true}) // It has no compensation yet.
		f.resume()
		f.play("+jan")
		wantRejected(t, f.try(AdvanceFunction{Protocol: 2, Then: ThenContinue, Strict: true}), Conflict, "on_continue")
		f.report(AdvanceFunction{Then: ThenContinue, Strict: true, OnContinue: choice})
		f.resume()
		f.report(AdvanceFunction{Then: ThenFail, Strict: true})
		f.wantUndone(want...)
		f.saga.wantNotUndone(0)
	}
}

func TestCompensateCanLeaveEarlierRoundsInEffect(t *testing.T) {
	fail := func(f scriptedSaga) { f.report(AdvanceFunction{Then: ThenFail}) }
	terminate := func(f scriptedSaga) { f.must(&TerminateExecution{Exec: f.id}) }
	restart := func(f scriptedSaga) {
		terminate(f)
		f.must(&RestartExecution{Exec: f.id})
		f.resume()
		f.report(AdvanceFunction{Then: ThenReturn})
		f.archiveAndLoad()
	}
	for name, c := range map[string]struct {
		choice OnContinue
		end    func(scriptedSaga)
		left   []string
	}{
		"refunded":            {HoldCompensations, func(f scriptedSaga) { fail(f); f.wantUndone("mar") }, nil},
		"refund failed":       {HoldCompensations, func(f scriptedSaga) { fail(f); f.failUndo() }, []string{"mar"}},
		"terminated":          {HoldCompensations, terminate, []string{"mar"}},
		"restarted":           {HoldCompensations, restart, []string{"mar"}},
		"kept and terminated": {KeepCompensations, terminate, []string{"mar"}},
		"kept and restarted":  {KeepCompensations, restart, []string{"mar"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newSubscription(t, c.choice)
			c.end(f)
			before := f.execution(f.id)
			if before.EarlierRoundCompensations != 2 || before.FailedCompensations != 2+len(c.left) {
				t.Fatalf("got %d of %d compensations from earlier rounds, want 2 of %d", before.EarlierRoundCompensations, before.FailedCompensations, 2+len(c.left))
			}
			for _, discard := range []bool{false, true} {
				warning, err := CompensateWarning(f.a.View(), nil, &CompensateExecution{Exec: f.id, DiscardEarlierRounds: discard})
				if err != nil || strings.Contains(warning, "2 compensations of earlier rounds") == discard {
					t.Errorf("discard=%t: got the warning %q and %v", discard, warning, err)
				}
			}
			if got := f.must(&CompensateExecution{Exec: f.id, DiscardEarlierRounds: true}).Version; int(got) != len(c.left) {
				t.Errorf("got %d compensations to run, want %d", got, len(c.left))
			}
			f.wantUndone(c.left...)
			f.wantEnd(before.Status, before.Reason)
			f.saga.wantNotUndone(0)
			f.must(&RestartExecution{Exec: f.id})
		})
	}
}

func TestRefusedRetryDoesNotAdviseUndoingEarlierRounds(t *testing.T) {
	f := newSubscription(t, HoldCompensations)
	f.report(AdvanceFunction{Then: ThenFail})
	f.wantUndone("mar")
	wantRejected(t, f.do(&RetryExecution{Exec: f.id}), Conflict, "repeat only the last round")
	f.must(&CompensateExecution{Exec: f.id})
	f.wantUndone("feb", "jan")
	wantRejected(t, f.do(&RetryExecution{Exec: f.id}), Conflict, "pass the input of the oldest undone round")

	f = newSubscription(t, HoldCompensations)
	f.report(AdvanceFunction{Then: ThenFail})
	refund := f.mustPoll("undo")
	f.must(&FailTask{Task: refund.Task, Lease: refund.Lease, Terminal: true})
	wantRejected(t, f.do(&RetryExecution{Exec: f.id}), Conflict, "--discard-earlier-rounds")
	if warning, err := RerunWarning(f.a.View(), nil, &RerunExecution{Exec: f.id, Task: refund.Task}); err != nil || !strings.Contains(warning, "2 compensations of earlier rounds") {
		t.Errorf("rerun from the failed refund: got the warning %q and %v, want one about the earlier rounds", warning, err)
	}
}

// failSecondRound continues a function with a choice, and fails it in the next round.
func (f protocol2Run) failSecondRound(choice OnContinue) {
	f.t.Helper()
	strict, undone := choice != HoldCompensations, []string{"feb"}
	f.report(AdvanceFunction{Calls: []Call{undoOf("jan")}, Then: ThenContinue, OnContinue: choice, Payload: []byte(`{"month":2}`), Strict: strict})
	f.resume()
	f.report(AdvanceFunction{Calls: []Call{undoOf("feb")}, Then: ThenFail, Strict: strict})
	if choice == KeepCompensations {
		undone = append(undone, "jan")
	}
	f.wantUndone(undone...)
}

func TestRerunWithInputNeedsConfirmationAfterEarlierRounds(t *testing.T) {
	for _, choice := range []OnContinue{DiscardCompensations, KeepCompensations} {
		f := newProtocol2Run(t)
		f.failSecondRound(choice)
		if plan := f.dryPlan(&RerunExecution{Exec: f.id, WorkflowInput: []byte(`{"month":1}`)}); !plan.Enforced {
			t.Errorf("choice %d: got the plan %+v, want one that needs confirmation", choice, plan)
		}
	}
}

func TestRerunFromACallWithInputListsEarlierRounds(t *testing.T) {
	f := newSubscription(t, DiscardCompensations)
	f.play("sleep")
	f.must(&TerminateExecution{Exec: f.id})
	rerun := f.rerunFrom("sleep")
	rerun.WorkflowInput = []byte(`{"month":1}`)
	wantPlanNote(t, f.dryPlan(rerun), "the new input can repeat them")
}

func TestDiscardDoesNotAllowARestartAfterAnEarlierRoundWasUndone(t *testing.T) {
	f := newSubscription(t, HoldCompensations)
	f.report(AdvanceFunction{Then: ThenFail})
	f.wantUndone("mar")
	f.must(&CompensateExecution{Exec: f.id})
	f.must(&PauseExecution{Exec: f.id})
	f.wantUndone("feb")
	f.must(&TerminateExecution{Exec: f.id})
	wantRejected(t, f.do(&RetryExecution{Exec: f.id}), Conflict, "partly undone")
	f.must(&CompensateExecution{Exec: f.id, DiscardEarlierRounds: true})
	f.wantUndone()
	f.archiveAndLoad()
	wantRejected(t, f.do(&RestartExecution{Exec: f.id}), Conflict, "oldest undone round")
}

func TestRetryOfAParentAdvisesRestartingAChildWithEarlierRounds(t *testing.T) {
	for _, choice := range []OnContinue{HoldCompensations, DiscardCompensations} {
		parent := newProtocol2Run(t)
		child := parent.callPayingChild()
		child.failSecondRound(choice)
		parent.failBy("f")
		retry := &RetryExecution{Exec: parent.id}
		if choice == HoldCompensations {
			wantRejected(t, parent.do(retry), Conflict, "pawl execution restart "+child.id.String())
			parent.must(&CompensateExecution{Exec: child.id, DiscardEarlierRounds: true})
		}
		wantPlanNote(t, parent.dryPlan(retry), "restart that execution, and then retry its parent")
		parent.must(&RestartExecution{Exec: child.id})
		if child.resume(); string(child.lease.Input) != `{"month":2}` {
			t.Fatalf("got the input %s, want that of the last round", child.lease.Input)
		}
		child.then(ThenReturn)
		if plan := parent.dryPlan(retry); plan.NeedsConfirmation {
			t.Errorf("got the plan %q, want one that keeps the child", plan.Summary)
		}
	}
}

func TestRerunNeedsConfirmationIfTheRefundOfAKeptRoundHasFailed(t *testing.T) {
	f := newSubscription(t, KeepCompensations)
	f.report(AdvanceFunction{Then: ThenFail, Strict: true})
	f.complete(f.mustPoll("undo"), `{}`)
	f.failUndo()
	f.wantUndone("jan")
	wantRejected(t, f.do(&RestartExecution{Exec: f.id}), Conflict, "partly undone")
	if plan := f.dryPlan(&RerunExecution{Exec: f.id, WorkflowInput: []byte(`{"month":1}`)}); !plan.Enforced {
		t.Errorf("got the plan %+v, want one that needs confirmation", plan)
	}
}

func TestDiscardRecognizesTheRoundsOfAnOlderVersion(t *testing.T) {
	for name, c := range map[string]struct {
		choice  OnContinue
		restart bool
		undone  []string
	}{
		"kept":      {KeepCompensations, false, []string{"feb"}},
		"restarted": {HoldCompensations, true, nil}, // The restart has not recorded that it repeated feb.
	} {
		t.Run(name, func(t *testing.T) {
			f := newScriptedSaga(t)
			f.a.version, f.b.version = Version17, Version17
			f.play("+jan")
			f.report(AdvanceFunction{Then: ThenContinue, OnContinue: c.choice})
			f.resume()
			f.play("+feb")
			if f.must(&TerminateExecution{Exec: f.id}); c.restart {
				f.must(&RestartExecution{Exec: f.id})
				f.must(&TerminateExecution{Exec: f.id})
			}
			f.a.version, f.b.version = Newest, Newest
			if got, want := f.execution(f.id).EarlierRoundCompensations, 2-len(c.undone); got != want {
				t.Errorf("got %d compensations of earlier rounds, want %d", got, want)
			}
			f.must(&CompensateExecution{Exec: f.id, DiscardEarlierRounds: true})
			f.wantUndone(c.undone...)
			f.must(&RestartExecution{Exec: f.id})
		})
	}
}

func TestFunctionThatAnOlderVersionHasRestartedIsNotAdvisedToDiscardItsRefund(t *testing.T) {
	f := newScriptedSaga(t)
	f.a.version, f.b.version = Version17, Version17
	f.play("pay!")
	f.must(&TerminateExecution{Exec: f.id})
	f.must(&RestartExecution{Exec: f.id})
	f.a.version, f.b.version = Newest, Newest
	f.resume()
	f.play("pay!")
	f.report(AdvanceFunction{Then: ThenFail})
	f.wantUndone("pay")
	wantRejected(t, f.do(&RetryExecution{Exec: f.id}), Conflict, "finish that with `pawl execution compensate`")
	f.must(&CompensateExecution{Exec: f.id})
	f.wantUndone("pay")
	f.must(&RestartExecution{Exec: f.id})
}

func TestRoundThatNewInputHasReplacedIsAnEarlierRound(t *testing.T) {
	for _, refundFailed := range []bool{false, true} {
		f := newScriptedSaga(t)
		if f.play("+jan"); refundFailed {
			f.report(AdvanceFunction{Then: ThenFail})
			f.failUndo()
		} else {
			f.must(&TerminateExecution{Exec: f.id})
		}
		f.must(&RerunExecution{Exec: f.id, WorkflowInput: []byte(`{"month":2}`)})
		f.resume()
		f.play("+feb")
		f.must(&TerminateExecution{Exec: f.id})
		f.must(&CompensateExecution{Exec: f.id, DiscardEarlierRounds: true})
		f.wantUndone("feb")
		f.saga.wantNotUndone(0)
	}
}

func TestFailedRefundStillBelongsToItsEarlierRound(t *testing.T) {
	f := newSubscription(t, KeepCompensations)
	f.report(AdvanceFunction{Then: ThenFail})
	for range 3 {
		f.failUndo()
	}
	if got := f.execution(f.id).EarlierRoundCompensations; got != 2 {
		t.Errorf("got %d compensations of earlier rounds, want 2", got)
	}
	f.must(&CompensateExecution{Exec: f.id, DiscardEarlierRounds: true})
	f.wantUndone("mar")
	f.saga.wantNotUndone(0)
	wantRejected(t, f.do(&RestartExecution{Exec: f.id}), Conflict, "rerun --input") // A failed refund may have had its effect.
}

func TestChildOfACompensatedParentIsNotAdvisedToDiscardItsRounds(t *testing.T) {
	parent := newProtocol2Run(t)
	parent.record(undoOf("fee"))
	child := parent.callPayingChild()
	child.failSecondRound(HoldCompensations)
	parent.failBy("f")
	parent.wantUndone("fee")
	wantRejected(t, child.do(&RetryExecution{Exec: child.id}), Conflict, "only its parent can run it again")
}

func TestOperatorCanUndoOneCompensationOfTheEarlierRounds(t *testing.T) {
	f := newSubscription(t, HoldCompensations)
	f.must(&TerminateExecution{Exec: f.id})
	f.archiveAndLoad()
	want := []RemainingCompensation{
		{Number: 3, Name: "undo", Input: []byte(`{"id":"mar"}`)},
		{Number: 2, Name: "undo", Input: []byte(`{"id":"feb"}`), EarlierRound: true},
		{Number: 1, Name: "undo", Input: []byte(`{"id":"jan"}`), EarlierRound: true},
	}
	if diff := cmp.Diff(f.a.View().RemainingCompensations(f.id), want); diff != "" {
		t.Fatalf("the compensations differ (-got +want):\n%s", diff)
	}
	for _, number := range []uint32{3, 4} {
		wantRejected(t, f.do(&CompensateExecution{Exec: f.id, DiscardEarlierRounds: true, Undo: []uint32{1, number}}), Conflict, "has no compensation")
	}
	if got := f.must(&CompensateExecution{Exec: f.id, DiscardEarlierRounds: true, Undo: []uint32{1, 1}}).Version; got != 2 {
		t.Errorf("got %d compensations to run, want 2", got)
	}
	f.wantUndone("mar", "jan")
	f.saga.wantNotUndone(0)
	f.must(&RestartExecution{Exec: f.id})
}

func TestRemainingCompensationsHideMaskedFieldsAndOmitLargeInputs(t *testing.T) {
	w := newTwin(t)
	w.define(functionWith("f", 1, maskedCard))
	f := scriptedSaga{functionRun: w.startFunction("f")}
	for i, input := range []string{`{"card":"4111"}`, `{"text":"` + strings.Repeat("x", maxListedInputBytes) + `"}`} {
		f.report(AdvanceFunction{Calls: []Call{{Kind: def.CallCompensation, Ref: fmt.Sprint("c", i), Name: "undo", Input: []byte(input)}}})
	}
	f.must(&TerminateExecution{Exec: f.id})
	if got := f.a.View().RemainingCompensations(f.id); len(got) != 2 || got[0].Input != nil || string(got[1].Input) != `{"card":"***"}` {
		t.Errorf("got %+v, want no large input and a masked card", got)
	}
}

func TestSecondRestartListsTheWorkOfTheFirstRun(t *testing.T) {
	f := newScriptedSaga(t)
	f.play("pay! +mail")
	f.must(&TerminateExecution{Exec: f.id})
	f.must(&RestartExecution{Exec: f.id})
	f.resume()
	f.play("pay!")
	f.report(AdvanceFunction{Then: ThenFail})
	f.wantUndone("pay")
	wantPlanNote(t, f.dryPlan(&RestartExecution{Exec: f.id}), "work from before an earlier restart")
	f.must(&CompensateExecution{Exec: f.id})
	if got := f.explanation(); strings.Contains(got, "failed.") {
		t.Errorf("got the explanation %q, want no failed compensation", got)
	}
	f.wantUndone("mail", "pay")
	if plan := f.dryPlan(&RestartExecution{Exec: f.id}); plan.NeedsConfirmation {
		t.Errorf("got the plan %q, want one without a confirmation", plan.Summary)
	}
}

func TestPlanOfACanceledParentDoesNotAdviseARetry(t *testing.T) {
	parent := newProtocol2Run(t)
	child := parent.callPayingChild()
	child.report(AdvanceFunction{Then: ThenContinue, Payload: []byte(`{"month":2}`)})
	parent.cancel()
	child.resume()
	child.then(ThenCanceled)
	parent.then(ThenCanceled)
	wantPlanNote(t, parent.dryPlan(&RestartExecution{Exec: parent.id}), "runs without its canceled parent")
}

func TestDiscardRunsTheLastRoundIfThereAreNoEarlierOnes(t *testing.T) {
	f := newSubscription(t, DiscardCompensations)
	f.must(&TerminateExecution{Exec: f.id})
	f.must(&CompensateExecution{Exec: f.id, DiscardEarlierRounds: true})
	f.wantUndone("mar")
}
