package fsm

import (
	"slices"
	"strings"
	"testing"
)

func TestRerunDiscardsTheSignalsThatFollowAModelResponse(t *testing.T) {
	for name, c := range map[string]struct {
		from           string
		inline, result bool
		returned       []string
	}{
		"before the model":    {"load", true, false, []string{"question"}},
		"the model":           {"shop.model", true, false, nil},
		"a supplied response": {"shop.model", true, true, nil},
		"after the model":     {"notify", true, false, []string{"approval"}},
		"an ordinary step":    {"load", false, false, []string{"question", "approval"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newScriptedSaga(t)
			receive := func(name string) {
				f.signal(name, `{}`)
				f.report(AdvanceFunction{Calls: []Call{signalWait(name)}})
			}
			f.play("load")
			receive("question")
			model := localStep("shop.model")
			model.Inline = c.inline
			f.finish(f.report(AdvanceFunction{Calls: []Call{model}}).Receipts[0], `{}`)
			f.play("notify")
			receive("approval")
			f.report(AdvanceFunction{Then: ThenReturn})
			f.archiveAndLoad()

			rerun := f.rerunFrom(c.from)
			if c.result {
				rerun = f.resultFor(c.from)
			}
			warning, err := RerunWarning(f.a.View(), nil, rerun)
			if err != nil || strings.Contains(warning, "discards 1 signal ") == slices.Contains(c.returned, "approval") {
				t.Errorf("got the warning %q and the error %v", warning, err)
			}
			f.must(rerun)
			f.resume()
			for _, name := range []string{"question", "approval"} {
				wait := signalWait(name)
				wait.Ref = name + "__2"
				f.report(AdvanceFunction{Calls: []Call{wait}})
				task, _ := f.a.View().Task(f.rerunFrom(wait.Ref).Task)
				if got, want := task.Status == TaskStatusCompleted, slices.Contains(c.returned, name); got != want {
					t.Errorf("%s was delivered again: got %t, want %t", name, got, want)
				}
			}
		})
	}
}
