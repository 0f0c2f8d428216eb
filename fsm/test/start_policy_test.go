package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

const startsOfA = `"workflows":["a"],"key":"${workflow.input.k}",`

func (w policyRig) wantSuperseded(id, by types.ExecID) {
	w.t.Helper()
	if e := w.execution(id); e.Status != types.Terminated || e.SupersededBy != by || e.Tasks != 0 || !strings.Contains(string(e.Output), by.String()) {
		w.t.Fatalf("got %+v, want an execution without tasks that %s superseded", e, by)
	}
}

func (w policyRig) wantRunning(want types.ExecID) command.Leased {
	w.t.Helper()
	l := w.wantLeases("a", 1)[0]
	if l.Task.Exec != want {
		w.t.Fatalf("got a task of %s, want one of %s", l.Task.Exec, want)
	}
	return l
}

// L15
func TestDebounceEndsAtMaxSeconds(t *testing.T) {
	w := newPolicyRig(t, startsOfA+`"debounce":{"seconds":5,"maxSeconds":20}`)
	last := w.startKey("a", "x")
	for i := range 20 {
		w.tick(1000 - types.Millis(i/19))
		next := w.startKey("a", "x")
		w.wantSuperseded(last, next)
		w.wantLeases("a", 0)
		last = next
	}
	w.wantWhy(last, state.WhyDebounce, "begins in 1 ms unless a newer start supersedes it")
	w.tick(1)
	w.complete(w.wantRunning(last), "{}")
	w.wantNoLimits()
	next := w.startKey("a", "x") // a new burst
	w.tick(4_999)
	w.wantLeases("a", 0)
	w.tick(1)
	w.wantRunning(next)
}

// L16
func TestOneExecutionFollowsTheStartsDuringARun(t *testing.T) {
	for _, rule := range []string{`"debounce":{"seconds":1}`, `"onLimit":"KEEP_NEWEST"`} {
		w := newPolicyRig(t, startsOfA+`"concurrency":1,`+rule)
		first := w.startKey("a", "x")
		w.tick(1000)
		l := w.wantRunning(first)
		var last types.ExecID
		for i := range 5 {
			last = w.start("a", fmt.Sprintf(`{"k":"x","n":%d}`, i))
			w.tick(30_000)
			w.wantLeases("a", 0)
		}
		w.wantWhy(last, explain.WhyQuota, `Policy "p", key "x": the concurrency limit of 1 is reached`)
		w.complete(l, "{}")
		w.wantStatus(first, types.Completed)
		w.complete(w.wantRunning(last), "{}")
		w.wantNoLimits()
	}
}

// L17
func TestCancelRunningNeverRunsTwoAndWaitsForCompensations(t *testing.T) {
	w := newPolicyRig(t, startsOfA+`"concurrency":1,"onLimit":"CANCEL_RUNNING"`)
	w.define(`{"name":"a","version":2,"schemaVersion":2,"tasks":[{"name":"a","taskReferenceName":"t","pawl":{"compensation":{"name":"b"}}}]}`)
	first := w.startKey("a", "x")
	l := w.wantRunning(first)
	e := &command.Entry{Work: command.MaxWork}
	for range 50 {
		e.Commands = append(e.Commands, &command.Command{Body: &command.StartExecution{Name: "a", Input: []byte(`{"k":"x"}`)}})
	}
	results := w.apply(e).Results
	for i, r := range results[:49] {
		w.wantSuperseded(r.Exec, results[i+1].Exec)
	}
	w.complete(l, "{}")
	undo := w.mustPoll("b")
	w.wantLeases("a", 0)
	w.complete(undo, "{}")
	w.wantStatus(first, types.Terminated)
	w.complete(w.wantRunning(results[49].Exec), "{}")
	w.wantStatus(results[49].Exec, types.Completed)
	w.wantNoLimits()
}

func TestRateThrottlesStartsInOrder(t *testing.T) {
	w := newPolicyRig(t, startsOfA+`"rate":{"limit":1,"seconds":10}`)
	ids := []types.ExecID{w.startKey("a", "x"), w.startKey("a", "x"), w.startKey("a", "x")}
	w.wantWhy(ids[2], state.WhyRate, "1 execution is ahead of this one")
	for _, id := range ids {
		w.complete(w.wantRunning(id), "{}")
		w.restart()
		w.tick(10_000)
	}
	w.wantNoLimits()
}

func TestRejectChecksTheIdempotencyKeyFirst(t *testing.T) {
	w := newPolicyRig(t, startsOfA+`"concurrency":1,"onLimit":"REJECT"`)
	start := &command.StartExecution{Name: "a", Input: []byte(`{"k":"x"}`), Key: "once", Strategy: command.ReturnExisting}
	if first := w.must(start).Exec; w.must(start).Exec != first {
		t.Error("the repeated start did not return the first execution")
	}
	rej := w.do(&command.StartExecution{Name: "a", Input: start.Input}).Rejection
	if rej == nil || rej.Code != command.Exhausted || !strings.Contains(rej.Error(), `policy "p" for key "x" rejected the start`) {
		t.Errorf("got %v, want a rejection that names the policy and the key", rej)
	}
	w.startKey("a", "y")
}

func TestChildrenOnlyQueueAndNeverWaitForAnAncestor(t *testing.T) {
	parent := `{"name":%q,"schemaVersion":2,"tasks":[{"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"a"},"inputParameters":{"k":"x"}}]}`
	for _, mode := range []string{"REJECT", "CANCEL_RUNNING"} {
		w := newPolicyRig(t, fmt.Sprintf(`"workflows":["a","inside"],"key":"${workflow.input.k}","concurrency":1,"onLimit":%q`, mode))
		w.define(fmt.Sprintf(parent, "inside"), fmt.Sprintf(parent, "outside"))
		for _, id := range []types.ExecID{w.startKey("inside", "x"), w.startKey("outside", "x"), w.startKey("outside", "x")} {
			w.complete(w.wantLeases("a", 1)[0], "{}")
			w.wantStatus(id, types.Completed)
		}
		w.wantNoLimits()
	}
}

func TestStartPolicyReachesOpenExecutions(t *testing.T) {
	w := newPolicyRig(t)
	w.startKey("a", "x")
	w.startKey("a", "y")
	running := w.wantLeases("a", 2)
	w.policy(`"workflows":["a"],"concurrency":2`)
	x, z, again := w.startKey("a", "x"), w.startKey("a", "z"), w.startKey("a", "x")
	w.wantLeases("a", 0)
	w.policy(startsOfA + `"concurrency":1`)
	w.wantRunning(z)
	w.complete(running[0], "{}")
	w.wantRunning(x)
	w.must(&command.DeletePolicy{Name: "p"})
	w.wantRunning(again)
	if w.a.Parked.Len() > 0 || w.a.Scopes.Len() > 0 {
		t.Errorf("the deleted policy left %d executions and %d scopes", w.a.Parked.Len(), w.a.Scopes.Len())
	}
}

func TestSupersededExecutionStartsNoFailureWorkflowAndCanBeRestarted(t *testing.T) {
	w := newPolicyRig(t, startsOfA+`"concurrency":1,"debounce":{"seconds":1}`)
	w.define(`{"name":"a","version":2,"schemaVersion":2,"failureWorkflow":"b","tasks":[{"name":"a","taskReferenceName":"t"}]}`)
	old, next := w.startKey("a", "x"), w.startKey("a", "x")
	w.wantLeases("b", 0)
	w.tick(1000)
	l := w.wantRunning(next)
	w.must(&command.RestartExecution{Exec: old})
	w.wantLeases("a", 0)
	w.complete(l, "{}")
	if w.wantRunning(old); !w.execution(old).SupersededBy.IsZero() {
		t.Error("the restarted execution is still shown as superseded")
	}
}

func TestArchivedExecutionsRunAgainUnderTheCurrentPolicies(t *testing.T) {
	pair, archive := leavers(t)
	w := policyRig{pair}
	w.define(`{"name":"a","schemaVersion":2,"tasks":[{"name":"a","taskReferenceName":"t"}]}`)
	w.policy(startsOfA + `"debounce":{"seconds":1}`)
	superseded, failed := w.startKey("a", "x"), w.startKey("a", "x")
	w.tick(1000)
	l := w.wantRunning(failed)
	w.must(&command.FailTask{Task: l.Task, Lease: l.Lease, Terminal: true})
	w.archiveAll()
	if archive.kept[superseded] == nil || archive.kept[failed] == nil {
		t.Fatal("the executions were not archived")
	}
	w.wantNoLimits()

	w.policy(`"workflows":["a"],"concurrency":1`)
	w.policy(`"policy":"tasks","taskTypes":["a"],"key":"${workflow.input.k}","concurrency":0`)
	w.recall(archive.kept[failed])
	w.must(&command.RetryExecution{Exec: failed})
	w.wantWhy(failed, state.WhyLimit, `Policy "tasks", key "x"`)
	w.recall(archive.kept[superseded])
	w.wantSuperseded(superseded, failed)
	w.must(&command.RestartExecution{Exec: superseded})
	w.must(&command.DeletePolicy{Name: "tasks"})
	w.complete(w.wantRunning(failed), "{}")
	w.complete(w.wantRunning(superseded), "{}")
	w.wantNoLimits()
}
