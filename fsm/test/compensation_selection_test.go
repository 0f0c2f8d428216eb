package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

func (g sagaRun) selection(run, dismiss []uint32) *command.CompensateExecution {
	return &command.CompensateExecution{Exec: g.id, Run: run, Dismiss: dismiss}
}

// wantNumbers checks the numbers of the listed compensations, in their order.
func (g sagaRun) wantNumbers(want ...uint32) {
	g.t.Helper()
	var got []uint32
	for _, c := range view.Snapshot(g.a).RemainingCompensations(g.id) {
		got = append(got, c.Number)
	}
	if !slices.Equal(got, want) {
		g.t.Fatalf("got the compensations %v, want %v", got, want)
	}
	g.wantNotUndone(len(want))
}

// restartWithoutPaying restarts a subscription whose code finds that its month is already paid.
func (f scriptedSaga) restartWithoutPaying() {
	f.t.Helper()
	f.must(&command.RestartExecution{Exec: f.id})
	f.resume()
	f.report(command.AdvanceFunction{Then: command.ThenReturn})
}

func TestCompensateRunsAndDismissesOnlyTheNamedCompensations(t *testing.T) {
	f := newSubscription(t, command.HoldCompensations)
	g := f.saga
	f.play("+extra")
	f.must(&command.TerminateExecution{Exec: f.id, Reason: "enough"})
	f.archiveAndLoad()
	c := g.selection([]uint32{2, 4, 2}, []uint32{3})
	if dry, err := view.DryRun(view.Snapshot(f.a), nil, c); err != nil || dry.Rejection != nil || dry.Version != 2 {
		t.Fatalf("got the dry run %+v and %v, want 2 compensations", dry, err)
	}
	g.wantNumbers(4, 3, 2, 1)
	f.must(c)
	g.wantNumbers(2, 1) // The first one is running.
	wantRejected(t, f.do(g.selection(nil, []uint32{1})), command.Conflict, "is compensating")
	f.wantUndone("extra", "feb")
	f.wantEnd(types.Terminated, "enough")
	g.wantNumbers(1)
	g.wantTraced("dismissed 1 compensation: 3 (undo)")
	g.wantTraced("selected 2 compensations: 4 (undo) 2 (undo)")
	wantRejected(t, f.do(c), command.Conflict, "does not list compensation 2")
	wantRejected(t, f.do(g.selection([]uint32{1}, []uint32{3})), command.Conflict, "The listed numbers are 1")
	g.wantNumbers(1)
	wantRejected(t, f.do(&command.RestartExecution{Exec: f.id}), command.Conflict, "partly undone") // It would not repeat feb.
}

func TestCompensationKeepsItsNumberAndItsKeyWhenItFails(t *testing.T) {
	g := startSaga(t, workflow("s", undoable("a"), undoable("b"), undoable("c"), plainStep("bad")))
	g.succeed("a", "b", "c")
	g.failNext("bad")
	c, b, a := g.failUndo(), g.failUndo(), g.failUndo()
	g.wantNumbers(3, 2, 1)
	if got := view.Snapshot(g.a).RemainingCompensations(g.id)[0]; got.Key != c.Key.String() || got.Reason != "down" || got.Name != "undo" || got.CompensatedKey != c.CompensatedKey || got.CompensatedKey == "" {
		t.Errorf("got %+v, want the key %s and the reason of the failure", got, c.Key)
	}
	g.must(g.selection([]uint32{3}, nil))
	g.failUndo()
	g.wantNumbers(2, 1, 3)
	g.must(g.selection([]uint32{1, 2}, nil))
	g.mustPoll("undo")
	g.must(&command.TerminateExecution{Exec: g.id})
	g.wantNumbers(1, 3, 2)
	g.must(g.selection([]uint32{2}, nil))
	g.repeatUndo(b)
	g.wantNumbers(1, 3)
	g.must(&command.CompensateExecution{Exec: g.id})
	g.repeatUndo(a)
	g.repeatUndo(c)
	g.wantNumbers()
}

func TestRerunFromAFailedCompensationWarnsOfTheOthers(t *testing.T) {
	g := startSaga(t, workflow("s", undoable("a"), undoable("b"), plainStep("bad")))
	g.succeed("a", "b")
	g.failNext("bad")
	b, _ := g.failUndo(), g.failUndo()
	rerun := &command.RerunExecution{Exec: g.id, Task: b.Task}
	wantPlanWarning(t, g.dryPlan(rerun), "also runs 1 other compensation", true)
	g.must(g.selection(nil, []uint32{1}))
	wantPlanWarning(t, g.dryPlan(rerun), "other compensation", false)
}

func TestDismissalDoesNotRunAFinishedExecutionAgain(t *testing.T) {
	f := newSubscription(t, command.HoldCompensations)
	f.report(command.AdvanceFunction{Then: command.ThenFail})
	f.wantUndone("mar")
	f.archiveAndLoad()
	before := f.execution(f.id)
	wantRejected(t, f.do(&command.RetryExecution{Exec: f.id}), command.Conflict, "--dismiss NUMBERS")
	c := f.saga.selection(nil, []uint32{1, 2})
	if got := command.AuditActionOf(c); got != "execution.compensate.dismiss" {
		t.Errorf("got the audit action %q, want that of a dismissal", got)
	}
	f.must(c)
	if after := f.execution(f.id); after.Ended != before.Ended || after.Status != types.Failed {
		t.Errorf("got %+v, want the end of %+v", after, before)
	}
	f.archiveAndLoad()
	f.saga.wantNumbers()
	f.must(&command.RestartExecution{Exec: f.id})
}

func TestRunningSubscriptionCanDismissAnOldRefund(t *testing.T) {
	f := newSubscription(t, command.DiscardCompensations)
	f.report(command.AdvanceFunction{Then: command.ThenFail})
	f.failUndo()
	f.must(&command.RestartExecution{Exec: f.id})
	f.resume()
	f.report(command.AdvanceFunction{Then: command.ThenContinue, OnContinue: command.DiscardCompensations})
	f.resume()
	f.play("+apr")
	g := f.saga
	wantRejected(t, f.do(g.selection([]uint32{3}, nil)), command.Conflict, "--dismiss NUMBER")
	wantRejected(t, f.do(g.selection(nil, []uint32{4})), command.Conflict, "does not list compensation 4")
	f.must(g.selection(nil, []uint32{3}))
	g.wantNumbers()
	f.report(command.AdvanceFunction{Then: command.ThenFail})
	f.wantUndone("apr")
}

func TestRefundOfAnOldRunLeavesTheCurrentRoundInEffect(t *testing.T) {
	f := newSubscription(t, command.DiscardCompensations)
	f.report(command.AdvanceFunction{Then: command.ThenFail})
	refund := f.failUndo()
	f.must(&command.RestartExecution{Exec: f.id})
	f.resume()
	f.play("+apr")
	f.must(&command.TerminateExecution{Exec: f.id})
	c := f.saga.selection([]uint32{3}, nil)
	if warning, err := view.CompensateWarning(view.Snapshot(f.a), nil, c); err != nil || !strings.Contains(warning, "cannot be retried") {
		t.Errorf("got the warning %q and %v, want one about retries", warning, err)
	}
	f.must(c)
	f.repeatUndo(refund)
	f.wantUndone()
	f.saga.wantNumbers(4)
}

func TestDiscardRefusesToGuessWhetherARestartHasRepeatedAPayment(t *testing.T) {
	terminate := func(f scriptedSaga) { f.must(&command.TerminateExecution{Exec: f.id}) }
	failRefund := func(f scriptedSaga) { f.report(command.AdvanceFunction{Then: command.ThenFail}); f.failUndo() }
	for name, c := range map[string]struct {
		choice           command.OnContinue
		end              func(scriptedSaga)
		valid, duplicate string
	}{
		"terminated":    {command.DiscardCompensations, terminate, "--dismiss 3`", "--run 3`"},
		"refund failed": {command.DiscardCompensations, failRefund, "--dismiss 3`", "--run 3`"},
		"held":          {command.HoldCompensations, terminate, "--dismiss 1,2,3`", "--run 3 --dismiss 1,2`"},
		"kept":          {command.KeepCompensations, terminate, "--dismiss 1,2,3`", "--run 3 --dismiss 1,2`"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newSubscription(t, c.choice)
			c.end(f)
			f.restartWithoutPaying()
			f.archiveAndLoad()
			discard := &command.CompensateExecution{Exec: f.id, DiscardEarlierRounds: true}
			wantRejected(t, f.do(discard), command.Conflict,
				fmt.Sprintf("still valid, run `pawl execution compensate %s %s. If it must be undone, run `pawl execution compensate %[1]s %[3]s", f.id, c.valid, c.duplicate))
			warning, err := view.CompensateWarning(view.Snapshot(f.a), nil, &command.CompensateExecution{Exec: f.id})
			if err != nil || !strings.Contains(warning, "1 compensation from before a restart") || !strings.Contains(warning, "--dismiss") {
				t.Errorf("got the warning %q and %v, want one about the restart", warning, err)
			}
			discard.Undo = []uint32{3}
			f.must(discard)
			f.failUndo()
			f.must(&command.CompensateExecution{Exec: f.id, DiscardEarlierRounds: true}) // The operator has already named it.
			f.wantUndone("mar")
			f.saga.wantNumbers()
		})
	}
}

func TestDiscardRefusesToDeleteTheRefundOfAPossibleDuplicate(t *testing.T) {
	f := newScriptedSaga(t)
	f.play("+jan")
	f.must(&command.TerminateExecution{Exec: f.id})
	f.must(&command.RestartExecution{Exec: f.id})
	f.resume()
	f.play("+jan")
	f.must(&command.TerminateExecution{Exec: f.id})
	f.must(&command.RerunExecution{Exec: f.id, WorkflowInput: []byte(`{"month":2}`)})
	f.resume()
	f.report(command.AdvanceFunction{Then: command.ThenReturn})
	discard := &command.CompensateExecution{Exec: f.id, DiscardEarlierRounds: true}
	wantRejected(t, f.do(discard), command.Conflict, "--run 1 --dismiss 2`")
	discard.Undo = []uint32{1}
	if warning, err := view.CompensateWarning(view.Snapshot(f.a), nil, discard); err != nil || !strings.Contains(warning, "discards 1 compensation from before a rerun") {
		t.Errorf("got the warning %q and %v, want one about the rerun", warning, err)
	}
	f.must(discard)
	f.wantUndone("jan")
}

func TestDiscardRefusesToUndoTheEarlierRunOfAJSONWorkflow(t *testing.T) {
	g := startSaga(t, workflow("s", undoable("a"), undoable("b"), plainStep("bad")))
	g.succeed("a", "b")
	g.failNext("bad")
	g.mustPoll("undo")
	g.must(&command.TerminateExecution{Exec: g.id})
	g.must(&command.RestartExecution{Exec: g.id})
	g.succeed("a", "b", "bad")
	wantRejected(t, g.do(&command.CompensateExecution{Exec: g.id, DiscardEarlierRounds: true}), command.Conflict, "compensations 1,2")
	g.must(g.selection([]uint32{1}, []uint32{2}))
	g.wantUndone("a")
	g.wantStatus(types.Completed, `{"id":"bad"}`)
	g.wantNumbers()
}

func TestDismissedCompensationDoesNotCountAsUndone(t *testing.T) {
	t.Run("JSON restart", func(t *testing.T) {
		g := startSaga(t, workflow("s", undoable("a"), undoable("b")))
		g.succeed("a")
		g.failNext("b")
		g.succeed("undo")
		g.failUndo()
		g.must(g.selection(nil, []uint32{1}))
		if plan := g.dryPlan(&command.RestartExecution{Exec: g.id}); !plan.NeedsConfirmation {
			t.Errorf("got the plan %q, want one that needs confirmation", plan.Summary)
		}
	})
	t.Run("second restart", func(t *testing.T) {
		f := newScriptedSaga(t)
		f.play("pay!")
		f.must(&command.TerminateExecution{Exec: f.id})
		f.restartWithoutPaying()
		f.must(f.saga.selection(nil, []uint32{1}))
		wantPlanNote(t, f.dryPlan(&command.RestartExecution{Exec: f.id}), "a compensation was dismissed")
	})
	t.Run("JSON child", func(t *testing.T) {
		g := startSaga(t, workflow("c", undoable("a"), plainStep("bad")), workflow("p", childStep("child", "c")))
		l := g.mustPoll("a")
		g.complete(l, `{"id":"a"}`)
		g.failNext("bad")
		g.failUndo()
		g.must(sagaRun{g.twin, l.Task.Exec}.selection(nil, []uint32{1}))
		if dry, _ := view.DryRun(view.Snapshot(g.a), nil, &command.RetryExecution{Exec: g.id}); dry.Rejection == nil && !dry.Plan.NeedsConfirmation {
			t.Errorf("got the plan %q, want none that repeats the child's payment without confirmation", dry.Plan.Summary)
		}
	})
}

func TestInvalidSelectionOfCompensationsIsRejected(t *testing.T) {
	f := newSubscription(t, command.HoldCompensations)
	f.must(&command.TerminateExecution{Exec: f.id})
	for want, c := range map[string]command.CompensateExecution{
		"is also in run":     {Run: []uint32{1, 2}, Dismiss: []uint32{2}},
		"each above 0":       {Run: []uint32{0}},
		"at most 1000":       {Dismiss: slices.Repeat([]uint32{1}, command.MaxListedCompensations+1)},
		"cannot be combined": {Run: []uint32{1}, DiscardEarlierRounds: true},
		"needs run":          {Dismiss: []uint32{1}, Build: "shop/1"},
	} {
		c.Exec = f.id
		if rej := command.ValidateBody(&c); rej == nil || !strings.Contains(rej.Message, want) {
			t.Errorf("got %v, want %q", rej, want)
		}
	}
	f.a.Version, f.b.Version = command.Version18, command.Version18
	wantRejected(t, f.do(f.saga.selection([]uint32{1}, nil)), command.Conflict, "after all nodes are upgraded")
	f.saga.wantNumbers(3, 2, 1)
}
