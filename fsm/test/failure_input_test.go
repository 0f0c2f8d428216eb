package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/types"
)

func TestFailureWorkflowReceivesTheSmallValuesOfALargeExecution(t *testing.T) {
	for _, c := range []struct {
		size      int
		truncated bool
	}{{1_500_000, false}, {6_000_000, true}} {
		w := newTwin(t)
		w.restoreEvery = 1 << 40
		w.define(`{"name":"undo","tasks":[{"name":"v","taskReferenceName":"v","type":"SET_VARIABLE","inputParameters":{
 "charge":"${workflow.input.failedWorkflow.tasks[0].outputData.result.charge}",
 "doc":"${workflow.input.failedWorkflow.tasks[0].outputData.result.doc._omitted}"}}]}`,
			`{"name":"saga","failureWorkflow":"undo","tasks":[{"name":"pay","taskReferenceName":"pay"},{"name":"ship","taskReferenceName":"ship"}]}`)
		id := w.start("saga", `{}`)
		output := fmt.Appendf(nil, `{"result":{"doc":%q,"charge":"ch_1"}}`, strings.Repeat("a", c.size))
		if r := w.send(&command.Command{Body: &command.UpdateTask{Exec: id, Ref: "pay", Status: types.TaskStatusCompleted, Output: output}}); r.Rejection != nil {
			t.Fatal(r.Rejection)
		}
		w.failStep(id, "ship")
		w.settle()
		undo := w.execution(w.execution(id).FailureWorkflow)
		got := string(undo.Variables)
		if !strings.Contains(got, `"charge":"ch_1"`) || strings.Contains(got, `"doc":"too large`) != c.truncated || len(undo.Input) > command.MaxPayload {
			t.Errorf("%d bytes: got %s from an input of %d bytes", c.size, got, len(undo.Input))
		}
		reasons := w.explain(undo.ID).Reasons
		if told := reasons[len(reasons)-1].Kind == explain.WhyFailureWorkflow; told != c.truncated {
			t.Errorf("%d bytes: got the reasons %+v", c.size, reasons)
		}
	}
}

func TestTruncateMarksWhatItOmits(t *testing.T) {
	long := strings.Repeat("x", 200)
	for value, want := range map[string]string{
		`{"a":1}`:                      `{"a":1}`,
		`["` + long + `"]`:             `{"_omitted":"too large: 204 bytes"}`,
		`{"a":"` + long + `","b":2}`:   `{"a":{"_omitted":"too large: 202 bytes"},"b":2}`,
		`{"` + long + `":1,"small":2}`: `{"small":2,"_omitted":"too large: 216 bytes"}`,
	} {
		if got := string(render.Truncate([]byte(value), 128)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
