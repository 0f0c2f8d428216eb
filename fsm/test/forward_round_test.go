package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// newDunningRun returns a function in its second round. It has lost the response to the returned payment in its first.
func newDunningRun(t *testing.T, first command.Call) (durableRun, command.Leased) {
	f := newDurableRun(t)
	f.taskType(`{"name":"pay","retryCount":0}`)
	lost := f.runs(raising(first))
	f.failLease(lost, false)
	f.ends(command.ThenContinue)
	return f, lost
}

func TestForwardRoundParksTheRepeatOfAnUnknownOutcome(t *testing.T) {
	payment := func(key string, digest uint64) command.Call {
		return command.Call{Kind: def.CallStep, Ref: "pay", Name: "pay", Key: key, Digest: digest, Input: fmt.Appendf(nil, `{"n":%d}`, digest)}
	}
	for name, x := range map[string]struct {
		first, second command.Call
		parked        bool
	}{
		"same arguments": {payment("", 1), payment("", 1), true}, "same key": {payment("a", 1), payment("a", 2), true},
		"new key": {payment("", 1), payment("a", 1), true}, "other key": {payment("a", 1), payment("b", 1), false},
		"removed key": {payment("a", 1), payment("", 1), true}, "other arguments": {payment("", 1), payment("", 2), false},
	} {
		t.Run(name, func(t *testing.T) {
			f, lost := newDunningRun(t, x.first)
			f.ends(command.ThenContinue)
			if f.makes(x.second); x.parked {
				if r := f.wantRemedy(explain.WhyStalled, false, command.ResolveResult, command.ResolveError); r.Remedy.Key != fmt.Sprint(lost.Key) {
					t.Fatalf("got the key %s, want %v, which the provider has received", r.Remedy.Key, lost.Key)
				}
				f.retries()
				f.must(&command.ResolveParked{Action: command.ResumeParked, Step: "pay"})
				f.wantConflict(&command.ResolveParked{Action: command.ResumeParked, Exec: f.id, Ref: "pay", NewWork: true})
				f.wantEmptyQueue("pay")
				f.resolves(lost.Task.String(), command.ResolveNotHappened)
			}
			f.mustPoll("pay")
		})
	}
}

func TestForwardRepeatOfAPaymentThatHappenedNeedsADecision(t *testing.T) {
	for _, action := range []command.Resolution{command.ResolveResult, command.ResolveNewWork} {
		f, paid := newDunningRun(t, refundedStep("pay"))
		f.resolves(f.wantRemedy(explain.WhyUnknownOutcome, false, command.ResolveHappened, command.ResolveNotHappened).Remedy.Call, command.ResolveHappened)
		f.wantConflict(f.resolution(paid.Task.String(), command.ResolveNotHappened))
		f.makes(refundedStep("pay"))
		f.resolves("pay", command.ResolveError)
		f.ends(command.ThenContinue)
		f.makes(refundedStep("pay"))
		f.wantRemedy(explain.WhyStalled, false, command.ResolveResult, command.ResolveError, command.ResolveNewWork)
		if f.resolves("pay", action); action == command.ResolveNewWork {
			paid = f.mustPoll("pay")
			f.complete(paid, `{}`)
		}
		f.ends(command.ThenFail)
		undo := f.mustPoll("undo")
		if want := fmt.Sprint(paid.Key); undo.CompensatedKey != want {
			t.Fatalf("%s: got a refund of %s, want %s", action.Flag(), undo.CompensatedKey, want)
		}
		f.complete(undo, `{}`)
		f.wantEnd(types.Failed, "") // The first round has dropped its compensation.
	}
}

func TestForwardRoundRemembersAChildThatHasLeftAnEffect(t *testing.T) {
	f := newDurableRun(t)
	f.makes(callNamed(def.CallChild, "kid"))
	kid := f.next("kid")
	kid.complete(kid.runs(localStep("pay")), `{}`)
	kid.ends(command.ThenFail)
	f.ends(command.ThenContinue)
	f.makes(callNamed(def.CallChild, "kid"))
	f.wantEmptyQueue("kid.v1")
	f.resolves("kid", command.ResolveNewWork)
	f.next("kid")
}

func TestForwardRoundNeverDropsAnUnknownOutcome(t *testing.T) {
	f, lost := newDunningRun(t, localStep("pay"))
	f.restoreEvery = 1000
	for i := range state.MaxListedCalls {
		c := raising(localStep(fmt.Sprint("pay__", i)))
		c.Digest, c.Input = uint64(i+1), fmt.Appendf(nil, `{"n":%d}`, i)
		f.failLease(f.runs(c), false)
	}
	wantRejected(t, f.tries(command.AdvanceFunction{Then: command.ThenContinue}), command.Conflict, "unknown outcome")
	f.resolves(lost.Task.String(), command.ResolveHappened)
	f.ends(command.ThenContinue)
}

// The provider has never seen the key of a parked repeat. An operator who looked it up would conclude that nothing was paid.
func TestForwardRepeatWhoseSuppliedResultIsDiscardedKeepsTheKeyOfThePayment(t *testing.T) {
	f, paid := newDunningRun(t, invoicePayment("pay"))
	want := fmt.Sprint(paid.Key)
	f.makes(invoicePayment("pay"))
	f.resolves("pay", command.ResolveResult)
	f.reports(command.AdvanceFunction{Drops: []string{"pay"}})
	f.wantUnknownKeys(want, want) // The payment of the first round is listed until it has a verdict.
	f.ends(command.ThenContinue)
	f.makes(invoicePayment("pay"))
	f.wantEmptyQueue("pay")
	f.resolves("pay", command.ResolveResult)
	f.ends(command.ThenFail)
	if undo := f.mustPoll("undo"); undo.CompensatedKey != want {
		t.Errorf("got a refund of %s, want %s", undo.CompensatedKey, want)
	}
}

// Release 0.6.0 runs the payment of the next round, which may be intended, so the execution only warns.
func TestForwardRoundWarnsOfAReusedResultThatTheCodeHasNotRead(t *testing.T) {
	for name, x := range map[string]struct {
		supplied bool
		reads    []bool // whether the code reads the result of each call after the first
	}{
		"one reuse": {false, []bool{false}}, "two reuses": {false, []bool{false, false}}, "supplied result": {true, []bool{false}},
		"read before": {false, []bool{true, false}}, "read afterwards": {false, []bool{false, true}},
	} {
		t.Run(name, func(t *testing.T) {
			var f durableRun
			var paid command.Leased
			if x.supplied {
				f, paid = newDunningRun(t, invoicePayment("pay"))
				f.resolves(paid.Task.String(), command.ResolveHappened)
				f.makes(invoicePayment("pay"))
				f.resolves("pay", command.ResolveResult)
			} else {
				f = newDurableRun(t)
				paid = f.runs(invoicePayment("pay"))
				f.complete(paid, `{}`)
			}
			f.reports(command.AdvanceFunction{Drops: []string{"pay"}})
			for i, reads := range x.reads {
				ref := fmt.Sprint("pay__", i+2)
				if f.makes(invoicePayment(ref)); !reads {
					f.reports(command.AdvanceFunction{Drops: []string{ref}})
				}
			}
			f.ends(command.ThenContinue)
			f.makes(invoicePayment("pay"))
			f.mustPoll("pay")
			if !slices.Contains(x.reads, true) {
				f.wantUnknownKeys(fmt.Sprint(paid.Key))
				r := f.wantRemedy(explain.WhyUnknownOutcome, false, command.ResolveHappened, command.ResolveNotHappened)
				if !strings.Contains(r.Text, "may have repeated") {
					t.Errorf("got %q, want a warning of the repeat", r.Text)
				}
				f.resolves(r.Remedy.CallID.String(), command.ResolveHappened)
			}
			f.wantUnknownKeys()
		})
	}
}

func invoicePayment(ref string) command.Call {
	c := refundedStep("pay")
	c.Ref, c.Key = ref, "invoice"
	return c
}

// wantUnknownKeys checks the idempotency keys and the count of the calls with an unknown outcome.
func (f durableRun) wantUnknownKeys(want ...string) {
	f.t.Helper()
	var got []string
	u := f.execution(f.id).Uncertain
	for _, c := range u.Newest {
		got = append(got, c.Key)
	}
	if !slices.Equal(got, want) || int(u.UnknownOutcomes) != len(want) {
		f.t.Errorf("got %d unknown outcomes with the keys %q, want %q", u.UnknownOutcomes, got, want)
	}
}

func TestForwardRepeatOfASuppliedResultRefundsThePayment(t *testing.T) {
	payment := refundedStep("pay")
	payment.Key = "invoice"
	f, paid := newDunningRun(t, payment)
	f.makes(payment)
	f.resolves("pay", command.ResolveResult)
	payment.Ref = "pay__2"
	f.makes(payment)
	f.ends(command.ThenFail)
	if undo, want := f.mustPoll("undo"), fmt.Sprint(paid.Key); undo.CompensatedKey != want {
		t.Errorf("got a refund of %s, want %s", undo.CompensatedKey, want)
	}
}
