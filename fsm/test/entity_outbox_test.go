package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// started returns the id that a detached call has returned to the method.
func (f methodRun) started(ref string) types.ExecID {
	f.t.Helper()
	f.method.wantResult(ref, state.CallCompleted, "workflowId")
	id, _ := types.ParseExecID((&command.ObjectReader{In: f.method.recorded(ref).Output}).Text("workflowId"))
	return id
}

func (f methodRun) openCart() types.ExecID {
	return f.must(&command.StartExecution{Name: "cart", Key: "c"}).Exec
}

func detachedRequest() command.Call {
	return keyedCall(def.CallStart, "cart.add", "", `{"key":"c","payload":2}`)
}

func TestDetachedCallsCommitWithTheState(t *testing.T) {
	f := newMethodRun(t)
	f.requireSchemaCheck("cart.add")
	cart, timer := f.openCart(), depositTo(def.CallStart, "c", 2)
	timer.Millis = 5000
	f.calls(sendToCart(1), detachedRequest(), sendToCart(3), depositTo(def.CallStart, "b", 1), timer)
	id := f.started("Account.deposit__1")
	f.must(&command.ResetCallbacks{Exec: id})
	f.tick(1000)
	f.wantNotReady("Account.deposit")
	f.wantUnread(cart)
	f.start(withdrawal, accountInput("a", 1))
	f.commits()
	f.wantNotReady(withdrawal) // The lock is held until the request has passed its schema check.
	f.passSchemaChecks()
	f.tick(function.SendRetryDelay)
	f.wantUnread(cart, `{"n":1}`, `{"payload":2}`, `{"n":3}`)
	if got := f.leased("Account.deposit").id; got != id {
		t.Errorf("got the call %s, want %s", got, id)
	}
	f.leased(withdrawal)
	f.wantNotReady("Account.deposit")
	f.tick(4000)
	f.leased("Account.deposit")
}

func TestFailedMethodDiscardsItsDetachedCalls(t *testing.T) {
	f := newMethodRun(t)
	cart, deposit := f.openCart(), depositTo(def.CallStart, "b", 1)
	deposit.Key = "k"
	f.calls(sendToCart(1), detachedRequest(), deposit)
	id := f.started(deposit.Ref)
	f.fails()
	f.wantNotReady("Account.deposit")
	f.wantUnread(cart)
	f.wantRemaining()
	if got := f.execution(f.method.id).Uncertain.Newest; len(got) != 3 || got[2].Kind != state.DiscardedCall || got[2].Ref != deposit.Ref {
		t.Errorf("got the listed calls %v, want 3 discarded calls", got)
	}
	wantRejected(t, f.do(&command.RestartExecution{Exec: id}), command.Conflict, "has not committed")

	f.failBy(withdrawal)
	f.must(&command.RetryExecution{Exec: f.id, Confirmation: command.Confirmation{RequireConfirmation: true}})
	f.method = f.leased(withdrawal)
	f.calls(deposit)
	f.commits()
	f.leased("Account.deposit")
}

func TestCommittedCallsSurviveAFullTarget(t *testing.T) {
	f := newMethodRun(t)
	policyRig{f.twin}.policy(`"workflows":["cart"],"concurrency":2,"onLimit":"REJECT"`)
	cart := f.openCart()
	f.calls(sendToCart(1), detachedRequest(), callNamed(def.CallStart, "cart"))
	f.start("cart", `{}`)
	for range 8 {
		f.must(&command.Signal{Exec: cart, Ref: "big", Output: []byte(`{"a":"` + strings.Repeat("x", function.MaxMessageBytes/8-8) + `"}`)})
	}
	f.calls(sendToCart(3))
	f.method.wantResult("ok__3", state.CallFailed, state.CallExhausted)
	id := f.started("cart")
	f.commits()
	if got, x := f.execution(cart).Messages, f.execution(id); got != 10 || !x.Parked {
		t.Errorf("got %d messages and a start that is %s, want 10 and a queued start", got, x.Status)
	}
}

func TestCommittedCallsToAnEndedTargetAreListed(t *testing.T) {
	f := newMethodRun(t)
	cart := f.openCart()
	f.calls(sendToCart(1), detachedRequest())
	f.must(&command.TerminateExecution{Exec: cart})
	f.calls(sendToCart(3))
	f.method.wantResult("ok__3", state.CallFailed, function.CallNotRunning)
	if f.commits(); f.execution(f.method.id).Uncertain.UndeliveredCalls != 2 {
		t.Errorf("got %+v, want two undelivered calls", f.execution(f.method.id).Uncertain)
	}
}

func TestStartThatJoinsAStagedExecutionIsNotLost(t *testing.T) {
	f := newMethodRun(t)
	request := detachedRequest()
	request.Kind = def.CallChild
	f.calls(keyedCall(def.CallStart, "cart", "c", `{}`), request)
	f.method.wantResult(request.Ref, state.CallFailed, state.CallDeadlock)
	wantRejected(t, f.do(&command.StartExecution{Name: "cart", Key: "c"}), command.Busy, "reserved")
	f.must(&command.StartExecution{Name: "cart", Key: "c", Strategy: command.ReturnExisting})
	f.fails()
	f.leased("cart")
	f.wantRemaining("cart COMPLETED")
}

func TestLargeOutboxIsFlushedInSeveralEntries(t *testing.T) {
	f := newMethodRun(t)
	for batch := range 8 {
		var calls []command.Call
		for n := range command.MaxAdvanceCalls {
			calls = append(calls, depositTo(def.CallStart, fmt.Sprint(batch), batch*command.MaxAdvanceCalls+n))
		}
		mustApply(f.a, &command.Entry{Commands: []*command.Command{{Body: &command.AdvanceFunction{Task: f.method.lease.Task, Lease: f.method.lease.Lease, Protocol: 2, Strict: true, Calls: calls}}}})
	}
	s := f.a // A second State would make this test slow.
	drain := func() {
		for apply.Entry(s, s.Index+1, &command.Entry{Work: command.MaxWork}).More {
		}
	}
	drain()
	apply.Entry(s, s.Index+1, &command.Entry{Commands: []*command.Command{{Body: &command.AdvanceFunction{Task: f.method.lease.Task, Lease: f.method.lease.Lease, Protocol: 2, Strict: true, Then: command.ThenReturn}}}})
	before := s.EntityQueues.Len()
	if drain(); before >= 8*command.MaxAdvanceCalls || s.EntityQueues.Len() != 8*command.MaxAdvanceCalls {
		t.Errorf("got %d and then %d queued calls, want some and then all", before, s.EntityQueues.Len())
	}
}

func TestTimerWithAUsedKeyIsRefusedOrListed(t *testing.T) {
	for _, strict := range []bool{false, true} {
		f := methodRun{callerRun: newCallerRun(t), strict: strict}
		timer := keyedCall(def.CallStart, withdrawal, "tick", accountInput("a", 1))
		timer.Millis, timer.Strict = 1000, strict
		f.must(&command.StartExecution{Name: withdrawal, Key: timer.Key, Input: timer.Input})
		f.method = f.leased(withdrawal)
		f.calls(timer)
		if refused, listed := f.method.recorded(withdrawal).Refused, f.execution(f.method.id).Uncertain.UndeliveredCalls == 1; refused != strict || listed == strict {
			t.Errorf("strict %t: got refused %t and listed %t", strict, refused, listed)
		}
	}
}
