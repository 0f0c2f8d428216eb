package render

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/fsm/types"
)

// ExecutionSubject adapts an execution to search.Subject.
type ExecutionSubject struct {
	S *state.State
	E *state.Execution
}

// Value returns the value of a search field. Payloads are masked.
func (x ExecutionSubject) Value(f search.Field) search.Value {
	e := x.E
	switch f {
	case search.WorkflowID:
		return search.Text(e.ID.String())
	case search.WorkflowType:
		return search.Text(x.S.PlanOf(e).Name)
	case search.Version:
		return search.Value{Num: int64(x.S.PlanOf(e).Version)}
	case search.Correlation:
		return search.Text(e.Corr)
	case search.Status:
		return search.Text(e.Status.String())
	case search.Start:
		return search.Time(e.Created)
	case search.End:
		return search.Time(e.EndTime)
	case search.Update:
		return search.Time(e.Updated)
	case search.ExecutionTime:
		return search.Span(e.Created, e.EndTime)
	case search.Priority:
		return search.Value{Num: int64(e.Priority)}
	case search.UnknownOutcomes:
		return search.Value{Num: int64(e.UncertainCalls().UnknownOutcomes)}
	case search.AssumedRetries:
		return search.Value{Num: int64(e.UncertainCalls().AssumedRetries)}
	case search.RemainingEffects:
		return search.Value{Num: int64(e.UncertainCalls().RemainingEffects)}
	case search.UndeliveredCalls:
		return search.Value{Num: int64(e.UncertainCalls().UndeliveredCalls)}
	case search.CaughtCancellations:
		return search.Value{Num: int64(e.Cancellation().Caught)}
	case search.DifferentInputs:
		return search.Value{Num: int64(e.UncertainCalls().DifferentInputs)}
	case search.FailedCompensations:
		return search.Value{Num: int64(listedCompensations(e))}
	case search.Stalled:
		_, stalled := x.S.StalledTask(e)
		return search.Bool(stalled)
	case search.StalledAt:
		return search.Text(x.S.StalledAt(e))
	case search.ParkedCalls:
		return search.Value{Num: int64(x.S.ParkedCallCount(e))}
	}
	return x.fact(f)
}

func (x ExecutionSubject) fact(f search.Field) search.Value {
	e := x.E
	switch f {
	case search.Input:
		return search.Value{Text: string(Masked(x.S, e, e.Input.Bytes())), JSON: true}
	case search.Output:
		return search.Value{Text: string(Masked(x.S, e, Payload(x.S, e, e.Output))), JSON: true}
	case search.Variables:
		return search.Value{Text: string(Masked(x.S, e, e.Variables.Bytes())), JSON: true}
	case search.Reason:
		return search.Text(e.Reason)
	case search.Event:
		return search.Text(e.Event)
	case search.FailedRefs:
		refs, _ := FailedSteps(x.S, e)
		return search.List(refs)
	case search.FailedNames:
		_, names := FailedSteps(x.S, e)
		return search.List(names)
	case search.Build:
		return search.Text(e.Build())
	case search.CreatedBy:
		return search.Text(e.CreatedBy)
	case search.Key:
		return search.Text(e.IdempotencyKey)
	case search.Parent:
		if e.Parent.IsZero() {
			return search.Value{Null: true}
		}
		return search.Text(e.Parent.Exec.String())
	}
	return search.Text(x.classifier())
}

// Size returns the total size of the execution's stored input, output and variables, in bytes.
func (x ExecutionSubject) Size() int {
	return x.E.Input.Size() + x.E.Output.Size() + x.E.Variables.Size()
}

// classifier returns the classifier in the definition's metadata. The default is "agent" for a definition from an
// agent SDK, and otherwise "workflow".
func (x ExecutionSubject) classifier() string {
	metadata := x.S.PlanOf(x.E).Metadata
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

// TaskSubject adapts a task and its execution to search.Subject.
type TaskSubject struct {
	S *state.State
	E *state.Execution
	T *state.Task
	N *def.Node // the task's step; nil to look it up in S
}

func (x *TaskSubject) step() *def.Node {
	if x.N != nil {
		return x.N
	}
	return x.S.NodeOf(x.E, x.T.Node)
}

// Value returns the value of a search field. For a field that tasks do not have, it returns the execution's value.
func (x *TaskSubject) Value(f search.Field) search.Value {
	t := x.T
	switch f {
	case search.TaskID:
		return search.Text(t.ID.String())
	case search.TaskType:
		return search.Text(state.ShownType(x.step()))
	case search.TaskName:
		return search.Text(shownName(x.step()))
	case search.TaskRef:
		return search.Text(VisibleRef(x.S, t))
	case search.Status:
		return search.Text(EffectiveStatus(x.E, t).String())
	case search.Scheduled:
		return search.Time(t.Scheduled)
	case search.Start:
		return search.Time(t.Start)
	case search.Update:
		return search.Time(t.Updated)
	case search.End:
		return search.Time(x.end())
	case search.ExecutionTime:
		return search.Span(t.Start, x.end())
	case search.Parked:
		return search.Bool(t.IsParkedCall() && !x.E.Over(t))
	case search.QueueWait:
		return search.Span(t.Scheduled, t.Start)
	}
	return x.fact(f)
}

func (x *TaskSubject) fact(f search.Field) search.Value {
	t := x.T
	switch f {
	case search.Reason:
		return search.Text(t.Reason)
	case search.Input:
		return x.document(x.S.FullInput(x.E.ID, t.Input))
	case search.Output:
		return x.document(x.S.FullOutput(t))
	case search.Domain:
		if q, ok := x.S.Queues.Get(t.Queue); ok {
			if domain, _, has := strings.Cut(string(q.Name), ":"); has {
				return search.Text(domain)
			}
		}
		return search.Value{Null: true}
	}
	return ExecutionSubject{S: x.S, E: x.E}.Value(f)
}

// document returns a payload of the task as readers see it.
func (x *TaskSubject) document(d state.Data) search.Value {
	if d.Kind == state.DataNone {
		return search.Value{Text: state.EmptyObject, JSON: true}
	}
	return search.Value{Text: string(Masked(x.S, x.E, Payload(x.S, x.E, d))), JSON: true}
}

// Size includes an estimate for outputs that are assembled from other tasks when they are read.
func (x *TaskSubject) Size() int {
	n := x.T.Input.FullSize() + x.T.Output.Size() + x.T.Progress().Stack.FullSize()
	if x.T.Output.Kind > state.DataRaw {
		n += search.SizeUnit * x.S.RecordCount(x.E)
	}
	return n
}

// end returns the end time of the task, or that of the execution if its end canceled the task.
func (x *TaskSubject) end() types.Millis {
	if x.T.Open() && x.E.Status.Terminal() {
		return x.E.EndTime
	}
	return x.T.End
}
