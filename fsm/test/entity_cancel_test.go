package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

const withdrawal = "Account.withdraw"

// methodRun is a function that has called Account.withdraw for the key a.
type methodRun struct {
	callerRun
	method callerRun
	strict bool
}

func newMethodRun(t *testing.T) methodRun { return callWithdrawal(newCallerRun(t), "") }

func callWithdrawal(f callerRun, compensation string) methodRun {
	c := keyedCall(def.CallChild, withdrawal, "", accountInput("a", 30))
	c.CompensatedBy = compensation
	f.record(c)
	return methodRun{callerRun: f, method: f.leased(withdrawal), strict: true}
}

func depositTo(kind def.CallKind, account string, n int) command.Call {
	return keyedCall(kind, fmt.Sprint("Account.deposit__", n), "", accountInput(account, n))
}

func (f methodRun) calls(calls ...command.Call) []command.CallReceipt {
	f.t.Helper()
	return f.method.report(command.AdvanceFunction{Strict: f.strict, Calls: calls}).Receipts
}

func (f methodRun) commits() {
	f.t.Helper()
	f.method.report(command.AdvanceFunction{Strict: f.strict, Then: command.ThenReturn, EntityState: []byte(`{"n":70}`)})
	if x, _ := view.Snapshot(f.a).Entity("Account", "a"); string(x.State) != `{"n":70}` {
		f.t.Fatalf("got the state %q, want the method's", x.State)
	}
}

func (f methodRun) fails() {
	f.t.Helper()
	f.method.report(command.AdvanceFunction{Strict: f.strict, Then: command.ThenFail})
}

func (f methodRun) wantInterrupted(want bool) {
	f.t.Helper()
	if x := f.execution(f.method.id); (x.Canceling || x.Compensating || x.Status.Terminal()) != want {
		f.t.Fatalf("got %s with canceling %t, want an interruption: %t", x.Status, x.Canceling, want)
	}
}

// remaining returns the remaining effects of an execution, and checks that the search and the output agree with them.
func (f methodRun) remaining(id types.ExecID) (list []string) {
	f.t.Helper()
	x := f.execution(id)
	for _, c := range x.Uncertain.Newest {
		if c.Kind == state.RemainingEffect {
			list = append(list, c.Ref+" "+c.Outcome.String())
		}
	}
	page, err := view.Snapshot(f.a).Search(view.Query{Where: fmt.Sprintf("workflowId = '%s' AND remainingEffects = %d", id, len(list))})
	if len(page.Items) != 1 || x.Status.Terminal() && x.Status != types.Completed && strings.Count(string(x.Output), `"outcome"`) != len(list) {
		f.t.Fatalf("got %d search results (%v) and the output %s, want them to match %q", len(page.Items), err, x.Output, list)
	}
	return list
}

func (f methodRun) wantRemaining(want ...string) {
	f.t.Helper()
	for _, id := range []types.ExecID{f.method.id, f.id} {
		if got := f.remaining(id); !slices.Equal(got, want) {
			f.t.Fatalf("execution %s: got the remaining effects %q, want %q", id, got, want)
		}
	}
}

func TestStrictMethodFinishesAfterItsCallerStopsWaiting(t *testing.T) {
	for name, stop := range map[string]func(f methodRun, root callerRun){
		"lost race":              func(f methodRun, _ callerRun) { f.report(command.AdvanceFunction{Drops: []string{withdrawal}}) },
		"return":                 func(f methodRun, _ callerRun) { f.returns(`{}`) },
		"failure":                func(f methodRun, _ callerRun) { f.raises("Error") },
		"two cancellations":      func(f methodRun, _ callerRun) { f.cancel(); f.cancel() },
		"direct cancellation":    func(f methodRun, _ callerRun) { f.method.cancel() },
		"deletion":               func(f methodRun, _ callerRun) { f.must(&command.DeleteExecution{Exec: f.id, Force: true}) },
		"canceled grandparent":   func(_ methodRun, root callerRun) { root.cancel() },
		"terminated grandparent": func(f methodRun, root callerRun) { f.must(&command.TerminateExecution{Exec: root.id}) },
	} {
		t.Run(name, func(t *testing.T) {
			root := newCallerRun(t)
			root.record(callNamed(def.CallChild, "f"))
			f := callWithdrawal(root.leased("f"), "")
			pay := f.calls(localStep("pay"))[0]
			stop(f, root)
			f.method.wantNotice(pay, command.LeaseNotice{})
			if got := f.method.explanation(); !strings.Contains(got, "is deferred") {
				t.Errorf("got %q, want a deferred cancellation", got)
			}
			f.method.finish(pay, `{}`)
			f.method.finish(f.calls(localStep("receipt"))[0], `{}`)
			f.commits()
		})
	}
}

func TestLateMethodIsCompensatedOrListedAndNotRepeated(t *testing.T) {
	f := callWithdrawal(newCallerRun(t), "Account.deposit")
	f.method.finish(f.calls(localStep("pay"))[0], `{}`)
	f.report(command.AdvanceFunction{Drops: []string{withdrawal}, Then: command.ThenFail})
	f.commits()
	f.leased("Account.deposit").returns(`{}`)
	f.wantEnd(types.Failed, "")

	for _, retryFirst := range []bool{false, true} {
		f = newMethodRun(t)
		f.method.finish(f.calls(localStep("pay"))[0], `{}`)
		f.must(&command.TerminateExecution{Exec: f.id})
		if f.wantUncertain("unknown " + withdrawal); !retryFirst {
			f.commits()
		}
		if f.must(&command.RetryExecution{Exec: f.id}); retryFirst {
			f.calls(signalWait("approval"))
			f.wantInterrupted(false)
			f.commits()
		}
		f.wantNotReady(withdrawal)
		f.wantResult(withdrawal, state.CallCompleted, "")
		f.wantUncertain()
	}
}

func TestDeferredCancellationReachesAMethodThatOnlyWaits(t *testing.T) {
	f := newMethodRun(t)
	pay := f.calls(localStep("pay"), command.Call{Kind: def.CallSleep, Ref: "sleep", Name: "sleep", Millis: 1 << 40})[0]
	f.returns(`{}`)
	f.method.finish(pay, `{}`)
	f.wantInterrupted(false)
	f.calls()
	f.wantInterrupted(true)
	f.tick(2 * state.UsualStay) // The caller must not be archived before its method ends.
	f.must(&command.TerminateExecution{Exec: f.method.id})
	f.wantRemaining("pay COMPLETED")
}

func TestTimeLimitsAndForceInterruptAStrictMethod(t *testing.T) {
	for _, name := range []string{"f", withdrawal, "force the caller", "force the method"} {
		root := newCallerRun(t)
		if d, ok := build.LookupDefinition(root.a, name, 0); ok {
			source := render.PlanNamed(root.a, d.Name, 0).Source
			root.must(&command.PutDefinition{Source: []byte(`{"timeoutSeconds":2,"timeoutPolicy":"TIME_OUT_WF",` + string(source[1:])), Overwrite: true})
		}
		root.start("f", `{}`)
		f := callWithdrawal(root.leased("f"), "")
		f.method.finish(f.calls(localStep("pay"))[0], `{}`)
		f.calls(throughQueue(localStep("receipt")))
		f.cancel()
		switch f.tick(2000); name {
		case "force the caller":
			f.force()
		case "force the method":
			f.method.force()
		}
		f.wantRemaining("pay COMPLETED")
	}
}

func TestJSONCallerOfAStrictMethod(t *testing.T) {
	for _, timesOut := range []bool{false, true} {
		f := methodRun{callerRun: newCallerRun(t), strict: true}
		f.define(`{"name":"w","timeoutSeconds":2,"timeoutPolicy":"TIME_OUT_WF","tasks":[{"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW",
			"inputParameters":{"entityKey":"a"},"subWorkflowParam":{"name":"Account.withdraw"}}]}`)
		f.id = f.start("w", `{}`)
		f.method = f.leased(withdrawal)
		if f.method.finish(f.calls(localStep("pay"))[0], `{}`); timesOut {
			f.tick(2000)
			f.wantInterrupted(true)
			f.fails()
			f.wantRemaining("pay COMPLETED")
			continue
		}
		f.cancel()
		f.commits()
		f.wantUncertain("unknown " + withdrawal)
		f.must(&command.RetryExecution{Exec: f.id})
		f.wantEnd(types.Completed, "")
		f.wantUncertain()
	}
}

func TestMethodAndItsCallerListRemainingEffects(t *testing.T) {
	f := newMethodRun(t)
	f.strict = false
	f.calls(depositTo(def.CallChild, "b", 1), depositTo(def.CallChild, "b", 2))
	f.leased("Account.deposit").returns(`{}`)
	inner := f.leased("Account.deposit")
	inner.finish(inner.record(localStep("fee"), undoOf("1"))[0], `{}`)
	inner.raises("Error")
	f.complete(f.mustPoll("undo"), `{}`)
	f.method.finish(f.calls(declaresUndo("reserve"))[0], `{}`)
	pay := f.calls(localStep("pay"))[0]
	f.must(&command.TerminateExecution{Exec: f.method.id})
	f.failBy(withdrawal)
	f.wantRemaining("fee POSSIBLY_UNDONE", "Account.deposit__1 COMPLETED", "reserve COMPLETED", "pay UNKNOWN")

	f.method.finish(pay, `{}`)
	f.must(&command.CompensateExecution{Exec: f.method.id})
	f.complete(f.mustPoll("undo"), `{}`)
	f.wantRemaining("fee POSSIBLY_UNDONE", "Account.deposit__1 COMPLETED", "pay UNKNOWN")
	if p := f.dryPlan(&command.RestartExecution{Exec: f.method.id}); !p.NeedsConfirmation || !strings.Contains(p.Summary, "Account.deposit") {
		t.Errorf("got the plan %q, want a confirmation of the repeated deposit", p.Summary)
	}
}

func TestUnservedMethodStalls(t *testing.T) {
	for served, after := range map[command.Queue]types.Millis{"E.n.v1": state.ActiveFor, "f.v1": function.WorkerRestartTime, "E.m.v1": 1 << 40} {
		w := newEntityRig(newTwin(t))
		id, other := w.enqueue("a"), w.enqueue("b")
		for waited := state.ActiveFor; waited <= function.WorkerRestartTime; waited += state.ActiveFor {
			w.now += state.ActiveFor
			w.apply(&command.Entry{Work: command.MaxWork, Seen: []command.Queue{served}})
			if page, _ := view.Snapshot(w.a).Search(view.Query{Where: "stalled = true"}); (len(page.Items) == 2) != (waited >= after) {
				t.Fatalf("with a worker for %s: got %d stalled calls after %d ms, want them from %d ms", served, len(page.Items), waited, after)
			}
		}
		if after <= function.WorkerRestartTime {
			policyRig(w).wantWhy(id, explain.WhyStalled, "cancel --force "+id.String())
			w.wantBlocked(w.enqueue("a"), "is stalled")
		}
		w.must(&command.CancelExecution{Exec: id, Force: true})
		if w.next(`{}`); w.execution(other).Stalled || w.execution(id).Status != types.Terminated {
			t.Error("a call is still stalled after its lease or its cancellation")
		}
	}
}
