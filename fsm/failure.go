package fsm

import (
	"bytes"
	"slices"

	"github.com/pawlhq/pawl/fsm/expr"
)

// The failure workflow of an execution is started once for each of its ends by failure,
// in an item behind that end. A verb that comes before the item starts it first, so that
// it is told of the execution as it ended.

// failureWorkflowKey is the output member in which Conductor names the failure workflow.
const failureWorkflowKey = "conductor.failure_workflow"

// announceFailure lets the failure workflow of an execution that has failed be started.
func (s *State) announceFailure(r *run) {
	if r.p.FailureWorkflow == nil {
		return
	}
	r.e.failing = true
	s.indexBuildWork(r.e)
	s.scratch.soon = append(s.scratch.soon, item{kind: itemFailure, exec: r.e.id})
}

// settleFailure starts the failure workflow of an execution that a verb is about to
// change, if that has been put off. It gives the execution as it is then.
func (s *State) settleFailure(e *execution) *execution {
	if e.failing {
		s.callbacks.runItem(s, item{kind: itemFailure, exec: e.id})
		e, _ = s.executions.Get(e.id)
	}
	return e
}

// startFailure starts a failure workflow with what it needs to know.
func (s *State) startFailure(e *execution) {
	if !e.failing {
		return // a verb has come before
	}
	e = s.executions.Mut(e)
	e.failing = false
	s.indexBuildWork(e)
	from := s.planOf(e)
	value, err := s.evaluate(e, nil, from.FailureWorkflow)
	name, isText := expr.Unquote(value)
	if err != nil || !isText || name == "" {
		s.link(e, func(l *links) { l.failureError = "the failureWorkflow expression did not evaluate to a workflow name" })
		return
	}
	d, ok := s.lookupInDomains(name, from.FailureWorkflowVersion, e.domains)
	if !ok {
		s.noteFailureWorkflow(e, notStarted(name, "not registered"))
		s.link(e, func(l *links) { l.failureError = s.notRegistered(name, from.FailureWorkflowVersion) })
		return
	}
	p, _ := s.plans.Get(d.plan)
	input, omitted := s.failureInput(e)
	x := &execution{input: raw(input), corr: e.corr, domains: e.domains, createdBy: e.createdBy, startedBy: e.startedBy}
	s.link(x, func(l *links) { l.failed, l.truncated = e.id, omitted != omittedNothing })
	s.setRequestContext(x, e.requestContext())
	why := s.refusedByQuota(p, x)
	if omitted == omittedTasks && bytes.Contains(p.compiled.Source, []byte("failedWorkflow.tasks")) {
		why = join("workflow ", quote(name), " reads failedWorkflow.tasks, but the failed execution has too many tasks to fit into its input")
	}
	if why != "" {
		s.noteFailureWorkflow(e, notStarted(name, why))
		s.link(e, func(l *links) { l.failureError = cut(why) })
		return
	}
	s.identify(x, e.failureWork(name))
	c := s.addChild(p, from.FailureWorkflowVersion == 0, x, nil, e.origin(0))
	s.link(e, func(l *links) { l.failureWorkflow, l.failureName, l.failureError = c.id, name, "" })
	s.noteFailureWorkflow(e, c.id.String())
	s.scratch.soon = append(s.scratch.soon, item{kind: itemBegin, exec: c.id})
}

// noFailureWorkflow gives up a start that faulted.
func (s *State) noFailureWorkflow(e *execution) {
	s.emit(Event{Kind: ExecutionFaulted, Exec: e.id})
	e = s.executions.Mut(e)
	e.failing = false
	s.indexBuildWork(e)
	s.link(e, func(l *links) { l.failureError = "an internal error occurred" })
	if e.output.kind <= dataRaw { // else it may be what cannot be rendered
		s.noteFailureWorkflow(e, join("Error workflow failed to start.  reason: ", s.wording("an internal error occurred", "the machine caught a fault of its own")))
	}
}

func notStarted(name, why string) string {
	return join("Error workflow ", name, " failed to start.  reason: ", why)
}

func (s *State) noteFailureWorkflow(e *execution, text string) {
	out, err := s.renderWithin(e, e.output)
	if err != nil {
		return // what failed says more
	}
	e.output = raw(expr.SetKey(out, failureWorkflowKey, expr.AppendString(nil, text)))
}

// failureInput is the failed execution's input, and why it failed.
func (s *State) failureInput(e *execution) ([]byte, omission) {
	in := expr.SetKey(e.input.bytes(), "workflowId", expr.AppendString(nil, e.id.String()))
	in = expr.SetKey(in, "reason", expr.AppendString(nil, e.reason))
	in = expr.SetKey(in, "failureStatus", expr.AppendString(nil, e.status.String()))
	if e.failedTask != 0 {
		id := TaskID{Exec: e.id, Serial: e.failedTask}
		in = expr.SetKey(in, "failureTaskId", expr.AppendString(nil, id.String()))
	}
	var failed []byte
	omitted := omittedNothing
	switch {
	case s.since(failureInputIsTruncated):
		failed, omitted = s.failedWithin(e, max(maxFailed, MaxPayload-len(in)-len(`,"failedWorkflow":`)))
	case s.since(Version2):
		failed = s.failedWhole(e)
	default:
		failed = s.snapshotJSON(e)
	}
	return expr.SetKey(in, "failedWorkflow", failed), omitted
}

// snapshotJSON is failedWhole as version 1 had it, under the names that templates read.
func (s *State) snapshotJSON(e *execution) []byte {
	b := expr.Budget{Steps: expr.MaxEvalSteps}
	head, err := s.appendExecution(nil, e, &b)
	if err != nil || len(head) > MaxPayload {
		head = expr.AppendString([]byte(`{"workflowId":`), e.id.String())
	}
	all, err := s.appendTasks(slices.Clone(head), e, &b)
	if err != nil || len(all) > MaxCommandBytes {
		all = append(head, `,"tasks":[]`...)
	}
	return s.read(append(all, '}'))
}
