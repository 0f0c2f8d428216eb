package fsm

import (
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/fsm/def"
)

// callbackRun is a function with a callback, whose running step has issued one token.
type callbackRun struct {
	cartRun
	step CallReceipt
	post *CompleteCallback
}

func startCallback(w *twin) callbackRun {
	c := callbackRun{cartRun: startCart(w)}
	wait := Call{Kind: def.CallCallback, Ref: "callback", Name: "callback", Key: "handle", Millis: 5000}
	c.step = c.report(AdvanceFunction{Calls: []Call{wait, localStep("submit")}}).Receipts[1]
	c.post = &CompleteCallback{Task: c.must(c.issue("handle", "hash")).Task, TokenHash: "hash", Body: []byte(`{"ok":1}`)}
	return c
}

func (c callbackRun) issue(handle, hash string) *IssueCallback {
	return &IssueCallback{Task: TaskID{Exec: c.id, Serial: c.step.ID}, Lease: c.step.Lease, Ref: "callback", Handle: handle, TokenHash: hash}
}

func (c callbackRun) wantState(want CallbackState) {
	c.t.Helper()
	if got := c.a.View().Callback(c.post).State; got != want {
		c.t.Fatalf("got the state %d, want %d", got, want)
	}
}

// livedRequests returns a State with the records of requests and callbacks.
func livedRequests(t *testing.T) *State {
	w := newTwin(t)
	w.a.version, w.b.version = Version17, Version17
	c := startCallback(w)
	c.send(1)
	c.send(`2,"start":{}`)
	c.receive("add")
	return c.a
}

func TestCallbackTokensNeedTheHandleAndALease(t *testing.T) {
	c := startCallback(newTwin(t))
	wantRejected(t, c.do(c.issue("other", "x")), NotFound, "a handle is valid only")
	for i := range MaxCallbackTokens - 1 {
		c.must(c.issue("handle", fmt.Sprint(i)))
	}
	wantRejected(t, c.do(c.issue("handle", "x")), Exhausted, "100 URLs")
	c.finish(c.step, `{}`)
	wantRejected(t, c.do(c.issue("handle", "x")), StaleLease, "")
	wantRejected(t, c.do(&CompleteCallback{Task: c.post.Task, TokenHash: "x"}), Conflict, "no callback")
	policyRig{c.twin}.wantWhy(c.id, WhyCallbackURL, "100 URLs were issued")
	c.signal("callback", `{"manual":1}`)
	c.wantBodyMismatch(c.post, MismatchIgnored)
	wantRejected(t, c.do(&Signal{Exec: c.id, Ref: "callback"}), Conflict, "is not waiting")
	c.wantCalls(`callback completed 2 {"manual":1}`, "submit completed 1")
}

func TestRetryOfAFailedSubmitterReopensItsCallback(t *testing.T) {
	for _, early := range []bool{false, true} {
		c := startCallback(newTwin(t))
		if early {
			c.must(c.post)
		}
		c.failStep(c.step, true)
		c.report(AdvanceFunction{Drops: []string{"callback"}, Then: ThenFail, Cause: "submit"})
		c.wantState(CallbackGone)
		c.tick(6000)
		if c.must(&RetryExecution{Exec: c.id}); !early {
			c.must(c.post)
		}
		c.wantCalls(fmt.Sprintf(`callback completed %d {"ok":1}`, c.journal().Entries), "submit open")
	}
}

func TestRetryLeavesTheLoserOfARaceDropped(t *testing.T) {
	c := startCallback(newTwin(t))
	c.report(AdvanceFunction{Drops: []string{"callback"}})
	c.failStep(c.step, true)
	c.report(AdvanceFunction{Then: ThenFail, Cause: "submit"})
	c.must(&RetryExecution{Exec: c.id})
	c.wantState(CallbackGone)
}

// Two States with the same history stand for a cluster and its restored backup.
func TestCallbackThatIsCreatedAgainAfterARestoreHasAnotherToken(t *testing.T) {
	tasks, tokens := map[TaskID]bool{}, map[string]bool{}
	for _, downtime := range []Millis{1, 1000} {
		w := newTwin(t)
		w.a.valueSecret, w.b.valueSecret = "a", "a"
		c := callbackRun{cartRun: startCart(w)}
		c.now += downtime
		id := c.report(AdvanceFunction{Calls: []Call{{Kind: def.CallCallback, Ref: "callback", Name: "callback", Key: "handle"}}}).Receipts[0].ID
		tasks[TaskID{Exec: c.id, Serial: id}] = true
		for range 2 { // A later request gets the same token.
			tokens[string(w.a.View().CallbackToken(c.issue("handle", "")))] = true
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
	c.wantState(CallbackGone)
	c.report(AdvanceFunction{Then: ThenFail, Cause: "callback"})
	c.archiveAll()
	c.recall(o.kept[c.id])
	c.must(&RetryExecution{Exec: c.id})
	c.must(c.post)
	c.must(&TerminateExecution{Exec: c.id})
	c.wantState(CallbackCompleted)
	c.must(&RerunExecution{Exec: c.id, Task: c.post.Task})
	c.wantState(CallbackUnknown)
	c.wantCalls()
}
