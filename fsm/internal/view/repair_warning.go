package view

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/repair"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// CompensationWarnings returns, for each execution, the warning that applies to a retry, restart or rerun
// of it: a failure workflow has already been started for it, for a failed ancestor or for a failed
// descendant. The text is empty if none has. For a forward-only execution, it counts the calls that a retry skips.
// The error is that of past, which may be nil.
func CompensationWarnings(v View, past Past, ids []types.ExecID) ([]string, error) {
	x := v.Shelf()
	if err := x.layFamilies(past, ids); err != nil {
		return nil, err
	}
	warnings := make([]string, len(ids))
	for i, id := range ids {
		if e, ok := StateOf(x.view).Find(id); ok && e.ForwardOnly() {
			warnings[i] = skippedCallsWarning(StateOf(x.view), e, explain.MaxSteps/len(ids))
		} else if ok {
			left := explain.MaxSteps / len(ids)
			warnings[i] = compensationWarning(StateOf(x.view), e, &left)
		}
	}
	return warnings, nil
}

// CancelWarnings returns a warning for each execution that is already terminated and has compensations left. A
// cancellation of such an execution succeeds, but runs nothing. The error is that of past, which may be nil.
func CancelWarnings(v View, past Past, ids []types.ExecID) ([]string, error) {
	x := v.Shelf()
	if err := x.layFamilies(past, ids); err != nil {
		return nil, err
	}
	warnings := make([]string, len(ids))
	for i, id := range ids {
		switch e, ok := StateOf(x.view).Find(id); {
		case ok && e.Status == types.Terminated && e.FailedCompensations() > 0:
			warnings[i] = terminatedWarning(StateOf(x.view), e)
		case ok && e.ForwardOnly():
			warnings[i] = cancelObstacle(StateOf(x.view), id, explain.MaxSteps/len(ids))
		}
	}
	return warnings, nil
}

func terminatedWarning(s *state.State, e *state.Execution) string {
	text := command.Join("execution ", e.ID.String(), " is already terminated, so cancel does not run its ",
		state.Plural(e.FailedCompensations(), "remaining compensation", "remaining compensations"))
	if e.ForwardOnly() {
		return command.Join(text, "; undo the work yourself, which ", state.AdviseWhy(e.ID).Excerpt(), " lists")
	}
	return command.Join(text, flow.CompensateAdvice(s, e, "; use `pawl execution compensate`"), flow.EarlierRoundsAdvice(s, e))
}

// RerunWarning returns the warnings of a rerun as one text, which may be empty. The error is that of past, which may be nil.
func RerunWarning(v View, past Past, c *command.RerunExecution) (string, error) {
	shelf := v.Shelf()
	if err := shelf.layFamilies(past, []types.ExecID{c.Exec, c.Task.Exec}); err != nil {
		return "", err
	}
	s, left := StateOf(shelf.view), explain.MaxSteps
	e, ok := s.Find(c.Exec)
	if !ok {
		return "", nil
	}
	warning := compensationWarning(s, e, &left)
	t, rej := repair.FindTaskInTree(s, c, e)
	if rej != nil || !s.ExecOf(t).Status.Terminal() || !s.ExecOf(t).IsCall(t) {
		return warning, nil
	}
	at := s.ExecOf(t)
	if text := validWorkWarning(s, at); text != "" && s.IsUndoTask(at, t) { // This rerun acts as CompensateExecution.
		warning = command.Join(text, "; ", warning)
	}
	x, _ := repair.SelectRerun(s, at, t, c)
	x.DiscardsMessages = false // A discard that the caller has requested needs no warning.
	if text := repair.DiscardedApprovals(s, at, x); text != "" {
		warning = command.Join("the rerun discards ", text, ", so that an old approval cannot apply to a new action; ",
			"send again whatever still applies; ", warning)
	}
	return strings.TrimSuffix(warning, "; "), nil
}

func compensationWarning(s *state.State, e *state.Execution, left *int) string {
	text := compensatedBelow(s, e, left, 0)
	for depth := 0; text == "" && depth < state.MaxDepth; depth++ {
		parent, ok := s.Find(e.Parent.Exec)
		if !ok || !parent.Status.Terminal() {
			break
		}
		e, text = parent, compensated(s, parent)
	}
	if text == "" {
		return ""
	}
	return command.Join(text, "; running the execution again does not undo that compensation, and another failure starts the failure workflow again")
}

// compensatedBelow looks at an execution and then at its failed children, within a budget of tasks.
func compensatedBelow(s *state.State, e *state.Execution, left *int, depth int) string {
	if text := compensated(s, e); text != "" || depth == state.MaxDepth {
		return text
	}
	for id := range s.Bad.From(types.TaskID{Exec: e.ID}) {
		if *left--; id.Exec != e.ID || *left < 0 {
			break
		}
		if t, ok := s.FindTask(id); ok && !t.Retried {
			if child, ok := s.Find(t.Child); ok && child.Status.Terminal() {
				if text := compensatedBelow(s, child, left, depth+1); text != "" {
					return text
				}
			}
		}
	}
	return ""
}

// compensated says which failure workflow was started for an execution, or returns "".
func compensated(s *state.State, e *state.Execution) string {
	l := e.Linked()
	switch {
	case e.Failing:
		return command.Join("a failure workflow is being started for execution ", e.ID.String())
	case !l.FailureWorkflow.IsZero():
		return command.Join("failure workflow ", command.Quote(l.FailureName), " (", l.FailureWorkflow.String(), ") has already been started for execution ", e.ID.String())
	case s.PlanOf(e).FailureWorkflow == nil:
		return ""
	}
	// An execution that failed before state.executionsAreLinked has the id only in its output.
	noted, _ := expr.Get(e.Output.Bytes(), flow.FailureWorkflowKey)
	text, _ := expr.Unquote(noted)
	if id, err := types.ParseExecID(text); err == nil {
		return command.Join("failure workflow ", id.String(), " has already been started for execution ", e.ID.String())
	}
	return ""
}
