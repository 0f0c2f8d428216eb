package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/def"
)

// started returns the id that a detached call has returned to the method.
func (f methodRun) started(ref string) ExecID {
	f.t.Helper()
	f.method.wantResult(ref, CallCompleted, "workflowId")
	id, _ := ParseExecID((&request{in: f.method.recorded(ref).Output}).text("workflowId"))
	return id
}

func (f methodRun) openCart() ExecID { return f.must(&StartExecution{Name: "cart", Key: "c"}).Exec }

func detachedRequest() Call {
	return keyedCall(def.CallStart, "cart.add", "", `{"key":"c","payload":2}`)
}

func TestDetachedCallsCommitWithTheState(t *testing.T) {
	f := newMethodRun(t)
	f.requireSchemaCheck("cart.add")
	cart, timer := f.openCart(), depositTo(def.CallStart, "c", 2)
	timer.Millis = 5000
	f.calls(sendToCart(1), detachedRequest(), sendToCart(3), depositTo(def.CallStart, "b", 1), timer)
	id := f.started("Account.deposit__1")
	f.must(&ResetCallbacks{Exec: id})
	f.tick(1000)
	f.wantNotReady("Account.deposit")
	f.wantUnread(cart)
	f.start(withdrawal, accountInput("a", 1))
	f.commits()
	f.wantNotReady(withdrawal) // The lock is held until the request has passed its schema check.
	f.passSchemaChecks()
	f.tick(sendRetryDelay)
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
	if got := f.execution(f.method.id).Uncertain.Newest; len(got) != 3 || got[2].Kind != DiscardedCall || got[2].Ref != deposit.Ref {
		t.Errorf("got the listed calls %v, want 3 discarded calls", got)
	}
	wantRejected(t, f.do(&RestartExecution{Exec: id}), Conflict, "has not committed")

	f.failBy(withdrawal)
	f.must(&RetryExecution{Exec: f.id, Confirmation: Confirmation{RequireConfirmation: true}})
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
		f.must(&Signal{Exec: cart, Ref: "big", Output: []byte(`{"a":"` + strings.Repeat("x", MaxMessageBytes/8-8) + `"}`)})
	}
	f.calls(sendToCart(3))
	f.method.wantResult("ok__3", CallFailed, callExhausted)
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
	f.must(&TerminateExecution{Exec: cart})
	f.calls(sendToCart(3))
	f.method.wantResult("ok__3", CallFailed, callNotRunning)
	if f.commits(); f.execution(f.method.id).Uncertain.UndeliveredCalls != 2 {
		t.Errorf("got %+v, want two undelivered calls", f.execution(f.method.id).Uncertain)
	}
}

func TestStartThatJoinsAStagedExecutionIsNotLost(t *testing.T) {
	f := newMethodRun(t)
	request := detachedRequest()
	request.Kind = def.CallChild
	f.calls(keyedCall(def.CallStart, "cart", "c", `{}`), request)
	f.method.wantResult(request.Ref, CallFailed, callDeadlock)
	wantRejected(t, f.do(&StartExecution{Name: "cart", Key: "c"}), Busy, "reserved")
	f.must(&StartExecution{Name: "cart", Key: "c", Strategy: ReturnExisting})
	f.fails()
	f.leased("cart")
	f.wantRemaining("cart COMPLETED")
}

func TestLargeOutboxIsFlushedInSeveralEntries(t *testing.T) {
	f := newMethodRun(t)
	for batch := range 8 {
		var calls []Call
		for n := range MaxAdvanceCalls {
			calls = append(calls, depositTo(def.CallStart, fmt.Sprint(batch), batch*MaxAdvanceCalls+n))
		}
		mustApply(f.a, &Entry{Commands: []*Command{{Body: &AdvanceFunction{Task: f.method.lease.Task, Lease: f.method.lease.Lease, Protocol: 2, Strict: true, Calls: calls}}}})
	}
	s := f.a // A second State would make this test slow.
	drain := func() {
		for s.Apply(s.index+1, &Entry{Work: MaxWork}).More {
		}
	}
	drain()
	s.Apply(s.index+1, &Entry{Commands: []*Command{{Body: &AdvanceFunction{Task: f.method.lease.Task, Lease: f.method.lease.Lease, Protocol: 2, Strict: true, Then: ThenReturn}}}})
	before := s.entityQueues.Len()
	if drain(); before >= 8*MaxAdvanceCalls || s.entityQueues.Len() != 8*MaxAdvanceCalls {
		t.Errorf("got %d and then %d queued calls, want some and then all", before, s.entityQueues.Len())
	}
}

func TestTimerWithAUsedKeyIsRefusedOrListed(t *testing.T) {
	for _, strict := range []bool{false, true} {
		f := methodRun{callerRun: newCallerRun(t), strict: strict}
		timer := keyedCall(def.CallStart, withdrawal, "tick", accountInput("a", 1))
		timer.Millis, timer.Strict = 1000, strict
		f.must(&StartExecution{Name: withdrawal, Key: timer.Key, Input: timer.Input})
		f.method = f.leased(withdrawal)
		f.calls(timer)
		if refused, listed := f.method.recorded(withdrawal).Refused, f.execution(f.method.id).Uncertain.UndeliveredCalls == 1; refused != strict || listed == strict {
			t.Errorf("strict %t: got refused %t and listed %t", strict, refused, listed)
		}
	}
}
