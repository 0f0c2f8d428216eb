package fsm_test

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/view"
)

func TestHumanTaskHasItsFormAndTellsWhatIsWrong(t *testing.T) {
	w := newTwin(t)
	w.must(&command.PutSchema{Source: []byte(`{"name":"f","version":1,"type":"JSON","data":{"title":"one"}}`)})
	w.must(&command.PutSchema{Source: []byte(`{"name":"f","version":2,"type":"JSON","data":{"title":"two"}}`)})
	w.taskType(`{"name":"h","outputSchema":{"name":"o","type":"JSON","data":{"title":"own"}}}`)
	for members, want := range map[string]string{
		`"displayName":"Leave","userFormTemplate":{"name":"f","version":1}`: `Leave {"title":"one"}`,
		`"userFormTemplate":{"name":"f"}`:                                   `h {"title":"two"}`,
		`"userFormTemplate":{"name":"g"}`:                                   `h {"title":"own"} userFormTemplate`,
		`"assignments":[1,{"assignee":"ann","slaMinutes":"NaN"}]`:           `h {"title":"own"} assignments[0] assignments[1].assignee assignments[1].slaMinutes`,
		`"assignments":{},"assignmentCompletionStrategy":"STOP"`:            `h {"title":"own"} assignments assignmentCompletionStrategy`,
	} {
		id := w.askPeople(members)
		h, _ := view.Snapshot(w.a).HumanTask(id, w.now)
		got := h.Title + " " + string(h.Schema)
		for _, p := range h.Problems {
			got += " " + strings.TrimPrefix(p.Path, "__humanTaskDefinition.")
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", members, got, want)
		}
	}
}
