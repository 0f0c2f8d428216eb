package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

func forkOf(n int, members string) []string {
	var branches, refs []string
	for i := range n {
		branches, refs = append(branches, "["+stepWith(fmt.Sprint("c", i), members)+"]"), append(refs, fmt.Sprintf(`"c%d"`, i))
	}
	return []string{stepWith("fork", `"type":"FORK_JOIN","forkTasks":[`+strings.Join(branches, ",")+`]`), stepWith("join", `"type":"JOIN","joinOn":[`+strings.Join(refs, ",")+`]`)}
}

func TestBulkRetryRunsOneExecutionAtATime(t *testing.T) {
	w := newPolicyRig(t)
	w.workflow("a", `"rateLimitConfig":{"rateLimitKey":"k","concurrentExecLimit":1},`, stepWith("a", `"retryCount":0`))
	ids := make([]types.ExecID, 5)
	for i := range ids {
		ids[i], _ = w.failedRun("a", "x", "a")
	}
	w.must(&command.Bulk{Verb: command.BulkRetry, IDs: ids})
	w.wantWhy(ids[2], explain.WhyQuota, "1 execution is ahead of this one. Running: "+ids[0].String())
	wantRejected(t, w.do(&command.SkipTask{Exec: ids[1], Ref: "a"}), command.Conflict, "is queued")
	w.must(&command.PauseExecution{Exec: ids[1]})
	w.must(&command.CancelExecution{Exec: ids[2]})
	w.complete(w.wantRunning(ids[0]), "{}")
	w.must(&command.RetryExecution{Exec: ids[2]})
	w.must(&command.ResumeExecution{Exec: ids[1]})
	for _, i := range []int{3, 1, 4, 2} {
		w.complete(w.wantRunning(ids[i]), "{}")
		w.wantStatus(ids[i], types.Completed)
	}
	w.wantNoLimits()
}

func TestQueuedParentAndItsRetriedChildStopTogether(t *testing.T) {
	for _, stopsChild := range []bool{false, true} {
		w := newPolicyRig(t)
		retry, holder := w.prepareWay("Parent of a retried child"), w.exhaust("concurrency")[0]
		child := w.must(retry).Exec
		parent := w.wantWhy(child, explain.WhyQuota, "when its parent").Of[0].Exec
		w.must(&command.CancelExecution{Exec: map[bool]types.ExecID{false: parent, true: child}[stopsChild]})
		w.complete(w.wantRunning(holder), "{}")
		w.wantStatus(child, types.Terminated)
		w.wantStatus(parent, types.Terminated)
		w.wantNoLimits()
	}
}

func TestRetryRunsTheTargetOfARerunThatEndedInTheQueue(t *testing.T) {
	dynamic := stepWith("fork", `"type":"FORK_JOIN_DYNAMIC","inputParameters":{"forkTaskName":"b","forkTaskInputs":[{}]}`)
	loop := stepWith("loop", `"type":"DO_WHILE","loopCondition":"false","loopOver":[`+stepB+`]`)
	fork := stepWith("fork", `"type":"FORK_JOIN","forkTasks":[[`+stepB+`]]`)
	for i, steps := range [][]string{{stepB}, {loop}, {fork, stepWith("join", `"type":"JOIN","joinOn":["b"]`)}, {dynamic, stepWith("join", `"type":"JOIN"`)}} {
		for _, stops := range []bool{false, true} {
			t.Run(fmt.Sprint(i, stops), func(t *testing.T) {
				w := newPolicyRig(t)
				w.workflow("s", "", steps...)
				id := w.startKey("s", "x")
				w.completeAll("b")
				holder := w.exhaust("concurrency")[0]
				w.must(&command.RerunExecution{Exec: id, Task: types.TaskID{Exec: id, Serial: 1}})
				w.wantWhy(id, explain.WhyQuota, holder.String())
				if described(view.Snapshot(w.a), id); stops {
					w.must(&command.TerminateExecution{Exec: id})
					w.must(&command.RetryExecution{Exec: id})
				}
				w.wantLeases("b", 0)
				w.complete(w.wantRunning(holder), "{}")
				w.complete(w.wantLeases("b", 1)[0], "{}")
				w.wantStatus(id, types.Completed)
			})
		}
	}
}

func TestQueuedRetryKeepsASignalForItsWait(t *testing.T) {
	w := newPolicyRig(t)
	w.workflow("s", "", stepWith("approval", `"type":"WAIT","pawl":{"keepSignals":true}`))
	id := w.must(&command.TerminateExecution{Exec: w.startKey("s", "x")}).Exec
	holder := w.exhaust("concurrency")[0]
	w.must(&command.RetryExecution{Exec: id})
	w.must(&command.Signal{Exec: id, Ref: "approval"})
	w.wantStatus(id, types.Running)
	w.complete(w.wantRunning(holder), "{}")
	w.wantStatus(id, types.Completed)
}

func TestQueuedFunctionCompensatesDuringAHold(t *testing.T) {
	for _, retried := range []bool{false, true} {
		f := newProtocol2Run(t)
		w := policyRig{f.twin}
		w.policy(`"workflows":["f"],"concurrency":0`)
		w.must(&command.HoldKey{Policy: "p"})
		if f.record(undoOf("old")); retried {
			w.must(&command.TerminateExecution{Exec: f.id})
			w.must(&command.RetryExecution{Exec: f.id})
		} else {
			f.report(command.AdvanceFunction{Then: command.ThenContinue, OnContinue: command.KeepCompensations})
		}
		w.wantLeases("f.v1", 0)
		w.must(&command.CancelExecution{Exec: f.id, Force: retried})
		f.wantUndone("old")
		f.wantEnd(types.Terminated, "")
	}
}

func TestThrottledFunctionKeepsItsKeyBetweenRounds(t *testing.T) {
	w := newPolicyRig(t, admissionKey+`"concurrency":1,"rate":{"limit":1,"seconds":5}`)
	next := w.prepareWay("continue_with, same key")
	w.startKey("a", "x")
	w.must(next)
	w.wantLeases("s.v1", 0)
	w.tick(5000)
	w.wantLeases("s.v1", 1)
}

func TestDescendantsBorrowOnePermit(t *testing.T) {
	for _, concurrency := range []int{1, 3} {
		w := newPolicyRig(t, admissionKey+fmt.Sprintf(`"concurrency":%d`, concurrency))
		w.workflow("ancestor", "", forkOf(6, callsS)...)
		w.workflow("s", "", forkOf(2, strings.Replace(callsS, `"s"`, `"a"`, 1))...)
		id := w.startKey("ancestor", "x")
		for range 12 / concurrency {
			w.tick(dispatch.DeadlockDelay)
			for _, l := range w.wantLeases("a", concurrency) {
				w.complete(l, "{}")
			}
		}
		w.wantStatus(id, types.Completed)
		w.wantNoLimits()
	}
}

func TestCancelRunningWorksAfterAQueuedChild(t *testing.T) {
	w := newPolicyRig(t)
	call, holder := w.prepareWay("Sub-workflow"), w.exhaust("CANCEL_RUNNING")[0]
	w.must(call)
	newest := w.startKey("a", "x")
	w.wantStatus(holder, types.Terminated)
	w.complete(w.mustPoll("s"), "{}")
	w.wantRunning(newest)
}

func TestStartsWithoutAKeyDoNotReplaceEachOther(t *testing.T) {
	for _, rule := range []string{`"debounce":{"seconds":5}`, `"onLimit":"KEEP_NEWEST"`, `"onLimit":"CANCEL_RUNNING"`} {
		w := newPolicyRig(t, `"workflows":["a"],"key":"${workflow.input.custmer}","concurrency":1,`+rule)
		for _, id := range []types.ExecID{w.startKey("a", "x"), w.startKey("a", "y"), w.startKey("a", "z")} {
			w.complete(w.wantRunning(id), "{}")
		}
		for members, want := range map[string]int{``: 0, `"inputParameters":["custmer"],`: 0, `"inputParameters":["customer"],`: 1} {
			w.workflow("a", members, stepB)
			if got := view.Snapshot(w.a).PolicyWarnings(dispatch.PolicyNamed(w.a, "p").Parsed); len(got) != want {
				t.Errorf("%s: got the warnings %v, want %d", members, got, want)
			}
		}
	}
}

func TestStartsWithAnIncompleteKeyDoNotReplaceEachOther(t *testing.T) {
	for key, want := range map[string]types.Status{
		"user-${workflow.input.user}": types.Running, "${workflow.input.k}:${workflow.input.doc}": types.Running,
		"doc-${workflow.correlationId}": types.Running, "user-${workflow.input.k}": types.Terminated,
	} {
		for _, rule := range []string{`"debounce":{"seconds":5}`, `"onLimit":"CANCEL_RUNNING"`} {
			w := newPolicyRig(t, `"workflows":["a"],"key":"`+key+`","concurrency":1,`+rule)
			first := w.startKey("a", "x")
			w.startKey("a", "x")
			if got, _ := view.Snapshot(w.a).Execution(first); got.Status != want {
				t.Errorf("%s with %s: got %s, want %s", key, rule, got.Status, want)
			}
		}
	}
}

func TestUpgradeMovesThePermitToTheNewKey(t *testing.T) {
	w := newPolicyRig(t, startsOfA+`"concurrency":1`)
	id, next := w.startKey("a", "x"), w.startKey("a", "x")
	w.wantRunning(id)
	w.must(&command.UpgradeExecution{Exec: id, Input: []byte(`{"k":"y"}`)})
	w.startKey("a", "y")
	w.wantRunning(next)
}

func TestBulkRerunValidatesItsInput(t *testing.T) {
	w := newPolicyRig(t)
	w.workflow("s", "", stepS)
	w.workflow("other", `"inputSchema":{"name":"other"},`, stepS)
	first, _ := w.failedRun("s", "x", "s")
	second, _ := w.failedRun("other", "x", "s")
	w.exhaust("Input schema")
	w.must(&command.PutSchema{Source: []byte(`{"name":"other","version":1,"type":"JSON","data":{"required":["m"]}}`)})
	c := &command.Bulk{Verb: command.BulkRerun, IDs: []types.ExecID{first, second}, Input: []byte(inputX)}
	wantRejected(t, w.do(c), command.Unproven, "")
	wantRejected(t, command.Result{Rejection: w.doProven(c).Items[0].Rejection}, command.Malformed, "n is required")
	c.Input = []byte(`{"n":1}`)
	if res, _ := view.DryRun(view.Snapshot(w.a), nil, c); res.Rejection != nil || res.Items[0].Rejection != nil {
		t.Errorf("got %+v, want a dry run that needs no proof", res)
	}
	wantRejected(t, command.Result{Rejection: w.doProven(c).Items[1].Rejection}, command.Conflict, "separate request")
	w.wantStatus(first, types.Running)
}

// startTransfers starts a transfer for each pair of one-letter accounts. After step b, each calls a child for its second account.
func (w policyRig) startTransfers(concurrency int, childParams string, pairs ...string) (ids []types.ExecID) {
	w.policy(admissionKey + fmt.Sprintf(`"concurrency":%d`, concurrency))
	w.workflow("s", "", stepB, stepWith("c", `"type":"SUB_WORKFLOW","subWorkflowParam":{"name":"a"`+childParams+`},"inputParameters":{"k":"${workflow.input.to}"}`))
	for _, p := range pairs {
		ids = append(ids, w.start("s", fmt.Sprintf(`{"k":%q,"to":%q}`, p[:1], p[1:])))
	}
	return ids
}

func (w policyRig) completeAll(q command.Queue) {
	for l, ok := w.poll(q); ok; l, ok = w.poll(q) {
		w.complete(l, "{}")
	}
}

// wantOnlyLastFails checks that the deadlock search fails the last transfer, and that all others then complete.
func (w policyRig) wantOnlyLastFails(ids []types.ExecID) {
	w.t.Helper()
	for range 3 {
		w.tick(dispatch.DeadlockDelay)
	}
	last := w.execution(ids[len(ids)-1])
	if last.Status != types.Failed || !strings.Contains(last.Reason, `deadlock: this execution waits for policy p, key "x", which is held by `+ids[0].String()) {
		w.t.Fatalf("got %s with %q, want a failure that names the deadlock", last.Status, last.Reason)
	}
	w.completeAll("a")
	for _, id := range ids[:len(ids)-1] {
		w.wantStatus(id, types.Completed)
	}
	w.wantNoLimits()
}

func TestDeadlockFailsOneExecution(t *testing.T) {
	for _, pairs := range [][]string{{"xy", "yx"}, {"xy", "wx", "yz", "zx"}} {
		w := newPolicyRig(t)
		ids := w.startTransfers(1, "", pairs...)
		w.completeAll("b")
		w.wantWhy(ids[len(ids)-1], explain.WhyQuota, "Running: "+ids[0].String())
		w.wantOnlyLastFails(ids)
	}
}

func TestDeadlockThroughJoinedExecutions(t *testing.T) {
	w := newPolicyRig(t)
	ids := w.startTransfers(1, `,"idempotencyKey":"${workflow.input.to}","idempotencyStrategy":"RETURN_EXISTING"`, "xy", "yx")
	for _, key := range []string{"y", "x"} {
		w.must(&command.StartExecution{Name: "a", Key: key, Input: fmt.Appendf(nil, `{"k":%q}`, key)})
	}
	w.tick(dispatch.DeadlockDelay)
	w.completeAll("b")
	w.wantOnlyLastFails(ids)
}

func TestDeadlockNeedsAllPermitsOfAKey(t *testing.T) {
	w := newPolicyRig(t)
	others := []types.ExecID{w.startKey("a", "x"), w.startKey("a", "y")}
	ids := w.startTransfers(2, "", "xy", "yx")
	w.completeAll("b")
	w.tick(dispatch.DeadlockDelay)
	for _, id := range append(others, ids...) {
		w.wantStatus(id, types.Running)
	}
	w.policy(admissionKey + `"concurrency":1`)
	w.completeAll("a")
	w.wantOnlyLastFails(ids)
}

func TestDeadlockFromVersion13IsBroken(t *testing.T) {
	w := newPolicyRig(t)
	w.a.Version, w.b.Version = command.Version13, command.Version13
	ids := w.startTransfers(1, "", "xy", "yx")
	w.completeAll("b")
	w.tick(dispatch.DeadlockRetry)
	w.wantStatus(ids[1], types.Running)
	w.must(&command.RaiseVersion{To: command.Version14})
	w.wantOnlyLastFails(ids)
}

func TestUncountedChildFromVersion13LendsAPermit(t *testing.T) {
	w := newPolicyRig(t, admissionKey+`"concurrency":1`)
	w.a.Version, w.b.Version = command.Version13, command.Version13
	w.workflow("ancestor", "", stepWith("c", callsS))
	w.workflow("s", "", append([]string{stepB}, forkOf(2, strings.Replace(callsS, `"s"`, `"a"`, 1))...)...)
	id := w.startKey("ancestor", "x")
	w.must(&command.RaiseVersion{To: command.Version14})
	w.completeAll("b")
	for range 2 {
		w.complete(w.wantLeases("a", 1)[0], "{}")
	}
	w.wantStatus(id, types.Completed)
}
