package fsm

import "testing"

func TestEndEventsHaveTheDefinitionAndTheDuration(t *testing.T) {
	w := newTwin(t)
	w.define(steps("kept", 1))
	for name, start := range map[string]*StartExecution{"kept": {Name: "kept"}, "inline": {Definition: []byte(steps("inline", 1))}} {
		id := w.must(start).Exec
		w.tick(5000)
		out := w.apply(&Entry{Commands: []*Command{{Body: &TerminateExecution{Exec: id}}}})
		x := w.execution(id)
		want := Event{Kind: ExecutionTerminated, Exec: id, Status: Terminated, Reason: x.Reason, Ref: name, Defined: name == "kept", Waited: x.Ended - x.Created}
		if got := out.Events[0]; got != want || got.Waited < 5000 {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}
