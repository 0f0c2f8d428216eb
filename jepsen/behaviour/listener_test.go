package behaviour

import (
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm"
)

// told lists the changes of a task that a sink is to hear of.
func (w *world) told(sink string) (out []string) {
	for n := range w.at().Notices(sink) {
		out = append(out, n.Event)
	}
	return out
}

// B197: listeners are notified once of each task change, unless the task type disables notifications. A
// listener cannot delay a workflow.
func TestB197ListenersHearOfEachChange(t *testing.T) {
	w := begin(t)
	const sink = "webhook:hook"
	w.must(&fsm.PutListener{Source: js(m{"name": "l", "sink": sink, "workflows": false, "tasks": true})})
	w.must(&fsm.PutTaskType{Source: js(m{"name": "quiet", "taskStatusListenerEnabled": false})})
	// The sink takes nothing, and the workflow runs to its end.
	r := w.startFlow(flow("f", step("SIMPLE", "loud", nil), step("SIMPLE", "quiet", nil)), nil)
	r.complete("loud", nil)
	r.complete("quiet", nil)
	r.want(fsm.Completed, "loud COMPLETED", "quiet COMPLETED")
	if got, want := w.told(sink), []string{"SCHEDULED", "IN_PROGRESS", "COMPLETED"}; !slices.Equal(got, want) {
		t.Errorf("the listener hears %q, want %q", got, want)
	}
}
