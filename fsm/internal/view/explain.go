package view

import (
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/types"
)

// Explain says what a task waits for: first what holds its whole execution up, then the
// task itself, then what the execution below it waits for. An open task has at least one
// reason. It gives none for a task that is not known.
func (v View) Explain(id types.TaskID) []explain.Reason {
	t, ok := StateOf(v).FindTask(id)
	if !ok {
		return nil
	}
	x := explain.Explainer{S: StateOf(v), Budget: explain.MaxSteps}
	e := StateOf(v).ExecOf(t)
	if !render.EffectiveStatus(e, t).Terminal() {
		x.Execution(e)
	}
	x.Task(e, t)
	return x.Reasons
}

// ExplainExecution says what an execution waits for, and whether it is known. An
// execution that has not ended has at least one reason, unless it is too large to tell.
func (v View) ExplainExecution(id types.ExecID) (explain.Explanation, bool) {
	e, ok := StateOf(v).Find(id)
	if !ok {
		return explain.Explanation{}, false
	}
	x := explain.Explainer{S: StateOf(v), Budget: explain.MaxSteps}
	more := x.ExecutionAndTasks(e, explain.MaxReasons)
	x.HiddenStalls(e)
	x.Notes(e)
	return explain.Explanation{Status: e.Status, Reasons: x.Reasons, More: more}, true
}
