package fsm

import (
	"bytes"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// StepInfo is what is defined of the step that a task is an attempt at.
type StepInfo struct {
	Source []byte // the step as written, with what was given or made up for this one
	// Type is the task type that holds now: the one inside the step or the registered one,
	// as written; nil when there is none.
	Type []byte
	// ResponseSeconds is how long a worker may be silent; 0: no limit.
	ResponseSeconds int64
	// Rate is how many may be leased in RateSeconds; 0: no limit.
	Rate, RateSeconds    int32
	Isolation, Namespace string
}

// Step returns the definition of a task's step. The inputParameters of a dynamic fork's member come from a payload, so
// they are masked.
func (v View) Step(id TaskID) (StepInfo, bool) {
	i, _ := v.StepForWorker(id)
	t, ok := stateOf(v).findTask(id)
	if ok && t.member != 0 {
		input, _ := expr.Get(i.Source, "inputParameters")
		if shown := stateOf(v).masked(stateOf(v).execOf(t), input); !bytes.Equal(shown, input) {
			i.Source = expr.SetKey(i.Source, "inputParameters", shown)
		}
	}
	return i, ok
}

// StepForWorker is like Step without masking. Only the worker that holds the task's lease may receive the result.
//
//go:noinline
func (v View) StepForWorker(id TaskID) (StepInfo, bool) {
	return stateOf(v).stepForWorker(id)
}

// stepForWorker implements View.StepForWorker.
func (s *State) stepForWorker(id TaskID) (StepInfo, bool) {
	t, ok := s.findTask(id)
	if !ok {
		return StepInfo{}, false
	}
	e := s.execOf(t)
	n := s.nodeOf(e, t.node)
	tt := s.typeOfTask(t, n)
	i := StepInfo{
		Source: s.written(e, t, n), Type: tt.Source, Rate: tt.RateLimit, Isolation: tt.Isolation, Namespace: tt.Namespace,
	}
	if n.InCode() {
		i.Type = tt.SourceInCode(n.Name)
	}
	if tt.RateLimit > 0 {
		i.RateSeconds = tt.RateWindow
	}
	if n.Kind.Leased() {
		i.ResponseSeconds = tt.ResponseTimeout
	}
	return i, true
}

// written is the step of a record as written. Members of a dynamic fork that are alike
// share a node, so each is written out for itself.
func (s *State) written(e *execution, t *task, n *def.Node) []byte {
	if e.isCompensation(t) {
		return expr.SetKey(n.Written, "taskReferenceName", expr.AppendString(nil, t.ref))
	}
	if n.Called != 0 {
		return def.ConductorCall(n, t.ref, s.callOf(t).call.version)
	}
	if t.member == 0 {
		return def.ConductorStep(n.Written)
	}
	return s.membersOf(e, s.base(e, t.node).fragment).AppendGiven(nil, int(t.member)-1)
}
