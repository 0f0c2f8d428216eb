package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

func TestOnlyUpdatesOfLeasedTasksCountAsFromAWorker(t *testing.T) {
	w := newTwin(t)
	w.define(twoSteps)
	id := w.start("two", `{}`)
	check := func(state string, task types.TaskID, ref string, update, logs bool) {
		t.Helper()
		for b, want := range map[command.Body]bool{
			&command.UpdateTask{Task: task, Status: types.TaskStatusCompleted}:         update,
			&command.UpdateTask{Exec: id, Ref: ref, Status: types.TaskStatusCompleted}: update,
			&command.AppendLogs{Task: task}:                                            logs,
			&command.Signal{Exec: id, Ref: ref}:                                        false,
		} {
			if got := view.Snapshot(w.a).IsFromWorker(b); got != want {
				t.Errorf("%s task, %T%+v: got %t, want %t", state, b, b, got, want)
			}
		}
	}
	check("unknown", types.TaskID{Exec: id, Serial: 9}, "none", false, false)
	check("queued", types.TaskID{Exec: id, Serial: 1}, "t1", false, false)
	l := w.mustPoll("a")
	check("leased", l.Task, "t1", true, true)
	w.complete(l, `{}`)
	v := view.Snapshot(w.a)
	if update, logs := v.IsFromWorker(&command.UpdateTask{Task: l.Task, Status: types.TaskStatusCompleted}), v.IsFromWorker(&command.AppendLogs{Task: l.Task}); !update || logs {
		t.Errorf("finished task: got %t for a repeated result and %t for log lines, want true and false", update, logs)
	}
}

func TestOnlyARequestForAnOpenWaitIsAwaited(t *testing.T) {
	c := startCart(newTwin(t))
	check := func(name string, start *command.StartExecution, want bool) {
		t.Helper()
		if got := view.Snapshot(c.a).Awaits(start); got != want {
			t.Errorf("%s: got %t, want %t", name, got, want)
		}
	}
	check("before the wait", addRequest(1), false)
	c.receive("add")
	check("by key", addRequest(1), true)
	check("by id", &command.StartExecution{Name: "cart.add", Input: []byte(`{"id":"` + c.id.String() + `"}`)}, true)
	check("with start", &command.StartExecution{Name: "cart.add", Input: []byte(`{"key":"k","start":{}}`)}, true)
	check("new target", &command.StartExecution{Name: "cart.add", Input: []byte(`{"key":"other","start":{}}`)}, false)
	check("other name", &command.StartExecution{Name: "cart.peek", Input: []byte(`{"key":"k"}`)}, false)
	check("delayed", &command.StartExecution{Name: "cart.add", Input: []byte(`{"key":"k"}`), Delay: 1}, false)
	check("malformed", &command.StartExecution{Name: "cart.add", Input: []byte(`{"key":`)}, false)
	check("ordinary start", &command.StartExecution{Name: "cart", Input: []byte(`{"key":"k"}`)}, false)
	c.send(1)
	check("after the wait", addRequest(2), false)
}

func TestOnlyAnEventThatEndsAnOpenTaskIsAwaited(t *testing.T) {
	w := newTwin(t)
	w.define(`{"name":"w","tasks":[{"name":"hook","taskReferenceName":"hook","type":"WAIT_FOR_WEBHOOK","inputParameters":{"matches":{"$['order']":7}}},
		{"name":"approve","taskReferenceName":"approve","type":"HUMAN"}]}`)
	w.must(&command.PutHandler{Source: []byte(`{"name":"h","event":"conductor:approval","active":true,"condition":"$.ok == true",
		"actions":[{"action":"complete_task","complete_task":{"workflowId":"${id}","taskRefName":"approve"}}]}`)})
	id := w.start("w", `{}`).String()
	for i, c := range []struct {
		event, payload string
		want           bool
	}{
		{"conductor:approval", `{"ok":true,"id":"` + id + `"}`, false},
		{"webhook:shop", `{"order":8}`, false},
		{"webhook:shop", `{"order":`, false},
		{"conductor:shop", `{"order":7}`, false},
		{"webhook:shop", `{"order":7}`, true},
		{"webhook:shop", `{"order":7}`, false},
		{"conductor:approval", `{"ok":false,"id":"` + id + `"}`, false},
		{"conductor:approval", `{"ok":true}`, false},
		{"conductor:approval", `{"ok":true,"id":"` + id + `"}`, true},
		{"conductor:approval", `{"ok":true,"id":"` + id + `"}`, false},
	} {
		event := &command.PublishEvent{Event: c.event, ID: command.Itoa(int64(i)), Payload: []byte(c.payload)}
		if got := view.Snapshot(w.a).Awaits(event); got != c.want {
			t.Errorf("event %d, %s: got %t, want %t", i, c.payload, got, c.want)
		}
		w.must(event)
	}
}

func TestUnnamedSignalForAWaitingFunctionIsAwaited(t *testing.T) {
	f := newProtocol2Run(t)
	before := view.Snapshot(f.a).Awaits(&command.Signal{Exec: f.id})
	f.record(command.Call{Ref: "approval", Kind: def.CallSignal, Name: "approval"})
	if during := view.Snapshot(f.a).Awaits(&command.Signal{Exec: f.id}); before || !during {
		t.Errorf("got %t before the wait and %t during it, want false and true", before, during)
	}
}
