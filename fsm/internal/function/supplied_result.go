package function

import (
	"math"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/fields"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// ResultShape describes the result that the code expects from the call of t. It is empty if the type is unknown.
func ResultShape(s *state.State, e *state.Execution, t *state.Task) string {
	for _, declaration := range build.ResultDeclarations(s, e, &s.CallOf(t).Call) {
		return fields.Shape(declaration)
	}
	return ""
}

// resultFit compares an operator's result with the declared type. If several programs declare one, the best fit counts.
func resultFit(s *state.State, e *state.Execution, t *state.Task, result []byte) (best fields.Fit) {
	for i, declaration := range build.ResultDeclarations(s, e, &s.CallOf(t).Call) {
		if fit := fields.CheckResult(result, declaration, !s.IsOwnStep(e, t)); i == 0 || fit.Problem == "" || best.Misread && !fit.Misread {
			best = fit
		}
	}
	return best
}

// checkSuppliedResult rejects a result for the call of t that has a masked value or a secret, or that the code would misread.
func checkSuppliedResult(s *state.State, e *state.Execution, t *state.Task, result []byte) *command.Rejection {
	if name, found := expr.FindPlaceholder(result, s.MaskedFields(e)); found {
		return command.BadField("result", "the masked field ", command.Quote(command.Truncate(name)), ` has the placeholder "***"; provide its real value`)
	}
	if path := expr.Restore(result, nil, nil).Unmatched; path != "" {
		return command.BadField("result", "the field ", command.Quote(command.Truncate(path)), " refers to a secret, which a supplied result cannot do")
	}
	if !e.ForwardOnly() {
		return nil
	}
	if fit := resultFit(s, e, t, result); fit.Misread {
		return command.BadField("result", describeFit(s, e, t, fit))
	}
	return nil
}

// ResultWarning describes a result that ResolveCall accepts although it differs from the declared type, or returns "".
func ResultWarning(s *state.State, c *command.ResolveCall) string {
	e, t, rej := callToResolve(s, c)
	if rej != nil || c.Action != command.ResolveResult {
		return ""
	}
	if fit := resultFit(s, e, t, c.Result); fit.Problem != "" {
		return command.Join("the result ", describeFit(s, e, t, fit))
	}
	return ""
}

func describeFit(s *state.State, e *state.Execution, t *state.Task, fit fields.Fit) string {
	return command.Join("does not fit the type of ", command.Quote(s.CallOf(t).Call.Name), ": ", command.Truncate(fit.Problem), "; the code expects ", command.Truncate(ResultShape(s, e, t)))
}

// IsReplaceableResult reports whether an operator has supplied the result of t, and the function has stalled before it made
// a call that could depend on that result.
func IsReplaceableResult(s *state.State, e *state.Execution, t *state.Task) bool {
	fn, ok := s.FunctionTask(e)
	if !ok || !HasSuppliedResult(t) || t.Entry == 0 || !e.ForwardOnly() || e.Over(fn) || fn.Stalls() == 0 || e.Stopping() || !s.Since(command.PayloadsAreDeclared) {
		return false
	}
	return !hasDependentCall(s, e, t)
}

// hasDependentCall reports whether the code may have made a call after it had received the outcome of t.
func hasDependentCall(s *state.State, e *state.Execution, t *state.Task) bool {
	scanned := 0
	for id, f := range s.Fragments.Before(types.TaskID{Exec: e.ID, Serial: math.MaxUint32}) {
		if id.Exec != e.ID || f.Call.After < t.Entry {
			break
		}
		if scanned++; scanned > state.MaxRetryScan || f.Call.After-f.Call.Unseen >= t.Entry {
			return true
		}
	}
	return false
}

// replaceResult gives the call of t another result with the same journal entry.
func replaceResult(s *state.State, e *state.Execution, t *state.Task, result state.Data) *command.Rejection {
	if fn, _ := s.FunctionTask(e); fn.Place == state.PlaceLeased { // Its worker may have read the old result.
		return command.Reject(command.Busy, "a worker is replaying execution ", e.ID.String(), "; try again shortly")
	}
	e = s.Executions.Mut(s.Changing(e))
	t = s.Tasks.Mut(t)
	t.Output, t.Updated, t.DoneIndex = result, s.Now, s.Index
	e.Bulky = e.Bulky || result.Size() > state.LargePayload
	s.Spend(result.Size() / state.PayloadUnit)
	flow.EmitTask(s, command.TaskProgressed, t)
	replayStalledCode(s, e)
	return nil
}
