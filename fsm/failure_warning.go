package fsm

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/expr"
)

// CompensationWarnings returns, for each execution, the warning that applies to a retry, restart or rerun
// of it: a failure workflow has already been started for it, for a failed ancestor or for a failed
// descendant. The text is empty if none has. The error is that of past, which may be nil.
func CompensationWarnings(v View, past Past, ids []ExecID) ([]string, error) {
	x := v.Shelf()
	if err := x.layFamilies(past, ids); err != nil {
		return nil, err
	}
	warnings := make([]string, len(ids))
	for i, id := range ids {
		if e, ok := stateOf(x.view).find(id); ok {
			left := maxExplainSteps / len(ids)
			warnings[i] = stateOf(x.view).compensationWarning(e, &left)
		}
	}
	return warnings, nil
}

// CancelWarnings returns a warning for each execution that is already terminated and has compensations left. A
// cancellation of such an execution succeeds, but runs nothing. The error is that of past, which may be nil.
func CancelWarnings(v View, past Past, ids []ExecID) ([]string, error) {
	x := v.Shelf()
	if err := x.layFamilies(past, ids); err != nil {
		return nil, err
	}
	warnings := make([]string, len(ids))
	for i, id := range ids {
		if e, ok := stateOf(x.view).find(id); ok && e.status == Terminated && e.failedCompensations() > 0 {
			warnings[i] = join("execution ", id.String(), " is already terminated, so cancel does not run its ",
				plural(e.failedCompensations(), "remaining compensation", "remaining compensations"), "; use `pawl execution compensate`", stateOf(x.view).earlierRoundsAdvice(e))
		}
	}
	return warnings, nil
}

// CompensateWarning returns a warning if the command undoes earlier rounds of a function, or needs a build that may have
// no workers. The error is that of past, which may be nil.
func CompensateWarning(v View, past Past, c *CompensateExecution) (string, error) {
	x := v.Shelf()
	if err := x.layFamilies(past, []ExecID{c.Exec}); err != nil {
		return "", err
	}
	s := stateOf(x.view)
	e, ok := s.find(c.Exec)
	if !ok {
		return "", nil
	}
	var warnings []string
	if n := len(s.earlierRoundRows(e)); n > 0 && !c.DiscardEarlierRounds {
		warnings = append(warnings, EarlierRoundsWarning(n))
	}
	if s.hasBuilds() {
		warnings = append(warnings, s.unservedBuildWarnings(e, c.Build)...)
	}
	return strings.Join(warnings, "; "), nil
}

func (s *State) compensationWarning(e *execution, left *int) string {
	text := s.compensatedBelow(e, left, 0)
	for depth := 0; text == "" && depth < MaxDepth; depth++ {
		parent, ok := s.find(e.parent.Exec)
		if !ok || !parent.status.Terminal() {
			break
		}
		e, text = parent, s.compensated(parent)
	}
	if text == "" {
		return ""
	}
	return join(text, "; running the execution again does not undo that compensation, and another failure starts the failure workflow again")
}

// compensatedBelow looks at an execution and then at its failed children, within a budget of tasks.
func (s *State) compensatedBelow(e *execution, left *int, depth int) string {
	if text := s.compensated(e); text != "" || depth == MaxDepth {
		return text
	}
	for id := range s.bad.From(TaskID{Exec: e.id}) {
		if *left--; id.Exec != e.id || *left < 0 {
			break
		}
		if t, ok := s.findTask(id); ok && !t.retried {
			if child, ok := s.find(t.child); ok && child.status.Terminal() {
				if text := s.compensatedBelow(child, left, depth+1); text != "" {
					return text
				}
			}
		}
	}
	return ""
}

// compensated says which failure workflow was started for an execution, or returns "".
func (s *State) compensated(e *execution) string {
	l := e.linked()
	switch {
	case e.failing:
		return join("a failure workflow is being started for execution ", e.id.String())
	case !l.failureWorkflow.IsZero():
		return join("failure workflow ", quote(l.failureName), " (", l.failureWorkflow.String(), ") has already been started for execution ", e.id.String())
	case s.planOf(e).FailureWorkflow == nil:
		return ""
	}
	// An execution that failed before executionsAreLinked has the id only in its output.
	noted, _ := expr.Get(e.output.bytes(), failureWorkflowKey)
	text, _ := expr.Unquote(noted)
	if id, err := ParseExecID(text); err == nil {
		return join("failure workflow ", id.String(), " has already been started for execution ", e.id.String())
	}
	return ""
}
