package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

const oneHour types.Millis = 3_600_000

func (f durableRun) wantInWhy(want string) {
	f.t.Helper()
	if f.load(f.id); !strings.Contains(f.explanation(), want) {
		f.t.Fatalf("got %q, want %q", f.explanation(), want)
	}
}

// timedWait returns a call with the reference name wait and a timeout of one hour.
func (f durableRun) timedWait(kind def.CallKind, absolute bool) command.Call {
	c := command.Call{Kind: kind, Ref: "wait", Name: "wait", Millis: oneHour}
	if kind == def.CallCallback {
		c.Key = "handle-1"
	}
	if absolute {
		c.Millis, c.Until = 0, f.a.Now+oneHour
	}
	return c
}

func sender(ref, id string) command.Call {
	c := localStep(ref)
	c.Input = fmt.Appendf(nil, `{"to":[{"id":%q,"ref":"wait"}]}`, id)
	return c
}

func TestCallbackTimeoutStandsStillWhileItsURLCannotBeSent(t *testing.T) {
	for name, outage := range map[string]func(f durableRun){
		"undispatched": func(f durableRun) { f.tick(50 * oneHour) },
		"retrying":     func(f durableRun) { f.keepsFailing("send", 20); f.retries() },
		"parked":       func(f durableRun) { f.keepsFailing("send", 1); f.tick(50 * oneHour); f.retries() },
		"failed in a paused execution": func(f durableRun) {
			first, second := f.mustPoll("send"), f.mustPoll("send2")
			f.must(&command.PauseExecution{Exec: f.id})
			f.must(&command.FailTask{Task: first.Task, Lease: first.Lease, Reason: "down"})
			f.must(&command.FailTask{Task: second.Task, Lease: second.Lease, Reason: "down"})
			f.tick(50 * oneHour)
			f.must(&command.ResumeExecution{Exec: f.id})
			f.retries()
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newDurableRun(t)
			f.makes(f.timedWait(def.CallCallback, false))
			f.tick(oneHour / 4)
			f.makes(sender("send", "handle-1"), sender("send2", "handle-1")) // Overlapping delays count once.
			outage(f)
			f.wantInWhy(`Its timeout stands still until "send" can send the URL`)
			f.complete(f.mustPoll("send"), `{}`)
			f.complete(f.mustPoll("send2"), `{}`)
			f.wantWaitOpenAfter(3*oneHour/4-1, true)
			f.wantWaitOpenAfter(oneHour/4+1, false) // The last check during the outage may have set a later timer.
		})
	}
}

// These programs of 0.6.0 rely on the timeout.
func TestCallbackTimeoutRunsWithoutADelayedSender(t *testing.T) {
	for name, begin := range map[string]func(f durableRun){
		"absolute deadline": func(f durableRun) { f.makes(f.timedWait(def.CallCallback, true), sender("send", "handle-1")) },
		"another step":      func(f durableRun) { f.makes(f.timedWait(def.CallCallback, false), sender("send", "handle-2")) },
		"long first attempt": func(f durableRun) {
			f.taskType(`{"name":"send","responseTimeoutSeconds":86400}`)
			f.makes(f.timedWait(def.CallCallback, false))
			f.runs(sender("send", "handle-1"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newDurableRun(t)
			begin(f)
			f.wantWaitOpenAfter(oneHour-1, true)
			f.wantWaitOpenAfter(1, false)
		})
	}
}

func TestRelativeTimeoutWaitsAfterARestoreAndAPauseOfAllQueues(t *testing.T) {
	for _, kind := range []def.CallKind{def.CallSignal, def.CallCallback} {
		for _, absolute := range []bool{false, true} {
			f := newDurableRun(t)
			f.makes(f.timedWait(kind, absolute))
			f.tick(oneHour - 1000)
			clusters := f.withRestores()
			clusters[2].must(&command.PauseDispatch{})
			clusters[2].tick(100 * oneHour)
			clusters[2].must(&command.PauseDispatch{Resume: true})
			for _, w := range clusters[1:3] {
				f.restoredTo(w).wantWaitOpenAfter(dispatch.CatchUpTime-1, !absolute)
				f.restoredTo(w).wantWaitOpenAfter(1, false)
			}
			f.wantWaitOpenAfter(1000, false)
		}
	}
}

func TestStallNamesTheNearestDeadline(t *testing.T) {
	f := newDurableRun(t)
	f.makes(f.timedWait(def.CallSignal, false), localStep("ship"))
	f.keepsFailing("ship", 6)
	if r := f.wantStalledStep(true); !strings.Contains(r.Text, `Its wait "wait" times out in 12`) {
		t.Errorf("got %q, want the deadline of the wait", r.Text)
	}
}

func TestDefaultRetriesEndBeforeTheProviderForgetsTheKey(t *testing.T) {
	f := newDurableRun(t)
	f.makes(localStep("pay"))
	f.tick(100 * oneHour) // No provider has seen the key yet.
	first := f.keepsFailing("pay", 1)
	f.tick(dispatch.KeyLifetime - 1) // The workers are down.
	f.wantParkedCalls(0)
	f.tick(1)
	f.wantEmptyQueue("pay")
	if r := f.wantStalledStep(true); !strings.Contains(r.Text, "forget an idempotency key") || string(r.Remedy.Error) != `{"type":"Outage"}` {
		t.Fatalf("got %+v, want the warning and the last error", r)
	}
	f.retries()
	f.keepsFailing("pay", 3)
	f.tick(oneHour)
	f.complete(f.wantSameKey(first), `{}`)
	f.wantOutcome("pay", state.CallCompleted)
}

func TestStatedRetriesOutlastTheKeyWithAWarning(t *testing.T) {
	f := newDurableRun(t)
	f.taskType(`{"name":"pay","retryCount":3,"retryDelaySeconds":86400,"retryLogic":"FIXED"}`)
	f.makes(localStep("pay"))
	first := f.keepsFailing("pay", 1)
	f.wantInWhy("forget an idempotency key")
	f.tick(24 * oneHour)
	f.wantSameKey(first)
}

func TestOperatorAbandonsAHangingAttempt(t *testing.T) {
	for _, retries := range []int{0, 1} {
		f := newDurableRun(t)
		f.taskType(fmt.Sprintf(`{"name":"pay","retryCount":%d,"responseTimeoutSeconds":600}`, retries))
		hanging := f.runs(localStep("pay"))
		f.tick(120_000)
		if r := f.wantRemedy(explain.WhyLeased, false, command.ResolveAbandon); !strings.Contains(r.Text, "running for 120 s") {
			t.Fatalf("got %q, want the age", r.Text)
		}
		f.resolves("pay", command.ResolveAbandon)
		f.wantRefused(command.StaleLease, &command.CompleteTask{Task: hanging.Task, Lease: hanging.Lease})
		f.wantConflict(f.resolution("pay", command.ResolveNotHappened)) // The worker may not have noticed yet.
		if retries == 0 {
			f.wantEmptyQueue("pay")
			f.resolves("pay", command.ResolveAgain)
		}
		f.wantSameKey(hanging)
	}
}

func TestAbandonedAttemptLetsAForcedCancellationCompensate(t *testing.T) {
	f := newDurableRun(t)
	f.taskType(`{"name":"pay","responseTimeoutSeconds":600}`)
	f.runs(refundedStep("pay"))
	f.force()
	f.resolves("pay", command.ResolveAbandon)
	f.tick(oneHour)
	f.wantEmptyQueue("pay")
	f.mustPoll("undo")
}
