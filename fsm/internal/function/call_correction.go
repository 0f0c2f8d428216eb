package function

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A rerun with a task input corrects one call, but the function's code still has the old arguments. If the corrected call
// fails, a retry loop would send those again. A call with the same step key therefore gets the corrected input, and
// an equal strict call without a key is parked as a possible repeat.

// correctionsAreKept is the State version from which these rules apply.
const correctionsAreKept = command.Version18

// maxCorrections bounds the work for each new strict call. An older correction still reaches the calls with its key.
const maxCorrections = 256

// markCorrected records that an operator has provided the input of t. The caller may change e.
func markCorrected(s *state.State, e *state.Execution, t *state.Task) {
	if !s.Since(correctionsAreKept) {
		return
	}
	c := &s.Fragments.Mut(s.CallOf(t)).Call
	o := c.Options()
	o.Corrected = true
	c.Optional = o.OrNil()
	list := e.Function.Corrections
	e.Function.Corrections = append(slices.Clone(list[max(0, len(list)+1-maxCorrections):]), state.Correction{Call: t.Node.Fragment, Digest: c.Digest})
}

// applyCorrections returns the call c, or a changed copy if it may repeat a corrected call. inherits means that the copy has
// the corrected input.
func applyCorrections(s *state.State, e *state.Execution, c *command.Call) (_ *command.Call, inherits bool) {
	if len(e.Function.Corrections) == 0 || e.Sweep == state.SweepReviving || !c.Kind.HasEffect() || c.Compensation || c.IsPossibleRepeat() {
		return c, false
	}
	f := correctedCall(s, e, c)
	if f == nil {
		return c, false
	}
	changed, original := *c, s.NewestAttempt(e, f)
	if inherits = c.HasStepKey() && c.Delta == nil && !c.Inline; inherits {
		changed.Input, changed.Local = s.FullInput(e.ID, original.Input).Given(), false // A local step would use the worker's own arguments.
	} else {
		changed.MayRepeat = original.Ref
	}
	return &changed, inherits
}

// correctedCall returns the corrected call that has the step key of c. For a strict call without one, it returns an equal,
// corrected call that has not succeeded. Otherwise it returns nil.
func correctedCall(s *state.State, e *state.Execution, c *command.Call) *state.Fragment {
	if c.HasStepKey() {
		if f := repeatedCall(s, e, c); f != nil && f.Call.Options().Corrected {
			return f
		}
		return nil
	}
	for _, x := range slices.Backward(e.Function.Corrections) {
		if x.Digest != c.Digest || !c.Strict {
			continue
		}
		f, ok := s.Fragments.Get(types.TaskID{Exec: e.ID, Serial: x.Call})
		if ok && f.Call.Name == c.Name && f.Call.Kind == c.Kind && s.NewestAttempt(e, f).Status != types.TaskStatusCompleted {
			return f
		}
	}
	return nil
}
