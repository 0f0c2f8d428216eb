package fsm_test

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

func newTwinAtVersion14(t *testing.T) *twin {
	w := newTwin(t)
	w.a.Version, w.b.Version = command.Version14, command.Version14
	w.must(&command.RegisterFunction{Name: "f", Version: 1})
	return w
}

func checkpointOf(l command.Leased, number uint64, value string) *command.CheckpointTask {
	return &command.CheckpointTask{Task: l.Task, Lease: l.Lease, Number: number, Value: []byte(value)}
}

// leaseStep calls a local step and suspends the function.
func (f *functionRun) leaseStep(name string) command.Leased {
	r := f.call(localStep(name))[0]
	f.suspend()
	return command.Leased{Task: types.TaskID{Exec: f.id, Serial: r.ID}, Lease: r.Lease}
}

func (w *twin) pollCheckpoint(q command.Queue, want string) command.Leased {
	w.t.Helper()
	l := w.mustPoll(q)
	spilled, _ := view.Snapshot(w.b).Task(l.Task)
	if string(l.Checkpoint) != want || string(spilled.Checkpoint) != want {
		w.t.Fatalf("got the checkpoint %q in the lease and %q in the spilled task, want %q", l.Checkpoint, spilled.Checkpoint, want)
	}
	return l
}

func TestCheckpointReachesEveryLaterDispatch(t *testing.T) {
	const first, second = `{"page":1,"table":"long enough to spill"}`, `{"page":2}`
	f := newFunctionRun(t)
	f.restoreEvery = 2
	old := f.leaseStep("copy")
	f.must(checkpointOf(old, 2, first))
	f.must(checkpointOf(old, 1, `{"delayed":true}`))
	f.must(checkpointOf(old, 3, ""))
	f.failLease(old, false)
	wantRejected(t, f.do(checkpointOf(old, 4, `{}`)), command.StaleLease, "")
	f.tick(1000)
	snoozed := f.pollCheckpoint("copy", first)
	f.must(&command.ProgressTask{Task: snoozed.Task, Lease: snoozed.Lease})
	l := f.pollCheckpoint("copy", first)
	wantRejected(t, f.do(checkpointOf(snoozed, 9, `{}`)), command.StaleLease, "")
	f.must(checkpointOf(l, 1, second))
	f.tick(10_000) // the lease expires
	f.tick(2000)
	f.pollCheckpoint("copy", second)
	f.must(&command.TerminateExecution{Exec: f.id})
	f.archiveAndLoad()
	f.must(&command.RetryExecution{Exec: f.id})
	f.complete(f.pollCheckpoint("copy", second), `{}`)
	for task := range view.Snapshot(f.a).Tasks(f.id, 0) {
		if task.Checkpoint != nil {
			t.Errorf("task %s still has the checkpoint %s", task.ID, task.Checkpoint)
		}
	}
}

func TestRerunClearsTheCheckpoint(t *testing.T) {
	f := newFunctionRun(t)
	wantRejected(t, f.do(checkpointOf(f.lease, 1, `{}`)), command.Conflict, "only its steps")
	l := f.leaseStep("copy")
	f.must(checkpointOf(l, 1, `{"page":1}`))
	f.must(&command.TerminateExecution{Exec: f.id})
	f.must(&command.RerunExecution{Exec: f.id, Task: l.Task, TaskInput: []byte(`{"x":1}`)})
	f.pollCheckpoint("copy", "")

	f.define(twoSteps)
	id := f.start("two", `{}`)
	l = f.mustPoll("a")
	f.must(checkpointOf(l, 1, `{"page":1}`))
	f.failLease(l, true)
	f.must(&command.RetryExecution{Exec: id})
	l = f.pollCheckpoint("a", `{"page":1}`)
	f.failLease(l, true)
	f.must(&command.RerunExecution{Exec: id, Task: l.Task})
	f.pollCheckpoint("a", "")
}

func TestRepeatedCompensationResumesFromItsCheckpoint(t *testing.T) {
	f := newProtocol2Run(t)
	f.record(undoOf("a"))
	f.then(command.ThenFail)
	l := f.mustPoll("undo")
	f.must(checkpointOf(l, 1, `{"page":1}`))
	f.failLease(l, true)
	f.must(&command.CompensateExecution{Exec: f.id})
	f.pollCheckpoint("undo", `{"page":1}`)
}

// renewFor renews a lease every five seconds, and returns the task's reason at the end.
func (w *twin) renewFor(l command.Leased, seconds int) string {
	w.t.Helper()
	for range seconds / 5 {
		w.must(&command.ExtendLeases{Items: []command.Extension{{Task: l.Task, Lease: l.Lease}}})
		w.tick(5000)
	}
	task, _ := view.Snapshot(w.a).Task(l.Task)
	return task.Reason
}

func TestRenewalsDoNotResetTheProgressTimeout(t *testing.T) {
	f := newFunctionRun(t)
	f.taskType(`{"name":"copy","progressTimeoutSeconds":30,"timeoutPolicy":"TIME_OUT_WF"}`)
	l := f.leaseStep("copy")
	f.renewFor(l, 25)
	f.must(checkpointOf(l, 1, `{"page":1}`))
	if got := f.renewFor(l, 30); !strings.Contains(got, "no checkpoint within its progress timeout of 30") {
		t.Fatalf("got the reason %q, want a progress timeout", got)
	}
	f.tick(60_000) // the time in the queue does not count
	l = f.pollCheckpoint("copy", `{"page":1}`)
	f.renewFor(l, 10)
	f.taskType(`{"name":"copy","progressTimeoutSeconds":15}`)
	if got := f.renewFor(l, 5); !strings.Contains(got, "progress timeout of 15") {
		t.Errorf("got the reason %q, want the changed progress timeout", got)
	}
}

func TestCheckpointsStartWithTheUpgrade(t *testing.T) {
	f := newTwinAtVersion14(t).startFunction("f")
	invalid := &command.PutTaskType{Source: []byte(`{"name":"other","progressTimeoutSeconds":"soon"}`)}
	f.must(invalid) // earlier versions ignore the field
	f.taskType(`{"name":"copy","progressTimeoutSeconds":5}`)
	l := f.leaseStep("copy")
	wantRejected(t, f.do(checkpointOf(l, 1, `{}`)), command.Conflict, "until all nodes")
	f.renewFor(l, 10)
	f.must(&command.RaiseVersion{To: command.Checkpoints})
	f.renewFor(l, 10) // the lease is older than the timeout
	f.must(checkpointOf(l, 1, `{}`))
	wantRejected(t, f.do(invalid), command.InvalidDefinition, "progressTimeoutSeconds")
}

func TestExpiredLeaseOfAStepNamesItsWorker(t *testing.T) {
	for want, f := range map[string]*functionRun{
		"responseTimeout: 10 exceeded":                   newTwinAtVersion14(t).startFunction("f"),
		"was lost: it did not renew its lease within 10": newFunctionRun(t),
	} {
		l := f.leaseStep("copy")
		f.tick(10_000)
		if task, _ := f.a.Tasks.Get(l.Task); !strings.Contains(task.Reason, want) || !task.LeaseExpired() {
			t.Errorf("got the reason %q, want an expired lease with %q", task.Reason, want)
		}
	}
}

func TestStallKeepsItsNewestErrorOutOfTheResult(t *testing.T) {
	f := newFunctionRun(t)
	for _, want := range []string{`{"stack":"` + strings.Repeat("a", 4000) + `"}`, `{"type":"KeyError"}`, "", `{"type":"Last"}`} {
		report := &command.FailTask{Task: f.lease.Task, Lease: f.lease.Lease, Reason: "bug", CodeMismatch: true}
		if want != "" {
			report.Output = []byte(`{"error":` + want + `}`)
		}
		f.must(report)
		if got := f.execution(f.id).StallError; string(got) != want {
			t.Fatalf("got the error %s, want %s", got, want)
		}
		f.tick(1000)
		f.resume()
	}
	f.advance(command.AdvanceFunction{Then: command.ThenReturn, Payload: []byte(`{"result":1}`)})
	if x := f.execution(f.id); string(x.Output) != `{"result":1}` || x.StallError != nil {
		t.Errorf("got the output %s and the error %s, want only the result", x.Output, x.StallError)
	}
}
