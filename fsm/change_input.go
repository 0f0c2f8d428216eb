package fsm

import "github.com/pawlhq/pawl/fsm/store"

// retriesKeepEditedInput is the State version from which markEditedInput applies.
const retriesKeepEditedInput = Version18

// hasEditedInput reports whether an operator has provided the input of a JSON step, in a rerun or a jump. Later attempts
// keep that input, because evaluating inputParameters again would discard the correction.
func (t *task) hasEditedInput() bool { return t.rare != nil && t.rare.editedInput }

// markEditedInput requires a task that is not in a table yet.
func (s *State) markEditedInput(t *task, edited bool) {
	if edited && s.since(retriesKeepEditedInput) {
		t.changeRare(func(r *rareState) { r.editedInput = true })
	}
}

func (t *task) editedInputFields(f *store.Codec) {
	if t.rare == nil && f.Has(130) {
		t.rare = &rareState{}
	}
	if t.rare != nil {
		f.Flag(130, &t.rare.editedInput)
	}
}
