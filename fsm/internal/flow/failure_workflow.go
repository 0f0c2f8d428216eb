package flow

import (
	"bytes"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// The failure workflow of an execution is started once for each of its ends by failure,
// in an item behind that end. A verb that comes before the item starts it first, so that
// it is told of the execution as it ended.

// FailureWorkflowKey is the output member in which Conductor names the failure workflow.
const FailureWorkflowKey = "conductor.failure_workflow"

// announceFailure lets the failure workflow of an execution that has failed be started.
func announceFailure(s *state.State, r *state.Run) {
	if r.P.FailureWorkflow == nil {
		return
	}
	r.E.Failing = true
	build.IndexExecution(s, r.E)
	s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemFailure, Exec: r.E.ID})
}

// SettleFailureWorkflow starts the failure workflow of an execution that a verb is about to
// change, if that has been put off. It gives the execution as it is then.
func SettleFailureWorkflow(s *state.State, e *state.Execution) *state.Execution {
	if e.Failing {
		s.Callbacks.RunItem(s, state.Item{Kind: state.ItemFailure, Exec: e.ID})
		e, _ = s.Executions.Get(e.ID)
	}
	return e
}

// StartFailureWorkflow starts a failure workflow with what it needs to know.
func StartFailureWorkflow(s *state.State, e *state.Execution) {
	if !e.Failing {
		return // a verb has come before
	}
	e = s.Executions.Mut(e)
	e.Failing = false
	build.IndexExecution(s, e)
	from := s.PlanOf(e)
	value, err := render.Evaluate(s, e, nil, from.FailureWorkflow)
	name, isText := expr.Unquote(value)
	if err != nil || !isText || name == "" {
		s.Link(e, func(l *state.Links) {
			l.FailureError = "the failureWorkflow expression did not evaluate to a workflow name"
		})
		return
	}
	d, ok := LookupInDomains(s, name, from.FailureWorkflowVersion, e.Domains)
	if !ok {
		noteFailureWorkflow(s, e, notStarted(name, "not registered"))
		s.Link(e, func(l *state.Links) { l.FailureError = NotRegistered(s, name, from.FailureWorkflowVersion) })
		return
	}
	p, _ := s.Plans.Get(d.Plan)
	input, omitted := failureInput(s, e)
	x := &state.Execution{Input: state.RawData(input), Corr: e.Corr, Domains: e.Domains, CreatedBy: e.CreatedBy, StartedBy: e.StartedBy}
	s.Link(x, func(l *state.Links) { l.Failed, l.Truncated = e.ID, omitted != omittedNothing })
	setRequestContext(s, x, e.RequestContext())
	why := dispatch.RefusedByQuota(s, p, x)
	if omitted == omittedTasks && bytes.Contains(p.Compiled.Source, []byte("failedWorkflow.tasks")) {
		why = command.Join("workflow ", command.Quote(name), " reads failedWorkflow.tasks, but the failed execution has too many tasks to fit into its input")
	}
	if why != "" {
		noteFailureWorkflow(s, e, notStarted(name, why))
		s.Link(e, func(l *state.Links) { l.FailureError = command.Truncate(why) })
		return
	}
	dispatch.SetWorkID(s, x, dispatch.FailureWork(e, name))
	c := addChild(s, p, from.FailureWorkflowVersion == 0, x, nil, e.Origin(0))
	s.Link(e, func(l *state.Links) { l.FailureWorkflow, l.FailureName, l.FailureError = c.ID, name, "" })
	noteFailureWorkflow(s, e, c.ID.String())
	s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemBegin, Exec: c.ID})
}

// noFailureWorkflow gives up a start that faulted.
func noFailureWorkflow(s *state.State, e *state.Execution) {
	s.Emit(command.Event{Kind: command.ExecutionFaulted, Exec: e.ID})
	e = s.Executions.Mut(e)
	e.Failing = false
	build.IndexExecution(s, e)
	s.Link(e, func(l *state.Links) { l.FailureError = "an internal error occurred" })
	if e.Output.Kind <= state.DataRaw { // else it may be what cannot be rendered
		noteFailureWorkflow(s, e, command.Join("Error workflow failed to start.  reason: ", s.Wording("an internal error occurred", "the machine caught a fault of its own")))
	}
}

func notStarted(name, why string) string {
	return command.Join("Error workflow ", name, " failed to start.  reason: ", why)
}

func noteFailureWorkflow(s *state.State, e *state.Execution, text string) {
	out, err := renderWithin(s, e, e.Output)
	if err != nil {
		return // what failed says more
	}
	e.Output = state.RawData(expr.SetKey(out, FailureWorkflowKey, expr.AppendString(nil, text)))
}

// failureInput is the failed execution's input, and why it failed.
func failureInput(s *state.State, e *state.Execution) ([]byte, omission) {
	in := expr.SetKey(e.Input.Bytes(), "workflowId", expr.AppendString(nil, e.ID.String()))
	in = expr.SetKey(in, "reason", expr.AppendString(nil, e.Reason))
	in = expr.SetKey(in, "failureStatus", expr.AppendString(nil, e.Status.String()))
	if e.FailedTask != 0 {
		id := types.TaskID{Exec: e.ID, Serial: e.FailedTask}
		in = expr.SetKey(in, "failureTaskId", expr.AppendString(nil, id.String()))
	}
	var failed []byte
	omitted := omittedNothing
	switch {
	case s.Since(failureInputIsTruncated):
		failed, omitted = failedWithin(s, e, max(render.MaxFailedWorkflowBytes, command.MaxPayload-len(in)-len(`,"failedWorkflow":`)))
	case s.Since(command.Version2):
		failed = render.LegacyFailedWorkflow(s, e)
	default:
		failed = snapshotJSON(s, e)
	}
	return expr.SetKey(in, "failedWorkflow", failed), omitted
}

// snapshotJSON is render.LegacyFailedWorkflow as version 1 had it, under the names that templates read.
func snapshotJSON(s *state.State, e *state.Execution) []byte {
	b := expr.Budget{Steps: expr.MaxEvalSteps}
	head, err := appendExecution(s, nil, e, &b)
	if err != nil || len(head) > command.MaxPayload {
		head = expr.AppendString([]byte(`{"workflowId":`), e.ID.String())
	}
	all, err := appendTasks(s, slices.Clone(head), e, &b)
	if err != nil || len(all) > command.MaxCommandBytes {
		all = append(head, `,"tasks":[]`...)
	}
	return s.SanitizedPayload(append(all, '}'))
}

// failureInputIsTruncated is the version from which a failure workflow receives every task of a large
// execution, with a marker in place of each value that does not fit. Before, it received no tasks.
const failureInputIsTruncated = command.Version8

// omission says how much of a failed execution is missing from the input of its failure workflow.
type omission uint8

const (
	omittedNothing omission = iota
	omittedValues
	omittedTasks
)

// failedWithin renders a failed execution in at most limit bytes. It leaves out the definitions first,
// then ever smaller values, and the tasks only as a last resort.
func failedWithin(s *state.State, e *state.Execution, limit int) ([]byte, omission) {
	for _, r := range [...]render.WorkflowOptions{
		{Tasks: true, Defined: true},
		{Tasks: true},
		{Tasks: true, MaxPayload: 256 << 10},
		{Tasks: true, MaxPayload: 16 << 10},
		{Tasks: true, MaxPayload: 1 << 10},
		{Tasks: true, MaxPayload: 128},
	} {
		r.Budget, r.MaxTotal = &expr.Budget{Steps: expr.MaxEvalSteps}, limit
		all, err := render.WorkflowJSON(s, e, &r)
		s.Spend(r.Rendered / state.PayloadUnit)
		switch all = s.SanitizedPayload(all); {
		case err != nil || len(all) > limit:
		case r.Truncated:
			return expr.SetKey(all, render.OmittedKey, []byte(`"large values were omitted"`)), omittedValues
		default:
			return all, omittedNothing
		}
	}
	all, _ := render.WorkflowJSON(s, e, &render.WorkflowOptions{MaxPayload: 256 << 10}) // a truncating rendering without tasks cannot fail
	all = expr.SetKey(s.SanitizedPayload(all), "tasks", []byte("[]"))
	return expr.SetKey(all, render.OmittedKey, []byte(`"all tasks were omitted"`)), omittedTasks
}
