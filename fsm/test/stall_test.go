package fsm_test

import (
	"maps"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// longestStallDelay is the default maximum backoff with its jitter.
const longestStallDelay = 600_000 + flow.QuickRetryDelay

func (f *functionRun) reportStall(l command.Leased, reason string, mismatch bool) {
	f.t.Helper()
	f.must(&command.FailTask{Task: l.Task, Lease: l.Lease, Reason: reason, CodeMismatch: mismatch})
}

// wantStall checks every place that shows a stall. An empty reason means that the execution is not stalled.
func (f *functionRun) wantStall(reason string) {
	f.t.Helper()
	v, want := view.Snapshot(f.a), reason != ""
	if x := f.execution(f.id); x.Stalled != want || !strings.Contains(x.StallReason, reason) {
		f.t.Fatalf("got %s, stalled %v with %q; want the stall %q", x.Status, x.Stalled, x.StallReason, reason)
	}
	for where, selects := range map[string]bool{"stalled = TRUE": want, "stalled != false AND def = f": want, "stalled = false": !want} {
		if page, err := v.Search(view.Query{Where: where}); err != nil || (len(page.Items) == 1) != selects {
			f.t.Fatalf("%s: got %d executions and %v, want a match: %v", where, len(page.Items), err, selects)
		}
	}
	if got := maps.Collect(v.Stalled()); (got["f"] == 1) != want {
		f.t.Fatalf("got the stalled executions %v, want this one: %v", got, want)
	}
	if got := f.explanation(); strings.Contains(got, "is stalled") != want {
		f.t.Fatalf("got the explanation %q, want a stall: %v", got, want)
	}
}

func (f *functionRun) explanation() (text string) {
	why, _ := view.Snapshot(f.a).ExplainExecution(f.id)
	for _, r := range why.Reasons {
		text += r.Text
	}
	return text
}

func TestStallIsVisibleUntilTheFunctionMakesProgress(t *testing.T) {
	f := newFunctionRun(t)
	f.wantStall("")
	f.reportStall(f.lease, "division by zero", false)
	f.wantStall("division by zero")
	f.tick(1000)
	f.wantStall("division by zero")
	if got := f.explanation(); !strings.Contains(got, "serve()") || strings.Contains(got, "worker run") {
		t.Errorf("got %q, want the advice to call serve()", got)
	}
	f.resume()
	f.must(&command.ExtendLeases{Items: []command.Extension{{Task: f.lease.Task, Lease: f.lease.Lease}}})
	f.wantStall("division by zero")
	f.call(localStep("a"))
	f.wantStall("")
	f.reportStall(f.lease, "another bug", false)
	f.must(&command.TerminateExecution{Exec: f.id})
	f.wantStall("")
}

func TestStallNeitherEndsNorGrowsByDefault(t *testing.T) {
	f := newFunctionRun(t)
	for range 50 {
		f.reportStall(f.lease, "bug", false)
		f.tick(longestStallDelay)
		f.resume()
	}
	f.tick(10_000) // the worker is lost
	f.wantStall("was lost")
	if got := f.execution(f.id).Tasks; got != 31 {
		t.Errorf("got %d attempts, want 31", got)
	}
	f.must(&command.ResetCallbacks{Exec: f.id, RetriesOnly: true})
	f.resume()
	f.advance(command.AdvanceFunction{Then: command.ThenReturn})
	f.wantEnd(types.Completed, "")
}

func TestCodeMismatchIsRetriedQuicklyAndUsesNoRetry(t *testing.T) {
	f := newFunctionRun(t)
	f.taskType(`{"name":"f.v1","retryCount":1}`)
	for range flow.QuickFunctionRetries {
		f.reportStall(f.lease, "unknown guard", true)
		f.wantStall("unknown guard")
		f.tick(2 * flow.QuickRetryDelay)
		f.resume()
	}
	f.reportStall(f.lease, "unknown guard", true)
	f.tick(900)
	if _, leased := f.poll("f.v1"); leased {
		t.Fatal("the function was dispatched without a backoff")
	}
	f.tick(200)
	f.resume()
	f.call(callNamed(def.CallValue, "now"))
	f.reportStall(f.lease, "bug", false)
	f.tick(1000)
	f.resume()
	f.reportStall(f.lease, "bug", false)
	f.wantEnd(types.Failed, "no attempt left: bug")
}

func TestStepWaitsForAWorkerThatFits(t *testing.T) {
	f := newFunctionRun(t)
	f.taskType(`{"name":"wire","retryCount":0,"timeoutSeconds":5}`)
	first := f.call(localStep("wire"))[0]
	f.suspend()
	l := command.Leased{Task: types.TaskID{Exec: f.id, Serial: first.ID}, Lease: first.Lease}
	for range 20 {
		f.must(&command.FailTask{Task: l.Task, Lease: l.Lease, Reason: "unknown argument", Terminal: true, CodeMismatch: true})
		f.wantStall("unknown argument")
		f.tick(longestStallDelay)
		l = f.mustPoll("wire")
	}
	if tasks := f.execution(f.id).Tasks; tasks != 3 || l.Key.String() != first.Key {
		t.Errorf("got %d tasks and the key %s, want 3 and %s", tasks, l.Key, first.Key)
	}
	f.must(&command.ExtendLeases{Items: []command.Extension{{Task: l.Task, Lease: l.Lease}}})
	f.wantStall("")
	f.must(&command.FailTask{Task: l.Task, Lease: l.Lease, Reason: "declined"})
	f.wantCalls("wire failed 1")
}

func TestCodeMismatchFailsAJob(t *testing.T) {
	w := newTwin(t)
	id := w.must(&command.StartExecution{Definition: def.JobDefinition("wire")}).Exec
	l := w.mustPoll("wire")
	w.must(&command.FailTask{Task: l.Task, Lease: l.Lease, CodeMismatch: true})
	if got := w.execution(id).Status; got != types.Failed {
		t.Errorf("got %s, want FAILED", got)
	}
}

func TestOrdinaryReportsCannotFinishAFunction(t *testing.T) {
	f := newFunctionRun(t)
	for _, c := range []command.Body{
		&command.CompleteTask{Task: f.lease.Task, Lease: f.lease.Lease},
		&command.FailTask{Task: f.lease.Task, Lease: f.lease.Lease, Terminal: true},
		&command.ProgressTask{Task: f.lease.Task, Lease: f.lease.Lease, Output: []byte(`{"paid":true}`)},
		&command.UpdateTask{Task: f.lease.Task, Status: types.TaskStatusCompleted},
		&command.UpdateTask{Exec: f.id, Ref: def.FunctionRef, Status: types.TaskStatusFailedTerminal},
	} {
		wantRejected(t, f.do(c), command.Conflict, "serve()")
	}
	for q, want := range map[command.Queue]bool{"f.v1": true, "eu:f.v1": true, "f.v2": false, "g.v1": false, "f.video": false} {
		if rej := view.Snapshot(f.a).CheckOrdinaryQueue(q); (rej != nil) != want {
			t.Errorf("queue %s: got %v, want a refusal: %v", q, rej, want)
		}
	}
}

func TestEveryAttemptHasTheSameTimeout(t *testing.T) {
	f := newFunctionRun(t)
	f.taskType(`{"name":"ship","timeoutSeconds":2}`)
	f.call(command.Call{Kind: def.CallStep, Ref: "ship", Name: "ship"})
	f.suspend()
	for attempt := range 4 {
		l := f.mustPoll("ship")
		for _, want := range []types.TaskStatus{types.TaskStatusInProgress, types.TaskStatusTimedOut} {
			f.tick(1000)
			if got, _ := view.Snapshot(f.a).Task(l.Task); got.Status != want {
				t.Fatalf("attempt %d: got %s, want %s", attempt+1, got.Status, want)
			}
		}
		f.tick(60_000)
	}
}

func TestConductorDefaultIsAChangeForAStep(t *testing.T) {
	f := newFunctionRun(t)
	f.taskType(`{"name":"ship"}`)
	f.taskType(`{"name":"ship","responseTimeoutSeconds":3600}`)
	if got := f.call(localStep("ship"))[0].ResponseMillis; got != 3_600_000 {
		t.Errorf("got a response timeout of %d ms, want an hour", got)
	}
}

func TestSearchFindsFailedCompensationsInStateAndInTheArchive(t *testing.T) {
	w, archive := leavers(t)
	g := w.startSaga(workflow("order", undoable("a"), plainStep("b")))
	w.succeed("a")
	w.failNext("b")
	w.failUndo()
	healthy := w.start("order", `{}`)
	w.succeed("a", "b")
	for _, archived := range []int{0, 2} {
		if len(archive.kept) != archived {
			t.Fatalf("got %d archived executions, want %d", len(archive.kept), archived)
		}
		for where, want := range map[string]types.ExecID{
			"failedCompensations > 0":                     g.id,
			"failedCompensations != 0 OR stalled = true":  g.id,
			"failedCompensations = 0 AND stalled = false": healthy,
		} {
			page, err := view.Snapshot(w.a).Search(view.Query{Where: where, Past: archive})
			if err != nil || len(page.Items) != 1 || page.Items[0].ID != want {
				t.Errorf("%s, with %d archived: got %d executions and %v, want only %s", where, archived, len(page.Items), err, want)
			}
		}
		w.tick(3_600_000)
	}
}

func TestCompensationWaitsForAWorkerThatFits(t *testing.T) {
	f := newFunctionRun(t)
	f.taskType(`{"name":"f.v1","retryCount":0}`)
	f.taskType(`{"name":"refund","retryCount":0}`)
	scriptedSaga{functionRun: f}.report(command.AdvanceFunction{Calls: []command.Call{{Kind: def.CallCompensation, Ref: "compensate.refund", Name: "refund"}}})
	f.reportStall(f.lease, "bug", false)
	for range 5 {
		f.reportStall(f.mustPoll("refund"), "renamed parameter", true)
		f.wantStall("renamed parameter")
		f.tick(longestStallDelay)
	}
	f.succeed("refund")
	f.wantEnd(types.Failed, "no attempt left: bug")
}
