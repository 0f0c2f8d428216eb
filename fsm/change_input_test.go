package fsm

import "testing"

func TestRetriesKeepAnEditedInput(t *testing.T) {
	const original, edited = `{"to":"bob"}`, `{"to":"alice"}`
	for name, edit := range map[string]func(*twin, ExecID){
		"jump": func(w *twin, id ExecID) { w.must(&JumpTo{Exec: id, Ref: "pay", Input: []byte(edited)}) },
		"rerun": func(w *twin, id ExecID) {
			w.complete(w.mustPoll("a"), `{}`)
			failed := w.mustPoll("pay")
			w.failLease(failed, true)
			w.must(&RerunExecution{Exec: id, Task: failed.Task, TaskInput: []byte(edited)})
		},
	} {
		t.Run(name, func(t *testing.T) {
			for version, want := range map[Version]string{Version17: original, Newest: edited} {
				w := newTwin(t)
				w.a.version, w.b.version = version, version
				w.taskType(`{"name":"pay","retryCount":1,"retryDelaySeconds":0}`)
				w.define(workflow("w", plainStep("a"), stepWith("pay", `"inputParameters":`+original)))
				id := w.start("w", `{}`)
				edit(w, id)
				w.failLease(w.mustPoll("pay"), false)
				for range 3 { // one automatic retry, and two by an operator
					attempt := w.mustPoll("pay")
					wantWorkerInput(t, attempt.Input, want)
					w.failLease(attempt, true)
					w.must(&RetryExecution{Exec: id})
				}
				w.failNext("pay")
				w.must(&RerunExecution{Exec: id})
				w.complete(w.mustPoll("a"), `{}`)
				wantWorkerInput(t, w.mustPoll("pay").Input, original)
			}
		})
	}
}
