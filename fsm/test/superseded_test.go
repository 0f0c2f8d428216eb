package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/types"
)

func TestLateReportDoesNotCompleteARerunAttempt(t *testing.T) {
	w := newTwin(t)
	w.define(`{"name":"bill","tasks":[{"name":"pay","taskReferenceName":"pay"}]}`)
	id := w.start("bill", `{}`)
	task, slot := types.TaskID{Exec: id, Serial: 1}, uint64(0)
	poll := func(worker string) {
		slot++
		offer := command.Offer{Slot: command.Slot{Node: testNode, Boot: 1, N: 1000 + slot}, Queue: "pay", Worker: worker}
		if out := w.apply(&command.Entry{Work: command.MaxWork, Offers: []command.Offer{offer}}); len(out.Grants) != 1 {
			t.Fatalf("worker %s got no task", worker)
		}
	}
	report := func(worker string) command.Result {
		return w.must(&command.UpdateTask{Task: task, Status: types.TaskStatusCompleted, Worker: worker, Output: []byte(`{"by":"` + worker + `"}`)})
	}
	for _, worker := range []string{"oldest", "old"} {
		poll(worker)
		w.must(&command.TerminateExecution{Exec: id})
		w.must(&command.RerunExecution{Exec: id, Task: task})
	}
	if !report("old").Ignored {
		t.Error("a late report completed the task before its new worker polled")
	}
	poll("new")
	if !report("oldest").Ignored || !report("old").Ignored {
		t.Error("a late report completed the task of the new worker")
	}
	report("new")
	if got := string(w.execution(id).Output); got != `{"by":"new"}` {
		t.Errorf("got %s, want the result of the new worker", got)
	}
}
