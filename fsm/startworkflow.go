package fsm

import (
	"cmp"
	"strings"

	"github.com/pawlhq/pawl/fsm/expr"
)

// startByTask starts the execution that a START_WORKFLOW record asks for. It is no
// child: nothing is heard of it.
func (s *State) startByTask(e *execution, t *task) {
	c, failure := s.startRequest(e, t)
	if failure == "" && c.Key != "" && (s.waitsForKey(t, s.startKeyOf(c), c.Strategy) || s.stopsDetachedStart(e, t, c)) {
		return
	}
	var res Result
	if failure == "" {
		var rej *Rejection
		c.Delay = s.remainingDelay(e, t)
		undoes := s.since(uniformAdmission) && s.isUndoWork(e, t)
		if res, rej = s.startFor(e, t.id.Serial, c, s.childWork(e, t), undoes); rej != nil {
			failure = s.startFailureText(t, rej)
		} else if !res.Repeated {
			s.releaseCallWhenBegun(t, res.Exec)
		}
	}
	var out []byte
	if failure == "" {
		out = append(expr.AppendString([]byte(`{"workflowId":`), res.Exec.String()), '}')
		if s.stagesCall(e, t) {
			s.stageCall(t)
		}
	}
	s.acted(t.id, out, failure)
}

// startFailureText returns the reason for a task whose start was rejected. For a full inbox, it also sets the task's error.
func (s *State) startFailureText(t *task, rej *Rejection) string {
	if rej.Code != Exhausted || rej.RetryAfter == 0 {
		return s.storedReason(rej)
	}
	x := requestError{typ: requestExhausted, message: rej.Message}
	s.tasks.Mut(s.taskAt(s.execOf(t), t.id.Serial)).output = x.output()
	return x.reason()
}

// startRequest reads the request of a START_WORKFLOW record. Correlation id and domains
// are those of its execution when it gives none.
func (s *State) startRequest(e *execution, t *task) (c *StartExecution, failure string) {
	in, ok := expr.Get(t.input.bytes(), "startWorkflow")
	if !ok || expr.KindOf(in) == expr.Null {
		return nil, "Missing 'startWorkflow' in input data."
	}
	if expr.KindOf(in) != expr.Map {
		return nil, "Error reading StartWorkflowRequest. It must be an object"
	}
	q := request{in: in, of: "StartWorkflowRequest"}
	definition := q.object("workflowDef")
	if len(definition) > 0 {
		if definition, failure = s.definitionMade(e, definition); failure != "" {
			return nil, join("startWorkflow: its workflowDef ", failure)
		}
	}
	c = &StartExecution{Correlation: e.corr, CreatedBy: e.createdBy, Domains: e.domains, Definition: definition, Context: e.requestContext()}
	return c, q.start(c)
}

// start reads a request to start an execution. What it does not give stays as c has it.
func (q *request) start(c *StartExecution) (failure string) {
	c.Name, c.Version, c.Priority = q.text("name"), q.int32("version"), q.int32("priority")
	c.Key, c.Input = q.text("idempotencyKey"), q.object("input")
	c.Correlation = cmp.Or(q.text("correlationId"), c.Correlation)
	c.CreatedBy = cmp.Or(q.text("createdBy"), c.CreatedBy)
	c.Event = cmp.Or(q.text("event"), c.Event)
	if domains := q.object("taskToDomain"); expr.Count(domains) > 0 {
		c.Domains = domainsOf(domains)
	}
	strategy, known := parseStrategy(q.text("idempotencyStrategy"))
	c.Strategy = strategy
	if !known {
		q.wrong("idempotencyStrategy")
	}
	switch {
	case q.failure != "":
		return q.failure
	case c.Name == "" && len(c.Definition) == 0:
		return "startWorkflow validation failed. 'name' -> Workflow name cannot be null or empty. "
	}
	if rej := validateBody(c); rej != nil {
		field, what, _ := strings.Cut(rej.Message, ": ")
		return join("startWorkflow validation failed. '", field, "' -> ", what, ". ")
	}
	return ""
}

func parseStrategy(name string) (Strategy, bool) {
	switch name {
	case "", "FAIL":
		return FailExisting, true
	case "RETURN_EXISTING":
		return ReturnExisting, true
	case "FAIL_ON_RUNNING":
		return FailOnRunning, true
	}
	return FailExisting, false
}
