package fsm_test

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

const (
	refundFlow = `{"name":"refund","tasks":[{"name":"refund","taskReferenceName":"refund"}]}`
	orderFlow  = `{"name":"order","failureWorkflow":"refund","tasks":[{"name":"pay","taskReferenceName":"pay"}]}`
)

func (w *twin) failStep(id types.ExecID, ref string) {
	w.t.Helper()
	w.must(&command.UpdateTask{Exec: id, Ref: ref, Status: types.TaskStatusFailedTerminal})
}

func (w *twin) warning(past view.Past, id types.ExecID) string {
	w.t.Helper()
	warnings, err := view.CompensationWarnings(view.Snapshot(w.a), past, []types.ExecID{id})
	if err != nil {
		w.t.Fatal(err)
	}
	return warnings[0]
}

func TestFailedExecutionAndFailureWorkflowStayLinked(t *testing.T) {
	w, past := leavers(t)
	w.define(refundFlow, orderFlow)
	id := w.start("order", `{}`)
	if got := w.warning(past, id); got != "" {
		t.Errorf("before the failure: got %q, want no warning", got)
	}
	w.failStep(id, "pay")
	refund := w.execution(id).FailureWorkflow
	if got := w.execution(refund).FailedExecution; got != id {
		t.Errorf("the failure workflow links to %s, want %s", got, id)
	}
	w.archiveAll()
	if got := w.warning(past, id); past.kept[id] == nil || !strings.Contains(got, `"refund" (`+refund.String()) {
		t.Errorf("from the archive: got %q, want a warning that names %s", got, refund)
	}
	w.recall(past.kept[id])
	w.must(&command.RetryExecution{Exec: id})
	if got := w.execution(id).FailureWorkflow; got != refund {
		t.Errorf("after the retry: got a link to %s, want %s", got, refund)
	}
}

func TestRetryWarnsOfTheFailureWorkflowsOfParentsAndChildren(t *testing.T) {
	for _, names := range [][2]string{{`"failureWorkflow":"refund",`, ""}, {"", `"failureWorkflow":"refund",`}} {
		w := newTwin(t)
		w.define(refundFlow, `{"name":"child",`+names[1]+`"tasks":[{"name":"pay","taskReferenceName":"pay"}]}`,
			`{"name":"parent",`+names[0]+`"tasks":[{"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"child"}}]}`)
		parent := w.start("parent", `{}`)
		child := w.mustPoll("pay").Task.Exec
		w.failStep(child, "pay")
		for _, id := range []types.ExecID{parent, child} {
			if got := w.warning(nil, id); !strings.Contains(got, `failure workflow "refund"`) {
				t.Errorf("%q, execution %s: got %q, want a warning", names, id, got)
			}
		}
	}
}

func TestMisspelledFailureWorkflowIsVisible(t *testing.T) {
	w := newTwin(t)
	w.define(refundFlow, strings.Replace(orderFlow, "refund", "refnud", 1))
	id := w.start("order", `{}`)
	w.failStep(id, "pay")
	const want = `workflow "refnud" is not registered; did you mean "refund"?`
	reasons := w.explain(id).Reasons
	if got, why := w.execution(id).FailureWorkflowError, reasons[len(reasons)-1].Text; got != want || !strings.HasSuffix(why, want) {
		t.Errorf("got %q and %q, want %q in both", got, why, want)
	}
}
