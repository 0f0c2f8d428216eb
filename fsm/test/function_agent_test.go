package fsm_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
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
				f.report(command.AdvanceFunction{Calls: []command.Call{signalWait(name)}})
			}
			f.play("load")
			receive("question")
			model := localStep("shop.model")
			model.Inline = c.inline
			f.finish(f.report(command.AdvanceFunction{Calls: []command.Call{model}}).Receipts[0], `{}`)
			f.play("notify")
			receive("approval")
			f.report(command.AdvanceFunction{Then: command.ThenReturn})
			f.archiveAndLoad()

			rerun := f.rerunFrom(c.from)
			if c.result {
				rerun = f.resultFor(c.from)
			}
			warning, err := view.RerunWarning(view.Snapshot(f.a), nil, rerun)
			if err != nil || strings.Contains(warning, "discards 1 signal ") == slices.Contains(c.returned, "approval") {
				t.Errorf("got the warning %q and the error %v", warning, err)
			}
			f.must(rerun)
			f.resume()
			for _, name := range []string{"question", "approval"} {
				wait := signalWait(name)
				wait.Ref = name + "__2"
				f.report(command.AdvanceFunction{Calls: []command.Call{wait}})
				task, _ := view.Snapshot(f.a).Task(f.rerunFrom(wait.Ref).Task)
				if got, want := task.Status == types.TaskStatusCompleted, slices.Contains(c.returned, name); got != want {
					t.Errorf("%s was delivered again: got %t, want %t", name, got, want)
				}
			}
		})
	}
}

func TestRerunDiscardsTheSignalsThatFollowAChildAgent(t *testing.T) {
	for name, c := range map[string]struct {
		depth int
		agent bool
	}{"child": {1, true}, "grandchild": {2, true}, "child without a model": {1, false}} {
		t.Run(name, func(t *testing.T) {
			f := newScriptedSaga(t)
			chain := []scriptedSaga{f}
			for i := range c.depth {
				chain[i].report(command.AdvanceFunction{Calls: []command.Call{callNamed(def.CallChild, "f")}})
				chain = append(chain, scriptedSaga{functionRun: protocol2Run{f.functionRun}.leaseChild().functionRun})
			}
			last, model := chain[c.depth], localStep("shop.model")
			model.Inline = c.agent
			last.finish(last.report(command.AdvanceFunction{Calls: []command.Call{model}}).Receipts[0], `{}`)
			for _, child := range slices.Backward(chain[1:]) {
				child.report(command.AdvanceFunction{Then: command.ThenReturn})
			}
			f.signal("approval", `{}`)
			f.report(command.AdvanceFunction{Calls: []command.Call{signalWait("approval")}})
			f.report(command.AdvanceFunction{Then: command.ThenReturn})
			f.archiveAndLoad() // The children stay in the archive.

			f.must(f.rerunFrom("f"))
			f.resume()
			f.report(command.AdvanceFunction{Calls: []command.Call{signalWait("approval")}})
			if task, _ := view.Snapshot(f.a).Task(f.rerunFrom("approval").Task); (task.Status == types.TaskStatusCompleted) == c.agent {
				t.Errorf("the new wait is %s", task.Status)
			}
		})
	}
}

func TestRerunDiscardsTheRequestsThatFollowAModelResponse(t *testing.T) {
	c, model := startCart(newTwin(t)), localStep("shop.model")
	model.Inline = true
	question := c.send(1)
	c.receive("add")
	c.finish(c.report(command.AdvanceFunction{Calls: []command.Call{model}}).Receipts[0], `{}`)
	approval := c.send(2)
	c.receive("add__2")
	c.report(command.AdvanceFunction{Calls: append(replyTo(question, `{}`), replyTo(approval, `{"first":1}`)...), Then: command.ThenReturn})

	rerun := scriptedSaga{functionRun: c.functionRun}.rerunFrom("add")
	if warning, err := view.RerunWarning(view.Snapshot(c.a), nil, rerun); err != nil || !strings.Contains(warning, "discards 1 request ") {
		t.Errorf("got the warning %q and the error %v", warning, err)
	}
	c.must(rerun)
	c.resume()
	c.receive("add", "add__2")
	decision := c.send(3)
	if calls := c.journal().Calls; calls[0].Request.Exec != question || calls[1].Request.Exec != decision {
		t.Errorf("got %+v, want the old question and the new decision", calls)
	}
	c.wantOutcome(approval, types.Completed, "first")
}
