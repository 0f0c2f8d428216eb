package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// poisonRetry retries an execution, and poisons a task before the background work starts. An earlier fault would reject
// the command, because its plan reads every task.
func (w *twin) poisonRetry(id types.ExecID, task types.TaskID) (heal func()) {
	w.t.Helper()
	w.alter(func(s *state.State) {
		if rej := apply.RunCommand(s, &command.Command{Body: &command.RetryExecution{Exec: id}}).Rejection; rej != nil {
			w.t.Fatal(rej)
		}
		for _, i := range s.Scratch.Soon {
			s.Push(i)
		}
		s.Scratch.Soon = nil
	})
	heal = w.poison(task)
	w.tick(0)
	return heal
}

func TestFaultInTheSweepOfAVerbPausesItsExecutionOnly(t *testing.T) {
	w := newPoisoned(t)
	w.define(forked)
	w.taskType(`{"name":"a","retryCount":0}`)
	id, other := w.start("forked", `{}`), w.start("forked", `{}`)
	for _, x := range []types.ExecID{id, other} {
		w.must(&command.UpdateTask{Exec: x, Ref: "t1", Status: types.TaskStatusFailed})
	}
	heal := w.poisonRetry(id, types.TaskID{Exec: id, Serial: 3})
	w.must(&command.RetryExecution{Exec: other})
	w.wantFaulted(id)
	if e := w.execution(other); e.Status != types.Running {
		t.Fatalf("the other: %s", e.Status)
	}
	if r := w.do(&command.RetryExecution{Exec: id}); r.Rejection == nil || r.Rejection.Code != command.Busy {
		t.Fatalf("got %+v", r)
	}
	w.must(&command.ResumeExecution{Exec: id}) // too early
	w.wantFaulted(id)
	heal()
	w.must(&command.ResumeExecution{Exec: id})
	w.wantTable(id, "1 f COMPLETED", "2 t1 FAILED", "3 t2 CANCELED", "4 j IN_PROGRESS", "5 t1 SCHEDULED retry=1", "6 t2 SCHEDULED retry=1")
	if err := verify.State(w.a, verify.Full); err != nil {
		t.Fatal(err)
	}
}

func TestFaultInABulkIsThatOfOneExecution(t *testing.T) {
	w := newPoisoned(t)
	w.define(twoSteps)
	id, other := w.start("two", `{}`), w.start("two", `{}`)
	w.alter(func(s *state.State) { // a plan that is not there
		e, _ := s.Executions.Get(id)
		s.Executions.Mut(e).Plan += 1000
	})
	r := w.must(&command.Bulk{Verb: command.BulkPause, IDs: []types.ExecID{id, other}})
	if x := r.Items[0].Rejection; x == nil || x.Code != command.Faulted {
		t.Errorf("got %+v", x)
	}
	if r.Items[1].Rejection != nil || w.execution(other).Status != types.Paused {
		t.Errorf("the other: %+v", r.Items[1])
	}
}

func TestAParentAtFaultHearsOfItsChildWhenItIsResumed(t *testing.T) {
	for _, remove := range []bool{false, true} {
		w := newPoisoned(t)
		w.define(twoSteps, `{"name":"p","version":1,"schemaVersion":2,"tasks":[
 {"name":"n","taskReferenceName":"n","type":"NOOP"},{"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"two"}}]}`)
		w.taskType(`{"name":"a","retryCount":0}`)
		id := w.start("p", `{}`)
		task, _ := view.Snapshot(w.a).Task(types.TaskID{Exec: id, Serial: 2})
		w.must(&command.UpdateTask{Exec: task.Child, Ref: "t1", Status: types.TaskStatusFailed})
		heal := w.poisonRetry(task.Child, types.TaskID{Exec: id, Serial: 1})
		w.wantFaulted(id)
		w.must(&command.UpdateTask{Exec: task.Child, Ref: "t1", Status: types.TaskStatusCompleted})
		w.must(&command.UpdateTask{Exec: task.Child, Ref: "t2", Status: types.TaskStatusCompleted})
		if remove {
			w.must(&command.DeleteExecution{Exec: task.Child})
		}
		if out := w.tick(0); out.More {
			t.Fatal("the agenda does not drain")
		}
		heal()
		w.finished(id)
		if _, ok := w.a.Executions.Get(task.Child); ok == remove {
			t.Errorf("deleted %v, and the child is there: %v", remove, ok)
		}
	}
}
