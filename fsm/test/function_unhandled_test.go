package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/types"
)

func TestOneRetryRepeatsExactlyTheUnhandledCalls(t *testing.T) {
	f := newProtocol2Run(t)
	steps := f.record(localStep("earlier"), localStep("cause"), localStep("other"), localStep("handled"), localStep("ok"))
	for _, step := range steps[:4] {
		f.failStep(step, true)
	}
	f.finish(steps[4], `{}`)
	f.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "cause", Unhandled: []string{"other", "other", "earlier", "ok", "unknown"}})
	f.archiveAndLoad()
	f.must(&command.RetryExecution{Exec: f.id})
	f.wantCalls("earlier open", "cause open", "other open", "handled failed 4", "ok completed 5")
	if got := f.mustPoll("other"); got.Key.String() != steps[2].Key {
		t.Errorf("got the key %s, want %s", got.Key, steps[2].Key)
	}
}

func TestOneRerunRepeatsTheLaterUnhandledCalls(t *testing.T) {
	f := newProtocol2Run(t)
	steps := f.record(localStep("cause"), localStep("other"))
	for _, step := range steps {
		f.failStep(step, true)
	}
	f.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "cause", Unhandled: []string{"other"}})
	f.must(&command.RerunExecution{Exec: f.id, Task: types.TaskID{Exec: f.id, Serial: steps[0].ID}})
	f.wantCalls("other open")
}

func TestRetryNamesTheChildThatMustBeLoaded(t *testing.T) {
	f := newProtocol2Run(t)
	f.record(callNamed(def.CallChild, "f"))
	child := f.leaseChild()
	child.then(command.ThenFail)
	f.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "f"})
	f.archiveAndLoad()
	if rej := f.do(&command.RetryExecution{Exec: f.id}).Rejection; rej == nil || rej.Exec != child.id {
		t.Errorf("got %+v, want a rejection that names %s", rej, child.id)
	}
}
