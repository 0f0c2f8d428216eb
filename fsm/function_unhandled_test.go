package fsm

import "testing"

func TestOneRetryRepeatsExactlyTheUnhandledCalls(t *testing.T) {
	f := newProtocol2Run(t)
	steps := f.record(localStep("earlier"), localStep("cause"), localStep("other"), localStep("handled"), localStep("ok"))
	for _, step := range steps[:4] {
		f.failStep(step, true)
	}
	f.finish(steps[4], `{}`)
	f.report(AdvanceFunction{Then: ThenFail, Cause: "cause", Unhandled: []string{"other", "other", "earlier", "ok", "unknown"}})
	f.archiveAndLoad()
	f.must(&RetryExecution{Exec: f.id})
	f.wantCalls("earlier failed 1", "cause open", "other open", "handled failed 4", "ok completed 5")
	if got := f.mustPoll("other"); got.Key.String() != steps[2].Key {
		t.Errorf("got the key %s, want %s", got.Key, steps[2].Key)
	}
}
