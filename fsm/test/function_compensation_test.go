package fsm_test

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

func TestServerRunsTheCompensationsOfAFunctionNewestFirst(t *testing.T) {
	f := newProtocol2Run(t)
	r := f.record(undoOf("a"), declaresUndo("b"))
	if task, _ := view.Snapshot(f.a).Task(types.TaskID{Exec: f.id, Serial: r[0].ID}); task.Name == "undo" || task.Type == "undo" || task.Kind != def.CompensationType {
		t.Errorf("the registration looks like a run of its step: %+v", task)
	}
	f.report(command.AdvanceFunction{Done: f.done(r[1], `{}`), Calls: []command.Call{undoOf("c")}, Then: command.ThenFail, Reason: "declined"})
	f.wantUndone("c", "b", "a")
	f.wantCalls("undo.a completed", "b completed 1", "undo.c completed", "undo completed", "undo__2 completed", "undo__3 completed")
	f.wantEnd(types.Failed, "declined")
	f.wantUnconfirmed()
}

func TestDeclaredCompensationCoversEveryDispatchedAttemptOnce(t *testing.T) {
	f := newProtocol2Run(t)
	pay := f.record(declaresUndo("pay"), throughQueue(declaresUndo("undispatched")))[0]
	f.failStep(pay, false)
	f.tick(1000)
	f.mustPoll("pay")
	f.then(command.ThenFail)
	f.wantUndone()
	f.tick(10_000) // the worker is lost
	l := f.mustPoll("undo")
	if l.CompensatedKey != pay.Key || l.Key.String() == pay.Key || !l.Step || string(l.Input) != `{"id":"pay"}` {
		t.Errorf("got %+v, want a step with the input and the compensated key %s", l, pay.Key)
	}
	f.complete(l, `{}`)
	f.wantUnconfirmed()
}

func TestRegistrationReplacesADeclaredCompensation(t *testing.T) {
	f := newProtocol2Run(t)
	undo := undoOf("explicit")
	undo.Replaces = "pay"
	f.report(command.AdvanceFunction{Done: f.done(f.record(declaresUndo("pay"))[0], `{}`), Calls: []command.Call{undo}, Then: command.ThenFail})
	f.wantUndone("explicit")
}

func TestRepeatOfADroppedStepIsUndoneOnce(t *testing.T) {
	f := newProtocol2Run(t)
	first := f.record(declaresUndo("pay"))[0]
	f.finish(f.report(command.AdvanceFunction{Drops: []string{"pay"}, Calls: []command.Call{declaresUndo("pay__2")}}).Receipts[0], `{}`)
	f.finish(first, `{}`)
	f.then(command.ThenFail)
	f.wantUndone("pay")
}

func TestCompensationWaitsForADroppedAttempt(t *testing.T) {
	f := newProtocol2Run(t)
	r := f.record(undoOf("pay"), localStep("pay"), localStep("flaky"))
	for range 2 {
		f.report(command.AdvanceFunction{Drops: []string{"pay", "flaky"}})
	}
	f.wantCalls("undo.pay completed", "pay dropped", "flaky dropped")
	f.wantNotice(r[1], command.LeaseNotice{Dropped: true})
	wantRejected(t, f.tryReport(command.AdvanceFunction{Then: command.ThenSuspend}), command.Conflict, "no open call")
	f.failStep(r[2], false)
	f.then(command.ThenFail)
	f.wantUndone()
	f.finish(r[1], `{}`)
	f.wantUndone("pay")
	f.wantUnconfirmed("pay", "flaky")
}

func TestReturnNeitherCompensatesNorWaitsForADroppedAttempt(t *testing.T) {
	f := newProtocol2Run(t)
	f.record(undoOf("a"), declaresUndo("pay"))
	f.report(command.AdvanceFunction{Drops: []string{"pay"}, Then: command.ThenReturn})
	f.wantEnd(types.Completed, "")
	f.wantUndone()
}

func TestChildThatReturnsCompensatesOnlyIfItWasAbandoned(t *testing.T) {
	for name, c := range map[string]command.AdvanceFunction{"dropped": {Drops: []string{"f"}}, "parent failed": {Then: command.ThenFail},
		"interrupted": {Interrupts: []string{"f"}}, "caught": {Interrupts: []string{"f"}}} {
		t.Run(name, func(t *testing.T) {
			parent := newProtocol2Run(t)
			parent.record(undoOf("parent"), callNamed(def.CallChild, "f"))
			child := parent.leaseChild()
			pay := child.record(localStep("pay"))[0]
			parent.report(c)
			parent.wantUndone()
			child.finish(pay, `{}`)
			if name == "caught" {
				child.record(command.Call{Kind: def.CallStep, Ref: "ship", Name: "ship", Interrupted: true})
			}
			child.then(command.ThenReturn, undoOf("child"))
			switch name {
			case "interrupted":
				parent.wantUndone("child")
				child.wantEnd(types.Terminated, "")
				return
			case "caught":
				parent.wantCalls("undo.parent completed", "f completed 1")
				parent.wantUndone()
				return
			case "dropped":
				parent.then(command.ThenFail)
			}
			parent.wantUndone("child", "parent")
			child.wantEnd(types.Terminated, "")
		})
	}
}

func TestContinueRunsEarlierCompensationsOnlyIfItKeepsThem(t *testing.T) {
	for choice, want := range map[command.OnContinue][]string{command.HoldCompensations: {"new"}, command.KeepCompensations: {"new", "old"}, command.DiscardCompensations: {"new"}} {
		f := newProtocol2Run(t)
		f.report(command.AdvanceFunction{Calls: []command.Call{undoOf("old")}, Then: command.ThenContinue, OnContinue: choice})
		f.resume()
		f.then(command.ThenFail, undoOf("new"))
		f.wantUndone(want...)
		if output := string(f.execution(f.id).Output); strings.Contains(output, "undo.old") != (choice == command.HoldCompensations) {
			t.Errorf("choice %d: got the output %s, want only a held compensation listed", choice, output)
		}
	}
}

func TestLastRoundIsNotRestartedAfterEarlierRoundsWereUndone(t *testing.T) {
	for _, choice := range []command.OnContinue{command.HoldCompensations, command.KeepCompensations} {
		f := newProtocol2Run(t)
		f.report(command.AdvanceFunction{Calls: []command.Call{undoOf("old")}, Then: command.ThenContinue, OnContinue: choice})
		f.resume()
		if f.then(command.ThenFail); choice == command.HoldCompensations {
			f.must(&command.CompensateExecution{Exec: f.id})
		}
		f.wantUndone("old")
		wantRejected(t, f.do(&command.RestartExecution{Exec: f.id}), command.Conflict, "earlier rounds were undone")
		wantRejected(t, f.do(&command.RerunExecution{Exec: f.id}), command.Conflict, "earlier rounds were undone")
		f.must(&command.RerunExecution{Exec: f.id, WorkflowInput: []byte(`{"round":1}`)})
	}
}

func TestContinueWaitsForADroppedAttemptOnlyIfItKeepsCompensations(t *testing.T) {
	f := newProtocol2Run(t)
	f.record(localStep("slow"))
	f.report(command.AdvanceFunction{Drops: []string{"slow"}, Then: command.ThenContinue})
	f.wantCalls()
	f.resume()
	pay := f.record(declaresUndo("pay"))[0]
	next := command.AdvanceFunction{Drops: []string{"pay"}, Then: command.ThenContinue, OnContinue: command.KeepCompensations}
	f.report(next)
	f.wantCalls("pay dropped")
	f.finish(pay, `{}`)
	f.resume()
	f.report(next)
	f.wantCalls()
	f.tick(10_000)
	f.force()
	f.wantUndone("pay")
}

func TestServerFinishesTheCompensationsOfAProtocol1Worker(t *testing.T) {
	for _, then := range []command.Then{command.ThenFail, command.ThenReturn, command.ThenContinue} {
		f := startFunctionInVersion12(t)
		undo := func(ref, id string) command.CallReceipt {
			return f.call(command.Call{Kind: def.CallStep, Ref: ref, Name: "undo", Digest: 7, Input: undoOf(id).Input, Local: true, Compensation: true})[0]
		}
		f.finish(undo("undo", "c"), `{}`)
		open := undo("undo__2", "b")
		f.must(&command.RaiseVersion{To: command.Newest})
		if r := f.record(undoOf("a"), undoOf("b"), undoOf("c"), localStep("ship")); r[3].Lease != 0 {
			t.Fatal("a new step runs after a compensation")
		}
		f.then(then)
		f.wantUndone()
		f.failStep(open, false)
		f.tick(1000)
		f.wantUndone("b", "a")
		f.wantEnd(types.Failed, "")
	}
}

func TestRegistrationsSurviveTheArchive(t *testing.T) {
	w, past := leavers(t)
	w.must(&command.RegisterFunction{Name: "f", Version: 1})
	f := protocol2Run{w.startFunction("f")}
	large := undoOf(strings.Repeat("x", 200<<10))
	large.Ref = "large"
	f.record(large, declaresUndo("pay"), localStep("mail"))
	f.report(command.AdvanceFunction{Drops: []string{"pay"}})
	f.must(&command.TerminateExecution{Exec: f.id})
	f.wantEnd(types.Terminated, `"taskReferenceName":"mail"`)
	f.archiveAll()
	f.recall(past.kept[f.id])
	f.must(&command.RetryExecution{Exec: f.id})
	f.wantCalls("large completed", "pay dropped", "mail open")
	f.resume()
	f.then(command.ThenFail)
	f.tick(10_000) // the leases of the terminated attempts expire
	f.wantUndone("pay", strings.Repeat("x", 200<<10))
}

func TestRegistrationsAreLimitedInSize(t *testing.T) {
	f := newProtocol2Run(t)
	f.record(undoOf("a"))
	e, _ := f.a.Find(f.id)
	c := undoOf("b")
	c.Input = make([]byte, flow.MaxCompensationBytes)
	wantRejected(t, command.Result{Rejection: function.AdmitCall(f.a, e, &c)}, command.Exhausted, "recorded compensations")
}
