package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/types"
)

// failBeside fails a function at the step pay, while a wait of four seconds is open. It retries the function after a delay.
func failBeside(t *testing.T, kind def.CallKind, strict bool, delay types.Millis) protocol2Run {
	f, wait := newProtocol2Run(t), inMainBranch(callNamed(kind, "wait"))
	wait.Millis = 4000
	f.record(wait)
	f.failCall(mainStep("pay", 0))
	f.report(command.AdvanceFunction{Interrupts: []string{"wait"}})
	f.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "pay", Strict: strict})
	f.tick(delay)
	f.retryAndLease()
	if strict {
		f.reach("pay")
	}
	return f
}

func (f protocol2Run) wantWaitOpenAfter(delay types.Millis, want bool) {
	f.t.Helper()
	f.tick(delay)
	if got := f.recorded("wait").Entry == 0; got != want {
		f.t.Fatalf("got open = %t after %d ms, want %t\n%q", got, delay, want, f.table(f.id))
	}
}

func TestOverdueSleepDoesNotBeatARetriedCall(t *testing.T) {
	for _, strict := range []bool{false, true} {
		f := failBeside(t, def.CallSleep, strict, 60_000)
		f.wantWaitOpenAfter(1, true)
		f.complete(f.mustPoll("pay"), `{}`)
		next := f.record(mainStep("ship", 0))[0]
		f.wantWaitOpenAfter(1, true)
		f.finish(next, `{}`)
		f.record()
		f.wantWaitOpenAfter(1, false)
	}
}

func TestOverdueSleepWaitsAtMostItsDuration(t *testing.T) {
	f := failBeside(t, def.CallSleep, false, 60_000)
	f.wantWaitOpenAfter(3900, true)
	f.wantWaitOpenAfter(100, false)
}

func TestRetryKeepsADeadlineThatHasNotPassed(t *testing.T) {
	f := failBeside(t, def.CallSleep, false, 3000)
	f.wantWaitOpenAfter(900, true)
	f.wantWaitOpenAfter(100, false)
}

func TestOverdueSleepFiresImmediatelyIfNoEffectIsRepeated(t *testing.T) {
	f, wait := newProtocol2Run(t), callNamed(def.CallSleep, "wait")
	wait.Millis = 4000
	f.record(wait)
	f.must(&command.TerminateExecution{Exec: f.id})
	f.tick(60_000)
	wantPlanNote(t, f.must(&command.RetryExecution{Exec: f.id}).Plan, "a timer has expired")
	f.wantWaitOpenAfter(1, false)
}

func TestOnlyAStrictFunctionGetsAnExpiredTimeoutAgain(t *testing.T) {
	for _, strict := range []bool{false, true} {
		f := failBeside(t, def.CallSignal, strict, 60_000)
		f.wantWaitOpenAfter(1, strict)
		f.wantWaitOpenAfter(4000, false)
	}
}

func TestRetryDeletesTheUnfinishedSleepsThatFollowedItsFailure(t *testing.T) {
	for cause, steps := range map[string][]string{"": {"pay"}, "pay": nil} {
		f, sleep := newProtocol2Run(t), inMainBranch(callNamed(def.CallSleep, "wait"))
		f.failCall(mainStep("pay", 0))
		sleep.Millis, sleep.Branch.SeenFailure = 4000, 1
		f.record(sleep)
		f.report(command.AdvanceFunction{Interrupts: []string{"wait"}})
		f.failBy(cause)
		f.retryAndLease(steps...)
		f.wantCalls("pay open")
	}
}
