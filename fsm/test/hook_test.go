package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/view"
)

// TestADeliveryIsWorkedOffInParts lets many steps wait, half of them for something else.
func TestADeliveryIsWorkedOffInParts(t *testing.T) {
	w := newTwin(t)
	w.restoreEvery = 1 << 40
	w.define(`{"name":"many","version":1,"schemaVersion":2,"tasks":[
 {"name":"f","taskReferenceName":"f","type":"FORK_JOIN_DYNAMIC","inputParameters":{"forkTaskName":"w","forkTaskType":"WAIT_FOR_WEBHOOK","forkTaskInputs":"${workflow.input.i}"}},
 {"name":"j","taskReferenceName":"j","type":"JOIN"}]}`)
	const half = 2500
	var inputs []string
	for i := range 2 * half {
		inputs = append(inputs, fmt.Sprintf(`{"matches":{"$.a":%d}}`, i%2))
	}
	id := w.start("many", `{"i":[`+strings.Join(inputs, ",")+`]}`)
	w.settle()
	if n := w.a.Hooks.Len(); n != 2*half {
		t.Fatalf("%d steps wait, want %d", n, 2*half)
	}
	w.apply(&command.Entry{Commands: []*command.Command{{Body: &command.PublishEvent{Event: "webhook:any", ID: "1", Payload: []byte(`{"a":1}`)}}}})
	entries := 1
	for ; w.a.Agenda.Len() > 0; entries++ {
		before := w.a.Hooks.Len()
		w.apply(&command.Entry{Work: 100})
		if ended := before - w.a.Hooks.Len(); ended > 100 {
			t.Fatalf("an entry ended %d steps with 100 units of work", ended)
		}
	}
	if n := w.a.Hooks.Len(); n != half || entries < 3 {
		t.Errorf("%d steps wait after %d entries, want %d after some", n, entries, half)
	}
	for task := range view.Snapshot(w.a).Tasks(id, 3) {
		if task.Type == "WAIT_FOR_WEBHOOK" && task.Status.Terminal() != strings.Contains(string(task.Input), `"$.a":1`) {
			t.Fatalf("%s with %s is %s", task.Ref, task.Input, task.Status)
		}
	}
}
