package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/types"
)

func TestEndEventsHaveTheDefinitionAndTheDuration(t *testing.T) {
	w := newTwin(t)
	w.define(steps("kept", 1))
	for name, start := range map[string]*command.StartExecution{"kept": {Name: "kept"}, "inline": {Definition: []byte(steps("inline", 1))}} {
		id := w.must(start).Exec
		w.tick(5000)
		out := w.apply(&command.Entry{Commands: []*command.Command{{Body: &command.TerminateExecution{Exec: id}}}})
		x := w.execution(id)
		want := command.Event{Kind: command.ExecutionTerminated, Exec: id, Status: types.Terminated, Reason: x.Reason, Ref: name, Defined: name == "kept", Waited: x.Ended - x.Created}
		if got := out.Events[0]; got != want || got.Waited < 5000 {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}
