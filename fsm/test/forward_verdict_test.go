package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

func readOnlyStep(ref string) command.Call {
	c := localStep(ref)
	c.ReadOnly = true
	return c
}

// isDeclinedAfter lets a keyed child complete a step, and then fail because its payment is refused.
func (f durableRun) isDeclinedAfter(step command.Call) durableRun {
	kid, _ := f.paysInChild(keyedChild("kid", "k"), step)
	f.failLease(kid.runs(localStep("pay")), true)
	kid.ends(command.ThenFail)
	f.tick(1000)
	return kid
}

func TestReadOnlyStepLeavesNoEffect(t *testing.T) {
	withDurableRuns(t, "refused item", func(f durableRun) {
		f.isDeclinedAfter(readOnlyStep("lookup"))
		f.another().makes(keyedChild("kid", "k"))
		f.next("kid")
	})
	f := newDurableRun(t)
	f.taskType(`{"name":"poll","retryCount":0}`)
	for range 2 {
		f.failLease(f.runs(raising(readOnlyStep("poll"))), false)
		f.wantUncertain()
		f.ends(command.ThenContinue)
	}
	f.failLease(f.runs(readOnlyStep("poll")), false)
	f.wantStalledStep(true)
}

func TestVerdictClearsTheStepThatBlocksARefusedItem(t *testing.T) {
	withDurableRuns(t, "read", func(f durableRun) {
		kid := f.isDeclinedAfter(localStep("lookup"))
		second := f.another()
		second.makes(keyedChild("kid", "k"))
		if text := second.recorded("kid").EarlierError; !strings.Contains(text, kid.id.String()) || !strings.Contains(text, `"lookup" (completed)`) || f.recorded("kid").EarlierError != "" {
			f.t.Fatalf("got %q, want the earlier execution and its step, only in the second batch", text)
		}
		second.wantInWhy("this error is from the earlier execution")
		kid.wantInWhy("--not-happened")
		verdict := kid.resolution("lookup", command.ResolveNotHappened)
		wantRejected(f.t, f.do(verdict), command.Malformed, "confirmed")
		verdict.Confirmed = true
		kid.operates(verdict)
		f.another().makes(keyedChild("kid", "k"))
		f.next("kid")
		kid.load(kid.id)
		kid.wantOutcome("lookup", state.CallCompleted)
	})
	for _, then := range []command.Then{command.ThenReturn, command.ThenFail} {
		withDurableRuns(t, fmt.Sprint("nested child ", then), func(f durableRun) {
			f.makes(keyedChild("kid", "k"))
			kid := f.next("kid")
			inner, _ := kid.paysInChild(callNamed(def.CallChild, "order"), localStep("lookup"))
			inner.ends(then)
			kid.ends(command.ThenFail)
			kid.wantInWhy(`its child "order" may have left effects`)
			verdict := kid.resolution("order", command.ResolveNotHappened)
			wantRejected(f.t, f.do(verdict), command.Malformed, "confirmed")
			verdict.Confirmed = true
			kid.operates(verdict)
			f.another().makes(keyedChild("kid", "k"))
			f.next("kid")
		})
	}
	withDurableRuns(t, "completed child", func(f durableRun) {
		kid, _ := f.paysInChild(keyedChild("kid", "k"), localStep("pay"))
		kid.ends(command.ThenReturn)
		kid.load(kid.id)
		f.wantConflict(&command.ResolveCall{Exec: kid.id, Ref: "pay", Action: command.ResolveNotHappened, Confirmed: true})
	})
}

// A second unarchiving would corrupt the manifest, and only on the replicas whose readers hold a view.
func TestVerdictUnarchivesItsExecutionOnce(t *testing.T) {
	f := newDurableRun(t)
	f.archives = true
	kid := f.isDeclinedAfter(localStep("lookup"))
	f.ends(command.ThenFail)
	f.archiveFinished()
	kid.load(kid.id)
	verdict := kid.resolution("lookup", command.ResolveNotHappened)
	verdict.Confirmed = true
	view.Snapshot(f.a)
	out := f.apply(&command.Entry{Commands: []*command.Command{{Body: verdict}}})
	if rej := out.Results[0].Rejection; rej != nil || len(out.Back) != 1 {
		t.Errorf("got the rejection %v and the unarchived executions %v, want only %s", rej, out.Back, kid.id)
	}
}

// withAmount returns a compensated step, and optionally gives it a step key.
func withAmount(ref, key string, cents uint64) command.Call {
	c := refundedStep(ref)
	c.Key, c.Digest, c.Input = key, cents, fmt.Appendf(nil, `{"cents":%d}`, cents)
	return c
}

func (f durableRun) wantOneRefundOf(cents string) {
	f.t.Helper()
	f.ends(command.ThenFail)
	undo := f.mustPoll("undo")
	if f.complete(undo, `{}`); !strings.Contains(string(undo.Input), cents) {
		f.t.Errorf("got the refund %s, want %s", undo.Input, cents)
	}
	f.wantEnd(types.Failed, "no")
}

func TestCodeCorrectsTheArgumentsOfACallThatHadNoEffect(t *testing.T) {
	for _, key := range []string{"", "invoice-1"} {
		for _, failedFirst := range []bool{false, true} {
			f := newDurableRun(t)
			f.makes(withAmount("pay", key, 1))
			wrong := f.keepsFailing("pay", 7)
			corrected := withAmount("pay__again", key, 500)
			corrected.Replaces = "pay"
			if r := f.tries(command.AdvanceFunction{Calls: []command.Call{corrected}}); r.Rejection == nil {
				t.Fatal("a call was replaced without a verdict")
			}
			if failedFirst {
				f.resolves("pay", command.ResolveError)
			}
			f.resolves("pay", command.ResolveNotHappened)
			f.tick(oneHour)
			if f.wantEmptyQueue("pay"); !f.recorded("pay").NotHappened {
				t.Fatal("the record lacks the verdict")
			}
			right := f.runs(corrected)
			if f.complete(right, `{}`); right.Key == wrong.Key {
				t.Errorf("the corrected call has the key %v again", right.Key)
			}
			f.wantOutcome("pay", state.CallDropped)
			f.wantUncertain()
			f.wantOneRefundOf("500")
		}
	}
}

func TestStepKeyGetsOtherArgumentsAfterAVerdict(t *testing.T) {
	f := newDurableRun(t)
	f.taskType(`{"name":"pay","retryCount":0}`)
	wrong := f.runs(raising(withAmount("pay", "k", 1)))
	f.failLease(wrong, false)
	repeat := withAmount("pay__2", "k", 500)
	repeat.Repeats = "pay"
	f.resolves("pay", command.ResolveNotHappened)
	right := f.runs(repeat)
	if f.complete(right, `{}`); right.Key == wrong.Key {
		t.Errorf("the corrected call has the key %v again", right.Key)
	}
	repeat.Ref = "pay__3"
	f.makes(repeat)
	f.wantOutcome("pay__3", state.CallCompleted)
	late := withAmount("pay__again", "", 7)
	late.Replaces = "pay"
	wantRejected(t, f.tries(command.AdvanceFunction{Calls: []command.Call{late}}), command.Conflict, "already acted")
	f.wantOneRefundOf("500")
}

func TestCallThatAwaitsACorrectionRunsOnlyOnRequest(t *testing.T) {
	for _, action := range []command.Resolution{command.ResolveAgain, command.ResolveResult} {
		f := newDurableRun(t)
		f.makes(localStep("pay"))
		first := f.keepsFailing("pay", 1)
		for _, operation := range []command.Body{f.resolution("pay", command.ResolveNotHappened), &command.RetryExecution{Exec: f.id}} {
			f.ends(command.ThenSuspend)
			f.operates(operation)
			f.resume()
			f.wantEmptyQueue("pay")
		}
		if r := f.wantStalledStep(true); r.Kind != explain.WhyStalled || !strings.Contains(r.Text, "waits for corrected arguments") {
			t.Fatalf("got %q", r.Text)
		}
		if f.resolves("pay", action); action == command.ResolveAgain {
			f.complete(f.wantSameKey(first), `{}`)
		}
		f.ends(command.ThenFail)
		f.wantInWhy(`"pay" (completed)`) // The verdict no longer applies.
	}
}

// The sandbox fails a test at a lasting stall, so it must wait for the replay that can correct the call.
func TestStallIsNotLastingWhileTheCodeMayCorrectTheCall(t *testing.T) {
	f := newDurableRun(t)
	f.makes(localStep("pay"))
	f.keepsFailing("pay", 1)
	check := func(when string, want bool) {
		t.Helper()
		if r := f.wantStalledStep(true); r.IsLastingStall() != want {
			t.Errorf("%s: got IsLastingStall %t, want %t", when, !want, want)
		}
	}
	f.ends(command.ThenSuspend)
	f.operates(f.resolution("pay", command.ResolveNotHappened))
	check("before the replay", false)
	f.resume()
	check("during the replay", false)
	f.ends(command.ThenSuspend)
	check("after a replay without a correction", true)
}
