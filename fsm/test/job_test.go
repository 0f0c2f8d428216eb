package fsm_test

import "testing"

func TestJobsTakeTurnsByDefinition(t *testing.T) {
	w := newTwin(t)
	for _, name := range []string{"endless", "quick"} {
		w.define(`{"name":"` + name + `","version":1,"schemaVersion":2,"tasks":[{"name":"i","taskReferenceName":"i","type":"INLINE",
			"inputParameters":{"evaluatorType":"javascript","expression":"[1].map(x => x)"}}]}`)
	}
	for range 300 {
		w.start("endless", `{}`)
	}
	w.mustPoll("$script")
	w.start("quick", `{}`)
	if l := w.mustPoll("$script"); l.Definition != "quick" {
		t.Errorf("another job of %s comes before the first one of another definition", l.Definition)
	}
	if l := w.mustPoll("$script"); l.Definition != "endless" {
		t.Errorf("then comes a job of %s", l.Definition)
	}
}
