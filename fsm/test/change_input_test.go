package fsm_test

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/types"
)

func TestRetriesKeepAnEditedInput(t *testing.T) {
	const original, edited = `{"to":"bob"}`, `{"to":"alice"}`
	for name, edit := range map[string]func(*twin, types.ExecID){
		"jump": func(w *twin, id types.ExecID) { w.must(&command.JumpTo{Exec: id, Ref: "pay", Input: []byte(edited)}) },
		"rerun": func(w *twin, id types.ExecID) {
			w.complete(w.mustPoll("a"), `{}`)
			failed := w.mustPoll("pay")
			w.failLease(failed, true)
			w.must(&command.RerunExecution{Exec: id, Task: failed.Task, TaskInput: []byte(edited)})
		},
	} {
		t.Run(name, func(t *testing.T) {
			for version, want := range map[command.Version]string{command.Version17: original, command.Newest: edited} {
				w := newTwin(t)
				w.a.Version, w.b.Version = version, version
				w.taskType(`{"name":"pay","retryCount":1,"retryDelaySeconds":0}`)
				w.define(workflow("w", plainStep("a"), stepWith("pay", `"inputParameters":`+original)))
				id := w.start("w", `{}`)
				edit(w, id)
				w.failLease(w.mustPoll("pay"), false)
				for range 3 { // one automatic retry, and two by an operator
					attempt := w.mustPoll("pay")
					wantWorkerInput(t, attempt.Input, want)
					w.failLease(attempt, true)
					w.must(&command.RetryExecution{Exec: id})
				}
				w.failNext("pay")
				w.must(&command.RerunExecution{Exec: id})
				w.complete(w.mustPoll("a"), `{}`)
				wantWorkerInput(t, w.mustPoll("pay").Input, original)
			}
		})
	}
}

func TestRetriesMergeLaterChangesIntoAnEditedInput(t *testing.T) {
	w := newTwin(t)
	w.restoreEvery = 1
	w.taskType(`{"name":"pay","retryCount":9,"retryDelaySeconds":0}`)
	define := func(version, member string) {
		w.define(workflowWith("w", `"version":`+version+`,"variables":{"to":"bob","n":1},`, plainStep("a"),
			stepWith("pay", `"inputParameters":{"body":{"to":"${workflow.variables.to}","n":"${workflow.variables.n}"},`+member+`}`)))
	}
	define("1", `"old":1`)
	id := w.start("w", `{}`)
	define("2", `"new":2`)
	define("3", `"token":"${workflow.secrets.KEY}"`)
	w.must(&command.JumpTo{Exec: id, Ref: "pay", Input: []byte(`{"body":{"to":"alice","n":1},"old":1,"extra":1}`)})
	attempt := w.mustPoll("pay")
	for i, c := range []struct {
		change command.Body
		want   string
	}{
		{&command.SetVariables{Exec: id, Variables: []byte(`{"n":2}`)}, `{"body":{"to":"alice","n":2},"old":1,"extra":1}`},
		{&command.UpgradeExecution{Exec: id, Version: 2}, `{"body":{"to":"alice","n":2},"extra":1,"new":2}`},
		{&command.SetVariables{Exec: id, Variables: []byte(`{"to":"carol"}`)}, `{"body":{"to":"carol","n":2},"extra":1,"new":2}`},
	} {
		w.must(c.change)
		if w.failLease(attempt, i == 1); i == 1 {
			w.must(&command.RetryExecution{Exec: id})
		}
		attempt = w.mustPoll("pay")
		wantWorkerInput(t, attempt.Input, c.want)
		e, _ := w.a.Find(id)
		if list := e.Trace.List(); (list[len(list)-1].Verb == "discard") != (i == 2) {
			t.Errorf("change %d: got the trace %+v, want a discard only for the corrected field", i, list)
		}
	}
	w.must(&command.UpgradeExecution{Exec: id, Version: 3})
	w.failLease(attempt, false)
	if got := w.execution(id).Reason; !strings.Contains(got, "has a secret") {
		t.Fatalf("got the reason %q, want a refused merge", got)
	}
	w.must(&command.RetryExecution{Exec: id})
	wantWorkerInput(t, w.mustPoll("pay").Input, `{"body":{"to":"carol","n":2},"token":"SECRET"}`)
}
