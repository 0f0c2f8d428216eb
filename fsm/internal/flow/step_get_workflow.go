package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// getWorkflow completes a GET_WORKFLOW record with the execution that it names, as it is
// now.
func getWorkflow(s *state.State, r *state.Run, t *state.Task) {
	q := command.ObjectReader{In: t.Input.Bytes(), Of: "the input of GET_WORKFLOW"}
	text, withTasks := q.Text("id"), q.Flag("includeTasks", false)
	id, err := types.ParseExecID(text)
	e, ok := s.Find(id)
	switch {
	case q.Failure != "":
		FailInline(s, r, t, types.TaskStatusFailed, q.Failure)
		return
	case text == "":
		FailInline(s, r, t, types.TaskStatusFailed, "Missing 'id' in input data.")
		return
	case err == nil && !ok && WaitsForArchive(s, t):
		return
	case err != nil || !ok:
		FailInline(s, r, t, types.TaskStatusFailed, command.Join("No such workflow found by id: ", command.Truncate(text)))
		return
	}
	out, err := shownWorkflow(s, e, withTasks)
	if err != nil || len(out) > command.MaxPayload {
		FailInline(s, r, t, types.TaskStatusFailedTerminal, command.Join("Workflow ", id.String(), " is larger than the output of a task may be"))
		return
	}
	CompleteInline(s, r, t, expr.Mask(s.SanitizedPayload(out), s.MaskedFields(e))) // it is a read like others
}

// shownWorkflow is an execution as a step reads it.
func shownWorkflow(s *state.State, e *state.Execution, withTasks bool) (out []byte, err error) {
	b := expr.Budget{Steps: expr.MaxEvalSteps}
	if s.Since(command.Version2) {
		out, err = render.WorkflowJSON(s, e, &render.WorkflowOptions{Tasks: withTasks, Defined: true, Budget: &b})
	}
	if len(out) == 0 || len(out) > command.MaxPayload { // version 1 had the names that templates read alone, which take less room
		b.Steps = expr.MaxEvalSteps
		if out, err = appendExecution(s, nil, e, &b); err == nil && withTasks {
			out, err = appendTasks(s, out, e, &b)
		}
		out = append(out, '}')
	}
	s.Spend((expr.MaxEvalSteps - b.Steps) / 1024)
	return out, err
}

// appendExecution appends an execution as Conductor's workflow object, without its tasks
// and without the closing brace.
func appendExecution(s *state.State, b []byte, e *state.Execution, budget *expr.Budget) ([]byte, error) {
	b, err := expr.Composite(&render.WorkflowEnv{S: s, E: e}).AppendWithin(b, budget)
	if err != nil {
		return nil, err
	}
	b = command.AppendInt(append(b[:len(b)-1], `,"startTime":`...), int64(e.Created))
	b = command.AppendInt(append(b, `,"updateTime":`...), int64(e.Updated))
	if e.Status.Terminal() {
		b = command.AppendInt(append(b, `,"endTime":`...), int64(e.EndTime))
	}
	return b, nil
}

// appendTasks appends the member with the records of an execution.
func appendTasks(s *state.State, b []byte, e *state.Execution, budget *expr.Budget) ([]byte, error) {
	b = append(b, `,"tasks":[`...)
	first := true
	for id, t := range s.Tasks.From(types.TaskID{Exec: e.ID}) {
		switch {
		case id.Exec != e.ID:
			return append(b, ']'), nil
		case s.Hides(e, id.Serial):
			continue
		case !first:
			b = append(b, ',')
		}
		first = false
		var err error
		if b, err = expr.Composite(&render.TaskEnv{S: s, E: e, T: t}).AppendWithin(b, budget); err != nil {
			return nil, err
		}
	}
	return append(b, ']'), nil
}
