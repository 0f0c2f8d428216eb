package fsm_test

import (
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// callbackRun is a function with a callback, whose running step has issued one token.
type callbackRun struct {
	cartRun
	step command.CallReceipt
	post *command.CompleteCallback
}

func startCallback(w *twin) callbackRun {
	c := callbackRun{cartRun: startCart(w)}
	wait := command.Call{Kind: def.CallCallback, Ref: "callback", Name: "callback", Key: "handle", Millis: 5000}
	c.step = c.report(command.AdvanceFunction{Calls: []command.Call{wait, localStep("submit")}}).Receipts[1]
	c.post = &command.CompleteCallback{Task: c.must(c.issue("handle", "hash")).Task, TokenHash: "hash", Body: []byte(`{"ok":1}`)}
	return c
}

func (c callbackRun) issue(handle, hash string) *command.IssueCallback {
	return &command.IssueCallback{Task: types.TaskID{Exec: c.id, Serial: c.step.ID}, Lease: c.step.Lease, Ref: "callback", Handle: handle, TokenHash: hash}
}

func (c callbackRun) wantState(want function.CallbackState) {
	c.t.Helper()
	if got := view.Snapshot(c.a).Callback(c.post).State; got != want {
		c.t.Fatalf("got the state %d, want %d", got, want)
	}
}

// livedRequests returns a State with the records of requests and callbacks.
func livedRequests(t *testing.T) *state.State {
	w := newTwin(t)
	w.a.Version, w.b.Version = command.Version17, command.Version17
	c := startCallback(w)
	c.send(1)
	c.send(`2,"start":{}`)
	c.receive("add")
	return c.a
}

func TestCallbackTokensNeedTheHandleAndALease(t *testing.T) {
	c := startCallback(newTwin(t))
	wantRejected(t, c.do(c.issue("other", "x")), command.NotFound, "a handle is valid only")
	for i := range function.MaxCallbackTokens - 1 {
		c.must(c.issue("handle", fmt.Sprint(i)))
	}
	wantRejected(t, c.do(c.issue("handle", "x")), command.Exhausted, "100 URLs")
	c.finish(c.step, `{}`)
	wantRejected(t, c.do(c.issue("handle", "x")), command.StaleLease, "")
	wantRejected(t, c.do(&command.CompleteCallback{Task: c.post.Task, TokenHash: "x"}), command.Conflict, "no callback")
	policyRig{c.twin}.wantWhy(c.id, explain.WhyCallbackURL, "100 URLs were issued")
	c.signal("callback", `{"manual":1}`)
	c.wantBodyMismatch(c.post, command.MismatchIgnored)
	wantRejected(t, c.do(&command.Signal{Exec: c.id, Ref: "callback"}), command.Conflict, "is not waiting")
	c.wantCalls(`callback completed 2 {"manual":1}`, "submit completed 1")
}

func TestRetryOfAFailedSubmitterReopensItsCallback(t *testing.T) {
	for _, early := range []bool{false, true} {
		c := startCallback(newTwin(t))
		if early {
			c.must(c.post)
		}
		c.failStep(c.step, true)
		c.report(command.AdvanceFunction{Drops: []string{"callback"}, Then: command.ThenFail, Cause: "submit"})
		c.wantState(function.CallbackGone)
		c.tick(6000)
		if c.must(&command.RetryExecution{Exec: c.id}); !early {
			c.must(c.post)
		}
		c.wantCalls(fmt.Sprintf(`callback completed %d {"ok":1}`, c.journal().Entries), "submit open")
	}
}

func TestRetryLeavesTheLoserOfARaceDropped(t *testing.T) {
	c := startCallback(newTwin(t))
	c.report(command.AdvanceFunction{Drops: []string{"callback"}})
	c.failStep(c.step, true)
	c.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "submit"})
	c.must(&command.RetryExecution{Exec: c.id})
	c.wantState(function.CallbackGone)
}

// Two States with the same history stand for a cluster and its restored backup.
func TestCallbackThatIsCreatedAgainAfterARestoreHasAnotherToken(t *testing.T) {
	tasks, tokens := map[types.TaskID]bool{}, map[string]bool{}
	for _, downtime := range []types.Millis{1, 1000} {
		w := newTwin(t)
		w.a.ValueSecret, w.b.ValueSecret = "a", "a"
		c := callbackRun{cartRun: startCart(w)}
		c.now += downtime
		id := c.report(command.AdvanceFunction{Calls: []command.Call{{Kind: def.CallCallback, Ref: "callback", Name: "callback", Key: "handle"}}}).Receipts[0].ID
		tasks[types.TaskID{Exec: c.id, Serial: id}] = true
		for range 2 { // A later request gets the same token.
			tokens[string(view.Snapshot(w.a).CallbackToken(c.issue("handle", "")))] = true
			c.tick(1)
		}
	}
	if len(tasks) != 1 || len(tokens) != 2 {
		t.Errorf("got %d task ids and %d tokens, want 1 and 2", len(tasks), len(tokens))
	}
}

func TestCallbackTokensSurviveTheArchiveAndARetryButNotARerun(t *testing.T) {
	w, o := leavers(t)
	c := startCallback(w)
	c.finish(c.step, `{}`)
	c.tick(5000)
	c.wantState(function.CallbackGone)
	c.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "callback"})
	c.archiveAll()
	c.recall(o.kept[c.id])
	c.must(&command.RetryExecution{Exec: c.id})
	c.must(c.post)
	c.must(&command.TerminateExecution{Exec: c.id})
	c.wantState(function.CallbackCompleted)
	c.must(&command.RerunExecution{Exec: c.id, Task: c.post.Task})
	c.wantState(function.CallbackUnknown)
	c.wantCalls()
}
