package fsm

import "testing"

func TestLateReportDoesNotCompleteARerunAttempt(t *testing.T) {
	w := newTwin(t)
	w.define(`{"name":"bill","tasks":[{"name":"pay","taskReferenceName":"pay"}]}`)
	id := w.start("bill", `{}`)
	task, slot := TaskID{Exec: id, Serial: 1}, uint64(0)
	poll := func(worker string) {
		slot++
		offer := Offer{Slot: Slot{Node: testNode, Boot: 1, N: 1000 + slot}, Queue: "pay", Worker: worker}
		if out := w.apply(&Entry{Work: MaxWork, Offers: []Offer{offer}}); len(out.Grants) != 1 {
			t.Fatalf("worker %s got no task", worker)
		}
	}
	report := func(worker string) Result {
		return w.must(&UpdateTask{Task: task, Status: TaskStatusCompleted, Worker: worker, Output: []byte(`{"by":"` + worker + `"}`)})
	}
	for _, worker := range []string{"oldest", "old"} {
		poll(worker)
		w.must(&TerminateExecution{Exec: id})
		w.must(&RerunExecution{Exec: id, Task: task})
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
