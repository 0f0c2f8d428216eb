package fsm

import "testing"

func TestOnlyUpdatesOfLeasedTasksCountAsFromAWorker(t *testing.T) {
	w := newTwin(t)
	w.define(twoSteps)
	id := w.start("two", `{}`)
	check := func(state string, task TaskID, ref string, update, logs bool) {
		t.Helper()
		for b, want := range map[Body]bool{
			&UpdateTask{Task: task, Status: TaskStatusCompleted}:         update,
			&UpdateTask{Exec: id, Ref: ref, Status: TaskStatusCompleted}: update,
			&AppendLogs{Task: task}:                                      logs,
			&Signal{Exec: id, Ref: ref}:                                  false,
		} {
			if got := w.a.View().IsFromWorker(b); got != want {
				t.Errorf("%s task, %T%+v: got %t, want %t", state, b, b, got, want)
			}
		}
	}
	check("unknown", TaskID{Exec: id, Serial: 9}, "none", false, false)
	check("queued", TaskID{Exec: id, Serial: 1}, "t1", false, false)
	l := w.mustPoll("a")
	check("leased", l.Task, "t1", true, true)
	w.complete(l, `{}`)
	v := w.a.View()
	if update, logs := v.IsFromWorker(&UpdateTask{Task: l.Task, Status: TaskStatusCompleted}), v.IsFromWorker(&AppendLogs{Task: l.Task}); !update || logs {
		t.Errorf("finished task: got %t for a repeated result and %t for log lines, want true and false", update, logs)
	}
}
