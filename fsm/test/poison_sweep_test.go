package fsm_test

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// misplace puts a record into a queue and a loop that are not there, so that taking it
// out of its place panics; the result heals it.
func (w *twin) misplace(id types.TaskID) (heal func()) {
	w.t.Helper()
	t, ok := w.a.Tasks.Get(id)
	if !ok {
		w.t.Fatalf("no task %s", id)
	}
	queue, loop := t.Queue, t.Loop
	set := func(q state.QueueID, l uint32) {
		w.alter(func(s *state.State) {
			t, _ := s.Tasks.Get(id)
			t = s.Tasks.Mut(t)
			t.Queue, t.Loop = q, l
		})
	}
	set(9999, 9999)
	return func() { set(queue, loop) }
}

// overdraw lets an execution hold a part of a quota that nobody has counted, so that
// giving it back panics; the result heals it.
func (w *twin) overdraw(id types.ExecID) (heal func()) {
	set := func(q state.QuotaState) {
		w.alter(func(s *state.State) {
			e, _ := s.Executions.Get(id)
			s.Executions.Mut(e).QuotaState = q
		})
	}
	set(state.QuotaHolds)
	return func() { set(state.QuotaNone) }
}

func (w *twin) wantSwept(id types.ExecID, status types.Status) {
	w.t.Helper()
	if e, _ := w.a.Executions.Get(id); e.Status != status || e.Sweep != state.SweepNone || e.Faulted || e.Ending > 0 {
		w.t.Fatalf("got %s, sweep %d, faulted %v, %d ending", e.Status, e.Sweep, e.Faulted, e.Ending)
	}
}

func (w *twin) wantBusy(b command.Body) {
	w.t.Helper()
	if r := w.do(b); r.Rejection == nil || r.Rejection.Code != command.Busy || !strings.Contains(r.Rejection.Message, "resume it") {
		w.t.Fatalf("got %+v", r)
	}
}

func TestFaultInTheSweepBehindAnEndIsThatOfOneRecord(t *testing.T) {
	w := newPoisoned(t)
	w.define(twoSteps, `{"name":"p","version":1,"schemaVersion":2,"tasks":[
 {"name":"f","taskReferenceName":"f","type":"FORK_JOIN","forkTasks":[
  [{"name":"a","taskReferenceName":"x","type":"SIMPLE"}],[{"name":"a","taskReferenceName":"y","type":"SIMPLE"}],
  [{"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"two"}}]]},
 {"name":"j","taskReferenceName":"j","type":"JOIN","joinOn":["x","y","c"]}]}`)
	id := w.start("p", `{}`)
	child, _ := view.Snapshot(w.a).Task(types.TaskID{Exec: id, Serial: 4})
	heal := w.misplace(types.TaskID{Exec: id, Serial: 2})
	w.must(&command.TerminateExecution{Exec: id, Reason: "enough"})
	if out := w.tick(0); out.More {
		t.Fatal("the agenda does not drain")
	}
	w.wantTable(id, "1 f COMPLETED", "2 x__0 CANCELED", "3 y CANCELED", "4 c CANCELED", "5 j CANCELED")
	if e, y := w.execution(id), w.a.TaskAt(&state.Execution{ID: id}, 3); e.Status != types.Terminated || e.Reason != "enough" || y.Open() {
		t.Fatalf("got %s %q, the record beside it: %s", e.Status, e.Reason, y.Status)
	}
	w.wantSwept(child.Child, types.Terminated)
	w.wantBusy(&command.RetryExecution{Exec: id})
	w.must(&command.ResumeExecution{Exec: id}) // too early
	w.wantBusy(&command.RetryExecution{Exec: id})
	heal()
	w.must(&command.ResumeExecution{Exec: id})
	w.wantSwept(id, types.Terminated)
	w.must(&command.RetryExecution{Exec: id})
	if err := verify.State(w.a, verify.Full); err != nil {
		t.Fatal(err)
	}
}

func TestFaultInTheEndOfAChildIsDoneAgain(t *testing.T) {
	w := newPoisoned(t)
	w.define(twoSteps, `{"name":"p","version":1,"schemaVersion":2,"tasks":[
 {"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"two"}}]}`)
	id := w.start("p", `{}`)
	task, _ := view.Snapshot(w.a).Task(types.TaskID{Exec: id, Serial: 1})
	heal := w.overdraw(task.Child)
	w.must(&command.TerminateExecution{Exec: id, Reason: "enough"})
	w.tick(0)
	w.wantFaulted(task.Child)
	heal()
	w.must(&command.ResumeExecution{Exec: task.Child})
	w.wantSwept(task.Child, types.Terminated)
	w.wantSwept(id, types.Terminated)
	if e := w.execution(task.Child); e.Reason != "Parent workflow has been terminated with reason: enough" {
		t.Errorf("got %q", e.Reason)
	}
	if err := verify.State(w.a, verify.Full); err != nil {
		t.Fatal(err)
	}
}

func TestAnExecutionAtFaultCanBeEndedAndDeleted(t *testing.T) {
	w := newPoisoned(t)
	w.define(forked)
	w.taskType(`{"name":"a","retryCount":0}`)
	id := w.start("forked", `{}`)
	w.must(&command.UpdateTask{Exec: id, Ref: "t1", Status: types.TaskStatusFailed})
	heal := w.poisonRetry(id, types.TaskID{Exec: id, Serial: 3})
	w.wantFaulted(id)
	heal()
	w.must(&command.TerminateExecution{Exec: id})
	w.tick(0)
	w.wantSwept(id, types.Terminated)
	w.must(&command.DeleteExecution{Exec: id})
	if err := verify.State(w.a, verify.Full); err != nil {
		t.Fatal(err)
	}
}

func TestFaultInAPurgeIsDoneAgain(t *testing.T) {
	for _, resume := range []bool{false, true} {
		w := newPoisoned(t)
		w.define(twoSteps, `{"name":"p","version":1,"schemaVersion":2,"tasks":[
 {"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"two"}}]}`)
		id := w.start("p", `{}`)
		task, _ := view.Snapshot(w.a).Task(types.TaskID{Exec: id, Serial: 1})
		heal := w.misplace(task.ID)
		w.must(&command.DeleteExecution{Exec: task.Child, Force: true})
		w.wantFaulted(id)
		if e, ok := w.a.Executions.Get(task.Child); !ok || !e.Faulted || e.Sweep != state.SweepPurging {
			t.Fatalf("got %+v", e)
		}
		heal()
		if resume {
			w.must(&command.ResumeExecution{Exec: id})
		} else {
			w.must(&command.DeleteExecution{Exec: task.Child})
			w.must(&command.ResumeExecution{Exec: id})
		}
		if _, ok := w.a.Executions.Get(task.Child); ok {
			t.Fatal("it is still there")
		}
		w.wantSwept(id, types.Terminated)
		if err := verify.State(w.a, verify.Full); err != nil {
			t.Fatal(err)
		}
	}
}

func TestFaultInTheStartOfAFailureWorkflowIsTold(t *testing.T) {
	w := newPoisoned(t)
	w.define(`{"name":"fix","version":1,"schemaVersion":2,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`,
		`{"name":"w","version":1,"schemaVersion":2,"failureWorkflow":"fix","tasks":[{"name":"a","taskReferenceName":"t","type":"SIMPLE"}],"outputParameters":{"o":1}}`)
	for _, s := range []*state.State{w.a, w.b} {
		d, _ := build.LookupDefinition(s, "fix", 0)
		p, _ := s.Plans.Get(d.Plan)
		p.Compiled = nil
	}
	id := w.start("w", `{}`)
	w.must(&command.UpdateTask{Exec: id, Ref: "t", Status: types.TaskStatusFailedTerminal})
	w.wantSwept(id, types.Failed)
	const want = `{"o":1,"conductor.failure_workflow":"Error workflow failed to start.  reason: an internal error occurred"}`
	if e := w.execution(id); string(e.Output) != want {
		t.Errorf("got %s", e.Output)
	}
	w.must(&command.RetryExecution{Exec: id})
}

func TestFaultInALeasePausesItsExecutionOnly(t *testing.T) {
	w := newPoisoned(t)
	w.define(twoSteps)
	id, other := w.start("two", `{}`), w.start("two", `{}`)
	heal := w.poison(types.TaskID{Exec: id, Serial: 1})
	w.poll("a")
	w.wantFaulted(id)
	if l := w.mustPoll("a"); l.Task.Exec != other {
		t.Fatalf("got a lease on %s", l.Task)
	}
	heal()
	if err := verify.State(w.a, verify.Full); err != nil {
		t.Fatal(err)
	}
	w.must(&command.ResumeExecution{Exec: id})
	if l := w.mustPoll("a"); l.Task.Exec != id {
		t.Fatalf("got a lease on %s", l.Task)
	}
	if err := verify.State(w.a, verify.Full); err != nil {
		t.Fatal(err)
	}
}
