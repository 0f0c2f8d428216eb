package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

func TestDelayedStartHasNoPermitOrTimeoutAndKeepsItsTime(t *testing.T) {
	w := newTwin(t)
	w.define(workflowWith("s", `"timeoutSeconds":5,"timeoutPolicy":"TIME_OUT_WF",`, plainStep("a"), plainStep("b")))
	policyRig{w}.policy(`"workflows":["s"],"concurrency":1,"onLimit":"REJECT"`)
	start := &command.StartExecution{Name: "s", Key: "k", Strategy: command.ReturnExisting, Delay: 20_000}
	g, at := sagaRun{twin: w, id: w.must(start).Exec}, w.now+start.Delay
	w.start("s", `{}`)
	rejected := sagaRun{twin: w, id: w.must(&command.StartExecution{Name: "s", Delay: 1000}).Exec}
	w.tick(1000)
	rejected.wantStatus(types.Failed, `"type":"Exhausted"`)
	w.tick(18_999)
	if x := w.execution(w.must(start).Exec); x.ID != g.id || x.DelayedUntil != at || x.Tasks != 0 {
		t.Fatalf("got %+v, want no task before %d", x, at)
	}
	g.wantWhy(explain.WhyStartDelay, "reset-callbacks")
	for _, b := range []command.Body{&command.SkipTask{Exec: g.id, Ref: "a"}, &command.JumpTo{Exec: g.id, Ref: "b"}, &command.UpgradeExecution{Exec: g.id}} {
		wantRejected(t, w.do(b), command.Conflict, "start")
	}
	w.tick(1)
	w.tick(4999)
	w.succeed("a")
	w.tick(1)
	g.wantStatus(types.TimedOut, "after 5 seconds")
}

func TestDelayedFunctionKeepsMessagesAndObeysOperations(t *testing.T) {
	f := newCallerRun(t)
	start := func(key string) types.ExecID {
		return f.must(&command.StartExecution{Name: "cart", Key: key, Delay: 1000}).Exec
	}
	paused, reset, canceled := start("c"), start(""), start("")
	f.must(&command.StartExecution{Name: "cart.add", Input: []byte(`{"key":"c","payload":3}`), Delay: 500})
	f.record(sendToCart(1))
	f.start("cart.add", `{"key":"c","payload":2}`)
	f.must(&command.PauseExecution{Exec: paused})
	f.must(&command.CancelExecution{Exec: canceled})
	f.must(&command.ResetCallbacks{Exec: reset, RetriesOnly: true})
	for _, b := range []command.Body{&command.ResetCallbacks{Exec: reset}, &command.RestartExecution{Exec: canceled}} {
		f.wantNotReady("cart")
		f.must(b)
		f.leased("cart")
	}
	f.tick(2000)
	f.wantNotReady("cart")
	f.wantUnread(paused, `{"n":1}`, `{"payload":2}`, `{"payload":3}`)
	f.must(&command.ResumeExecution{Exec: paused})
	f.tick(0)
	f.leased("cart")
}

func TestDelayOfAChildSurvivesARetryOfItsParentAndHoldsNoLock(t *testing.T) {
	for _, name := range []string{"cart", "Account.withdraw"} {
		f := newCallerRun(t)
		f.record(command.Call{Kind: def.CallChild, Ref: "c", Name: name, Millis: 1000, Input: []byte(accountInput("a", 1))},
			keyedCall(def.CallStart, "Account.deposit", "", accountInput("a", 2)))
		f.leased("Account.deposit").returns(`{}`)
		f.must(&command.TerminateExecution{Exec: f.id})
		f.tick(500)
		f.must(&command.RetryExecution{Exec: f.id})
		f.tick(499)
		f.wantNotReady(name)
		f.tick(1)
		f.leased(name).returns(`{}`)
		f.wantResult("c", state.CallCompleted, "")
	}
}

func TestDelaysAndSignalKeysNeedTheirStateVersion(t *testing.T) {
	f := newVersion13Run(t)
	wantRejected(t, f.do(&command.StartExecution{Name: "f", Delay: 1}), command.Conflict, "upgraded")
	wantRejected(t, f.do(&command.Signal{Exec: f.id, Ref: "a", Key: "k"}), command.Conflict, "upgraded")
	f.record(command.Call{Kind: def.CallChild, Ref: "f", Name: "f", Millis: 1000})
	f.leaseChild() // earlier versions ignore the delay
}
