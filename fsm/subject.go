package fsm

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/search"
)

// executionSubject adapts an execution to search.Subject.
type executionSubject struct {
	s *State
	e *execution
}

func (x executionSubject) Value(f search.Field) search.Value {
	e := x.e
	switch f {
	case search.WorkflowID:
		return search.Text(e.id.String())
	case search.WorkflowType:
		return search.Text(x.s.planOf(e).Name)
	case search.Version:
		return search.Value{Num: int64(x.s.planOf(e).Version)}
	case search.Correlation:
		return search.Text(e.corr)
	case search.Status:
		return search.Text(e.status.String())
	case search.Start:
		return search.Time(e.created)
	case search.End:
		return search.Time(e.endTime)
	case search.Update:
		return search.Time(e.updated)
	case search.ExecutionTime:
		return search.Span(e.created, e.endTime)
	case search.Priority:
		return search.Value{Num: int64(e.priority)}
	case search.UnknownOutcomes:
		return search.Value{Num: int64(e.uncertainCalls().UnknownOutcomes)}
	case search.AssumedRetries:
		return search.Value{Num: int64(e.uncertainCalls().AssumedRetries)}
	case search.RemainingEffects:
		return search.Value{Num: int64(e.uncertainCalls().RemainingEffects)}
	case search.UndeliveredCalls:
		return search.Value{Num: int64(e.uncertainCalls().UndeliveredCalls)}
	case search.DifferentInputs:
		return search.Value{Num: int64(e.uncertainCalls().DifferentInputs)}
	case search.FailedCompensations:
		return search.Value{Num: int64(e.failedCompensations())}
	case search.Stalled:
		_, stalled := x.s.stalledTask(e)
		return search.Bool(stalled)
	case search.ParkedCalls:
		return search.Value{Num: int64(x.s.parkedCallCount(e))}
	}
	return x.fact(f)
}

func (x executionSubject) fact(f search.Field) search.Value {
	e := x.e
	switch f {
	case search.Input:
		return search.Value{Text: string(x.s.masked(e, e.input.bytes())), JSON: true}
	case search.Output:
		return search.Value{Text: string(x.s.masked(e, x.s.render(e, e.output))), JSON: true}
	case search.Variables:
		return search.Value{Text: string(x.s.masked(e, e.variables.bytes())), JSON: true}
	case search.Reason:
		return search.Text(e.reason)
	case search.Event:
		return search.Text(e.event)
	case search.FailedRefs:
		refs, _ := x.s.failedSteps(e)
		return search.List(refs)
	case search.FailedNames:
		_, names := x.s.failedSteps(e)
		return search.List(names)
	case search.Build:
		return search.Text(e.build())
	case search.CreatedBy:
		return search.Text(e.createdBy)
	case search.Key:
		return search.Text(e.idempotencyKey)
	case search.Parent:
		if e.parent.IsZero() {
			return search.Value{Null: true}
		}
		return search.Text(e.parent.Exec.String())
	}
	return search.Text(x.classifier())
}

func (x executionSubject) Size() int {
	return x.e.input.size() + x.e.output.size() + x.e.variables.size()
}

// classifier returns the classifier in the definition's metadata. The default is "agent" for a definition from an
// agent SDK, and otherwise "workflow".
func (x executionSubject) classifier() string {
	metadata := x.s.planOf(x.e).Metadata
	if metadata == nil {
		return "workflow"
	}
	if given, ok := expr.Get(metadata, "classifier"); ok {
		if text, isText := expr.Unquote(given); isText {
			return text
		}
	}
	for _, key := range []string{"agent_sdk", "agentDef"} {
		if _, ok := expr.Get(metadata, key); ok {
			return "agent"
		}
	}
	return "workflow"
}

// taskSubject adapts a task and its execution to search.Subject.
type taskSubject struct {
	s *State
	e *execution
	t *task
	n *def.Node // the task's step; nil to look it up in v
}

func (x *taskSubject) step() *def.Node {
	if x.n != nil {
		return x.n
	}
	return x.s.nodeOf(x.e, x.t.node)
}

func (x *taskSubject) Value(f search.Field) search.Value {
	t := x.t
	switch f {
	case search.TaskID:
		return search.Text(t.id.String())
	case search.TaskType:
		return search.Text(shownType(x.step()))
	case search.TaskName:
		return search.Text(shownName(x.step()))
	case search.TaskRef:
		return search.Text(visibleRef(x.s, t))
	case search.Status:
		return search.Text(effective(x.e, t).String())
	case search.Scheduled:
		return search.Time(t.scheduled)
	case search.Start:
		return search.Time(t.start)
	case search.Update:
		return search.Time(t.updated)
	case search.End:
		return search.Time(x.end())
	case search.ExecutionTime:
		return search.Span(t.start, x.end())
	case search.Parked:
		return search.Bool(t.isParkedCall() && !x.e.over(t))
	case search.QueueWait:
		return search.Span(t.scheduled, t.start)
	}
	return x.fact(f)
}

func (x *taskSubject) fact(f search.Field) search.Value {
	t := x.t
	switch f {
	case search.Reason:
		return search.Text(t.reason)
	case search.Input:
		return x.document(x.s.fullInput(x.e.id, t.input))
	case search.Output:
		return x.document(t.output)
	case search.Domain:
		if q, ok := x.s.queues.Get(t.queue); ok {
			if domain, _, has := strings.Cut(string(q.name), ":"); has {
				return search.Text(domain)
			}
		}
		return search.Value{Null: true}
	}
	return executionSubject{s: x.s, e: x.e}.Value(f)
}

// document returns a payload of the task as readers see it.
func (x *taskSubject) document(d Data) search.Value {
	if d.kind == dataNone {
		return search.Value{Text: emptyObject, JSON: true}
	}
	return search.Value{Text: string(x.s.masked(x.e, x.s.render(x.e, d))), JSON: true}
}

// Size includes an estimate for outputs that are assembled from other tasks when they are read.
func (x *taskSubject) Size() int {
	n := x.t.input.fullSize() + x.t.output.size()
	if x.t.output.kind > dataRaw {
		n += search.SizeUnit * x.s.recordCount(x.e)
	}
	return n
}

// end returns the end time of the task, or that of the execution if its end canceled the task.
func (x *taskSubject) end() Millis {
	if x.t.open() && x.e.status.Terminal() {
		return x.e.endTime
	}
	return x.t.end
}

// failedSteps returns the reference names and task names that have a failed attempt, including retried attempts, in
// order of first failure.
func (s *State) failedSteps(e *execution) (refs, names []string) {
	var seenRefs, seenNames map[string]bool
	left := maxFailedCalls
	for id := range s.bad.From(TaskID{Exec: e.id}) {
		if left--; id.Exec != e.id || left < 0 && e.function != nil {
			break
		}
		t, ok := s.findTask(id)
		if !ok || t.status != TaskStatusFailed && t.status != TaskStatusFailedTerminal {
			continue
		}
		if seenRefs == nil {
			seenRefs, seenNames = map[string]bool{}, map[string]bool{}
		}
		if ref := visibleRef(s, t); !seenRefs[ref] {
			seenRefs[ref] = true
			refs = append(refs, ref)
		}
		if name := shownName(s.nodeOf(e, t.node)); !seenNames[name] {
			seenNames[name] = true
			names = append(names, name)
		}
	}
	return refs, names
}
