package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/store"
)

// A rerun with a task input corrects one call, but the function's code still has the old arguments. If the corrected call
// fails, a retry loop would send those again. A call with the same step key therefore gets the corrected input, and
// an equal strict call without a key is parked as a possible repeat.

// correctionsAreKept is the State version from which these rules apply.
const correctionsAreKept = Version18

// maxCorrections bounds the work for each new strict call. An older correction still reaches the calls with its key.
const maxCorrections = 256

// correction identifies a corrected call, and the arguments that the code has passed to it.
type correction struct {
	call   uint32
	digest uint64
}

func (c *correction) fields(f *store.Codec) {
	store.Num(f, 1, &c.call)
	store.Num(f, 2, &c.digest)
}

// markCorrected records that an operator has provided the input of t. The caller may change e.
func (s *State) markCorrected(e *execution, t *task) {
	if !s.since(correctionsAreKept) {
		return
	}
	c := &s.fragments.Mut(s.callOf(t)).call
	o := c.options()
	o.corrected = true
	c.optional = o.orNil()
	list := e.function.corrections
	e.function.corrections = append(slices.Clone(list[max(0, len(list)+1-maxCorrections):]), correction{t.node.fragment, c.digest})
}

// applyCorrections returns the call c, or a changed copy if it may repeat a corrected call. inherits means that the copy has
// the corrected input.
func (s *State) applyCorrections(e *execution, c *Call) (_ *Call, inherits bool) {
	if len(e.function.corrections) == 0 || e.sweep == sweepReviving || !c.Kind.HasEffect() || c.Compensation || c.isPossibleRepeat() {
		return c, false
	}
	f := s.correctedCall(e, c)
	if f == nil {
		return c, false
	}
	changed, original := *c, s.newestAttempt(e, f)
	if inherits = c.hasStepKey() && c.Delta == nil && !c.Inline; inherits {
		changed.Input, changed.Local = original.input.given(), false // A local step would use the worker's own arguments.
	} else {
		changed.MayRepeat = original.ref
	}
	return &changed, inherits
}

// correctedCall returns the corrected call that has the step key of c. For a strict call without one, it returns an equal,
// corrected call that has not succeeded. Otherwise it returns nil.
func (s *State) correctedCall(e *execution, c *Call) *fragment {
	if c.hasStepKey() {
		if f := s.repeatedCall(e, c); f != nil && f.call.options().corrected {
			return f
		}
		return nil
	}
	for _, x := range slices.Backward(e.function.corrections) {
		if x.digest != c.Digest || !c.Strict {
			continue
		}
		f, ok := s.fragments.Get(TaskID{Exec: e.id, Serial: x.call})
		if ok && f.call.name == c.Name && f.call.kind == c.Kind && s.newestAttempt(e, f).status != TaskStatusCompleted {
			return f
		}
	}
	return nil
}

// joinsOnlyEqualInput reports whether the key of a strict child would make the server refuse a corrected input.
func (s *State) joinsOnlyEqualInput(e *execution, t *task) bool {
	o := s.optionsOfTask(e, t)
	return o.key != "" && o.conflict != ConflictFailIfRunning && !t.child.IsZero() && s.callOf(t).call.strict
}
