package fsm

import (
	"bytes"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// An operator can provide the input of a JSON step, in a rerun or a jump. Retries keep that input, because evaluating
// inputParameters again would discard the correction. If the execution's variables, input or version change later, the
// next retry performs a three-way merge: it replaces only the fields whose evaluated value has changed.

// retriesKeepEditedInput is the State version from which these rules apply.
const retriesKeepEditedInput = Version18

const (
	// maxEditFields limits inputEdit.baseline to about 16 KiB.
	maxEditFields = 1024
	// maxEditDepth limits how often a merge reads each byte. A deeper object counts as one value.
	maxEditDepth = 8
)

// inputEdit marks an attempt whose input an operator has provided. It is immutable.
type inputEdit struct {
	// source is the inputSource at the time of the baseline, or 0 if there is no baseline yet.
	source uint64
	// baseline has the sorted hashes of the fields that inputParameters gave. It is empty if there were too many.
	baseline []uint64
}

func (x *inputEdit) fields(f *store.Codec) {
	store.Num(f, 1, &x.source)
	store.Each(f, 2, &x.baseline, store.Num)
}

func (t *task) editedInputFields(f *store.Codec) {
	if t.rare == nil && f.Has(130) {
		t.rare = &rareState{}
	}
	if t.rare != nil {
		store.Optional(f, 130, &t.rare.edit, (*inputEdit).fields)
	}
}

func (t *task) hasEditedInput() bool { return t.rare != nil && t.rare.edit != nil }

// newInputEdit returns an edit without a baseline if edited is set, and otherwise nil.
func newInputEdit(edited bool) *inputEdit {
	if !edited {
		return nil
	}
	return &inputEdit{}
}

// markEditedInput requires a task that is not in a table yet. edit may be nil.
func (s *State) markEditedInput(t *task, edit *inputEdit) {
	if edit != nil && s.since(retriesKeepEditedInput) {
		t.changeRare(func(r *rareState) { r.edit = edit })
	}
}

// inputSource returns a hash of the data that set-variables and upgrade can change. It is never 0.
func (e *execution) inputSource() uint64 {
	return splitmix64(splitmix64(splitmix64(uint64(e.plan))^e.variables.sum)^e.input.sum) | 1
}

// attemptInput is evaluateInput for a new attempt, which may have an edited input.
func (s *State) attemptInput(r *run, t *task, n *def.Node, tt *def.TaskType) (failure string) {
	if failure = s.evaluateInput(r, t, n, tt); failure != "" || !t.hasEditedInput() {
		return failure
	}
	edit, source := t.rare.edit, r.e.inputSource()
	remade := r.e.revival != nil && t.id.Serial < r.e.revival.end // State.remake reuses the recorded input.
	if edit.source == source || edit.source != 0 && remade {
		return ""
	}
	draft := *t
	draft.input = Data{}
	failure = s.evaluateInput(r, &draft, n, tt)
	if edit.source != 0 {
		if failure == "" {
			failure = s.mergeEditedInput(t, draft.input.bytes())
		}
		if failure != "" {
			return failure
		}
	}
	baseline := appendFieldHashes(nil, 0, draft.input.bytes(), 0)
	if slices.Sort(baseline); len(baseline) > 2*maxEditFields {
		baseline = nil
	}
	s.markEditedInput(t, &inputEdit{source, baseline})
	return ""
}

// mergeEditedInput applies the changes in evaluated to the input of t. If it cannot, it removes the edit and returns the reason.
func (s *State) mergeEditedInput(t *task, evaluated []byte) (failure string) {
	m := inputMerge{baseline: t.rare.edit.baseline}
	merged := m.value(0, t.input.bytes(), evaluated, 0)
	s.spend(len(merged) / payloadUnit)
	switch {
	case len(m.baseline) == 0 || len(merged) > MaxPayload:
		failure = "the input is too large"
	case m.addsSecret && fieldHash(0, merged) != fieldHash(0, evaluated): // The correction could send the secret elsewhere.
		failure = "a changed field has a secret"
	}
	if failure != "" {
		t.changeRare(func(r *rareState) { r.edit = nil })
		return join("cannot merge the corrected input with the execution's later changes, because ", failure,
			"; a retry discards the correction, and a rerun with a task input replaces it")
	}
	if t.input = raw(merged); m.overrides {
		s.intervened(t.id.Exec, Intervention{Verb: "discard", At: s.now, Ref: t.ref, Reason: "a corrected input field that a later change has replaced"})
	}
	return ""
}

func memberPath(parent uint64, name string) uint64 { return splitmix64(parent) ^ store.HashText(name) }

func fieldHash(path uint64, value []byte) uint64 {
	return splitmix64(path ^ store.HashPayload(expr.AppendAlike(nil, value)))
}

// appendFieldHashes appends the path and the fieldHash of a value and of its members. It stops above maxEditFields.
func appendFieldHashes(hashes []uint64, path uint64, value []byte, depth int) []uint64 {
	hashes = append(hashes, path, fieldHash(path, value))
	for name, member := range expr.Members(value) {
		if depth == maxEditDepth || len(hashes) > 2*maxEditFields {
			break
		}
		hashes = appendFieldHashes(hashes, memberPath(path, name), member, depth+1)
	}
	return hashes
}

// inputMerge holds the state of one three-way merge. A nil value is an absent field.
type inputMerge struct {
	baseline   []uint64
	overrides  bool // a change has replaced a corrected field
	addsSecret bool
}

func (m *inputMerge) value(path uint64, edited, evaluated []byte, depth int) []byte {
	switch {
	case m.inBaseline(path, evaluated), bytes.Equal(edited, evaluated):
		return edited
	case edited != nil && evaluated != nil && expr.KindOf(edited) == expr.Map && expr.KindOf(evaluated) == expr.Map && depth < maxEditDepth:
		return m.object(path, edited, evaluated, depth)
	}
	m.overrides = m.overrides || !m.inBaseline(path, edited)
	m.addsSecret = m.addsSecret || expr.HasReference(evaluated)
	return evaluated
}

func (m *inputMerge) object(path uint64, edited, evaluated []byte, depth int) []byte {
	var names []string
	values := map[string][2][]byte{}
	for side, object := range [...][]byte{edited, evaluated} {
		for name, value := range expr.Members(object) {
			pair, seen := values[name]
			if !seen {
				names = append(names, name)
			}
			pair[side] = value
			values[name] = pair
		}
	}
	out := []byte{'{'}
	for _, name := range names {
		if v := m.value(memberPath(path, name), values[name][0], values[name][1], depth+1); v != nil {
			out = append(append(append(expr.AppendString(out, name), ':'), v...), ',')
		}
	}
	return append(bytes.TrimSuffix(out, []byte{','}), '}')
}

func (m *inputMerge) inBaseline(path uint64, value []byte) bool {
	if value == nil {
		_, existed := slices.BinarySearch(m.baseline, path)
		return !existed
	}
	_, found := slices.BinarySearch(m.baseline, fieldHash(path, value))
	return found
}
