package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

func withDurableRuns(t *testing.T, name string, test func(f durableRun)) {
	for _, archives := range []bool{false, true} {
		t.Run(fmt.Sprint(name, "/archives=", archives), func(t *testing.T) {
			f := newDurableRun(t)
			f.archives = archives
			test(f)
		})
	}
}

// paysInChild makes a call whose child completes one payment.
func (f durableRun) paysInChild(call, step command.Call) (durableRun, command.Leased) {
	f.t.Helper()
	f.makes(call)
	kid := f.next(call.Name)
	pay := kid.runs(step)
	kid.complete(pay, `{}`)
	return kid, pay
}

func TestForwardCallerReceivesOnlyTheDecisionsOfAChild(t *testing.T) {
	call := callNamed(def.CallChild, "kid")
	for _, then := range []command.Then{command.ThenFail, command.ThenCanceled} {
		withDurableRuns(t, fmt.Sprint("decision ", then), func(f durableRun) {
			kid, _ := f.paysInChild(call, localStep("pay"))
			if then == command.ThenCanceled {
				kid.cancel()
			}
			kid.ends(then)
			f.wantOutcome("kid", state.CallFailed)
		})
	}
	withDurableRuns(t, "on_error", func(f durableRun) {
		kid, _ := f.paysInChild(raising(call), localStep("pay"))
		kid.operates(&command.TerminateExecution{Exec: kid.id})
		f.wantOutcome("kid", state.CallFailed)
	})
	withDurableRuns(t, "terminated", func(f durableRun) {
		compensated := call
		compensated.CompensatedBy = "old"
		kid, _ := f.paysInChild(compensated, localStep("pay"))
		kid.operates(&command.TerminateExecution{Exec: kid.id})
		f.wantRemedy(explain.WhyStalled, false, command.ResolveResult, command.ResolveError)
		f.retries()
		f.must(&command.ResolveParked{Action: command.ResumeParked, Exec: f.id})
		f.wantEmptyQueue("kid.v1")
		f.resolves("kid", command.ResolveResult)
		f.ends(command.ThenFail)
		f.mustPoll("old.v1")
	})
	withDurableRuns(t, "terminated before any effect", func(f durableRun) {
		f.makes(keyedChild("kid", "k"))
		f.operates(&command.TerminateExecution{Exec: f.next("kid").id})
		f.wantRemedy(explain.WhyStalled, false, command.ResolveError, command.ResolveAgain)
		f.resolves("kid", command.ResolveAgain)
		f.next("kid").ends(command.ThenReturn)
		f.wantOutcome("kid", state.CallCompleted)
	})
}

func TestForwardCallTakesTheResultOfARepairedClassicChild(t *testing.T) {
	for _, givenUp := range []bool{false, true} {
		withDurableRuns(t, fmt.Sprint("given up=", givenUp), func(f durableRun) {
			f.taskType(`{"name":"pay","retryCount":0}`)
			f.makes(callNamed(def.CallChild, "old"))
			old := f.next("old")
			pay := old.pays(payIn("pay"))
			f.failLease(pay, false)
			old.failBy("pay")
			f.archiveFinished()
			if f.wantRemedy(explain.WhyStalled, false, command.ResolveResult, command.ResolveError); givenUp {
				f.resolves("old", command.ResolveError)
				old.load(old.id)
				wantRejected(f.t, f.do(&command.RetryExecution{Exec: old.id}), command.Conflict, "forward-only parent")
				return
			}
			old.operates(&command.RetryExecution{Exec: old.id, Confirmation: command.Confirmation{RequireConfirmation: true}})
			f.wantConflict(f.resolution("old", command.ResolveError))
			f.complete(f.wantSameKey(pay), `{}`)
			old.resume()
			old.returns(`{}`)
			f.wantOutcome("old", state.CallCompleted)
		})
	}
}

func TestForwardChildWaitsForItsDeployment(t *testing.T) {
	for _, kind := range []def.CallKind{def.CallChild, def.CallStart} {
		f := newDurableRun(t)
		f.makes(callNamed(kind, "later"))
		for range 8 {
			f.tick(480_000)
		}
		f.wantStalledCall(true)
		f.must(registerDurable("later"))
		f.tick(480_000)
		if f.next("later"); f.execution(f.id).Stalled {
			t.Fatalf("kind %d: the caller is still stalled", kind)
		}
	}
}

func TestForwardKeyedChildIsReplacedOnlyIfItHasLeftNothing(t *testing.T) {
	withDurableRuns(t, "refunded", func(f durableRun) {
		keys := map[string]bool{}
		for range 3 {
			kid, pay := f.another().paysInChild(keyedChild("kid", "k"), refundedStep("pay"))
			kid.ends(command.ThenFail)
			f.complete(f.mustPoll("undo"), `{}`)
			f.archiveFinished()
			keys[fmt.Sprint(pay.Key)] = true
		}
		if len(keys) != 3 {
			f.t.Fatalf("got the keys %v, want three", keys)
		}
	})
	withDurableRuns(t, "paid", func(f durableRun) {
		kid, _ := f.paysInChild(keyedChild("kid", "k"), localStep("pay"))
		kid.ends(command.ThenFail)
		second := f.another()
		second.makes(keyedChild("kid", "k"))
		second.wantOutcome("kid", state.CallFailed)
	})
	withDurableRuns(t, "declined after a lost response", func(f durableRun) {
		f.makes(keyedChild("kid", "k"))
		kid := f.next("kid")
		f.failLease(kid.runs(localStep("pay")), false)
		f.retries()
		f.failNext("pay")
		kid.ends(command.ThenFail)
		second := f.another()
		second.makes(keyedChild("kid", "k"))
		second.wantOutcome("kid", state.CallFailed)
		if r := f.wantRemedy(explain.WhyUnknownOutcome, false, command.ResolveHappened, command.ResolveNotHappened); r.Remedy.Key != "" || !strings.Contains(r.Text, "why "+kid.id.String()) {
			f.t.Fatalf("got %q, want the child instead of its key", r.Text)
		}
		if f.ends(command.ThenContinue); strings.Contains(f.explanation(), "idempotency key") {
			f.t.Fatalf("got %q, want no question about the child's key", f.explanation())
		}
		kid.resolves("pay", command.ResolveNotHappened)
		f.another().paysInChild(keyedChild("kid", "k"), localStep("pay"))
	})
}

func TestForwardKeyedChildWithASuppliedResultIsNeverReplaced(t *testing.T) {
	for _, verdictFirst := range []bool{false, true} {
		withDurableRuns(t, fmt.Sprint("verdict first=", verdictFirst), func(f durableRun) {
			f.makes(keyedChild("kid", "k"))
			kid := f.next("kid")
			f.failLease(kid.runs(localStep("pay")), false)
			if kid.operates(&command.TerminateExecution{Exec: kid.id}); verdictFirst {
				kid.resolves("pay", command.ResolveNotHappened)
			}
			f.wantConflict(&command.ResolveParked{Action: command.CompleteParked, Exec: f.id, Ref: "kid", Result: []byte(`{}`)})
			if kid.operates(f.resolution("kid", command.ResolveResult)); !verdictFirst {
				kid.resolves("pay", command.ResolveNotHappened)
			}
			f.another().makes(keyedChild("kid", "k"))
			f.wantEmptyQueue("kid.v1")
			kid.load(kid.id)
			item := f.must(&command.Bulk{Verb: command.BulkRetry, IDs: []types.ExecID{kid.id}}).Items[0]
			wantRejected(f.t, command.Result{Rejection: item.Rejection}, command.Conflict, "an operator has supplied")
		})
	}
}

func TestForwardVerdictsThatDisagreeDoNotFreeAKey(t *testing.T) {
	// abandons returns a terminated child whose payment has an unknown outcome. Its caller has received the error.
	abandons := func(caller durableRun, call command.Call) durableRun {
		caller.makes(raising(call))
		kid := caller.next("kid")
		caller.failLease(kid.runs(localStep("pay")), false)
		kid.operates(&command.TerminateExecution{Exec: kid.id})
		return kid
	}
	for _, childFirst := range []bool{false, true} {
		resolveBoth := func(caller, kid durableRun, ofCall, ofStep command.Resolution) {
			if childFirst {
				kid.resolves("pay", ofStep)
			}
			kid.load(kid.id)
			if caller.resolves("kid", ofCall); !childFirst {
				kid.resolves("pay", ofStep)
			}
			caller.another().makes(keyedChild("kid", "k"))
			caller.wantEmptyQueue("kid.v1")
		}
		withDurableRuns(t, fmt.Sprint("the keyed call has happened, child first=", childFirst), func(f durableRun) {
			resolveBoth(f, abandons(f, keyedChild("kid", "k")), command.ResolveHappened, command.ResolveNotHappened)
		})
		withDurableRuns(t, fmt.Sprint("a step below has happened, child first=", childFirst), func(f durableRun) {
			f.makes(keyedChild("kid", "k"))
			keyed := f.next("kid")
			below := abandons(keyed, callNamed(def.CallChild, "kid"))
			keyed.ends(command.ThenFail)
			resolveBoth(keyed, below, command.ResolveNotHappened, command.ResolveHappened)
		})
	}
}

func TestForwardCallAboveAKeyedChildAcceptsNoResult(t *testing.T) {
	withDurableRuns(t, "nothing is left", func(f durableRun) {
		f.makes(callNamed(def.CallChild, "kid"))
		kid := f.next("kid")
		kid.makes(keyedChild("kid", "k"))
		f.next("kid").ends(command.ThenFail)
		kid.operates(&command.TerminateExecution{Exec: kid.id})
		f.wantRemedy(explain.WhyStalled, false, command.ResolveError, command.ResolveAgain)
	})
	withDurableRuns(t, "joined", func(f durableRun) {
		kid, _ := f.paysInChild(keyedChild("kid", "batch"), localStep("pay"))
		second := f.another()
		second.makes(keyedChild("kid", "batch"))
		kid.makes(keyedChild("kid", "k"))
		f.next("kid").ends(command.ThenFail)
		kid.operates(&command.TerminateExecution{Exec: kid.id})
		for _, caller := range []durableRun{f, second} {
			caller.wantRemedy(explain.WhyStalled, false, command.ResolveError, command.ResolveAgain)
		}
	})
}

func TestForwardCallGetsNoOutcomeWhileItsTerminatedChildMayRun(t *testing.T) {
	withDurableRuns(t, "terminated", func(f durableRun) {
		f.makes(callNamed(def.CallChild, "kid"))
		kid := f.next("kid")
		f.taskType(`{"name":"pay","responseTimeoutSeconds":86400}`)
		kid.runs(localStep("pay"))
		kid.operates(&command.TerminateExecution{Exec: kid.id})
		f.wantRemedy(explain.WhyStalled, false)
		f.tick(parkedDay)
		f.wantRemedy(explain.WhyStalled, false, command.ResolveResult, command.ResolveError)
	})
}

func TestForwardRegistrationAndKeyedChildExcludeEachOther(t *testing.T) {
	keyed, undo := keyedChild("old", "k"), undoOf("x")
	refuses := func(f durableRun, c command.Call) {
		t.Helper()
		wantRejected(t, f.tries(command.AdvanceFunction{Calls: []command.Call{c}}), command.Conflict, "could join the child")
	}
	for _, nested := range []bool{false, true} {
		for _, keyedFirst := range []bool{false, true} {
			f := newDurableRun(t)
			caller := f
			if f.complete(f.runs(localStep("pay")), `{}`); nested {
				f.makes(callNamed(def.CallChild, "kid"))
				caller = f.next("kid")
			}
			if !keyedFirst {
				f.makes(undo)
				refuses(caller, keyed)
				continue
			}
			caller.makes(keyed)
			refuses(f, undo)
			declared := undo
			declared.Replaces = "pay"
			f.makes(declared)
		}
	}
}

func TestForwardRetryReachesAnyDepth(t *testing.T) {
	f := newDurableRun(t)
	f.taskType(`{"name":"pay","retryCount":1}`)
	kid := f
	for range explain.MaxDepth + 2 {
		kid.makes(callNamed(def.CallChild, "kid"))
		kid = f.next("kid")
	}
	kid.makes(localStep("pay"))
	pay := kid.keepsFailing("pay", 2)
	if r := f.wantStalledStep(true); r.Task.Exec != kid.id {
		t.Fatalf("got %+v, want the stall of %s", r, kid.id)
	}
	f.retries()
	f.wantSameKey(pay)
	f.wantEnd(types.Running, "")
}

func TestForwardCallBehindALockNamesTheStalledHolder(t *testing.T) {
	f := newDurableRun(t)
	method := registerDurable("E.m")
	method.Entity = "E"
	f.must(method)
	f.start("E.m", string(entityInput("a")))
	holder := f.next("E.m")
	wantRejected(t, holder.tries(command.AdvanceFunction{Then: command.ThenContinue}), command.Conflict, "a method cannot continue")
	holder.reports(command.AdvanceFunction{Calls: []command.Call{localStep("pay")}, Then: command.ThenSuspend})
	f.keepsFailing("pay", 6)
	f.makes(command.Call{Kind: def.CallChild, Ref: "E.m", Name: "E.m", Input: entityInput("a")})
	if r := f.wantStalledStep(true); r.Task.Exec != holder.id {
		t.Fatalf("got %+v, want the stall of %s", r, holder.id)
	}
	f.operates(&command.TerminateExecution{Exec: holder.id})
	if f.operates(&command.TerminateExecution{Exec: f.next("E.m").id}); !strings.Contains(f.explanation(), "`pawl entity set`") {
		t.Fatalf("got %q, want a warning about the entity's state", f.explanation())
	}
}
