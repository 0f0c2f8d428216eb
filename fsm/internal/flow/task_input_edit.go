package flow

import (
	"bytes"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
)

const (
	// maxEditFields limits InputEdit.Baseline to about 16 KiB.
	maxEditFields = 1024
	// maxEditDepth limits how often a merge reads each byte. A deeper object counts as one value.
	maxEditDepth = 8
)

// NewInputEdit returns an edit without a baseline if edited is set, and otherwise nil.
func NewInputEdit(edited bool) *state.InputEdit {
	if !edited {
		return nil
	}
	return &state.InputEdit{}
}

// attemptInput is evaluateInput for a new attempt, which may have an edited input.
func attemptInput(s *state.State, r *state.Run, t *state.Task, n *def.Node, tt *def.TaskType) (failure string) {
	if failure = evaluateInput(s, r, t, n, tt); failure != "" || !t.HasEditedInput() {
		return failure
	}
	edit, source := t.Rare.Edit, r.E.InputSource()
	remade := r.E.Revival != nil && t.ID.Serial < r.E.Revival.End // RecreateTask reuses the recorded input.
	if edit.Source == source || edit.Source != 0 && remade {
		return ""
	}
	draft := *t
	draft.Input = state.Data{}
	failure = evaluateInput(s, r, &draft, n, tt)
	if edit.Source != 0 {
		if failure == "" {
			failure = mergeEditedInput(s, t, draft.Input.Bytes())
		}
		if failure != "" {
			return failure
		}
	}
	baseline := appendFieldHashes(nil, 0, draft.Input.Bytes(), 0)
	if slices.Sort(baseline); len(baseline) > 2*maxEditFields {
		baseline = nil
	}
	dispatch.MarkEditedInput(s, t, &state.InputEdit{Source: source, Baseline: baseline})
	return ""
}

// mergeEditedInput applies the changes in evaluated to the input of t. If it cannot, it removes the edit and returns the reason.
func mergeEditedInput(s *state.State, t *state.Task, evaluated []byte) (failure string) {
	m := inputMerge{baseline: t.Rare.Edit.Baseline}
	merged := m.value(0, t.Input.Bytes(), evaluated, 0)
	s.Spend(len(merged) / state.PayloadUnit)
	switch {
	case len(m.baseline) == 0 || len(merged) > command.MaxPayload:
		failure = "the input is too large"
	case m.addsSecret && fieldHash(0, merged) != fieldHash(0, evaluated): // The correction could send the secret elsewhere.
		failure = "a changed field has a secret"
	}
	if failure != "" {
		t.ChangeRare(func(r *state.RareState) { r.Edit = nil })
		return command.Join("cannot merge the corrected input with the execution's later changes, because ", failure,
			"; a retry discards the correction, and a rerun with a task input replaces it")
	}
	if t.Input = state.RawData(merged); m.overrides {
		RecordIntervention(s, t.ID.Exec, state.Intervention{Verb: "discard", At: s.Now, Ref: t.Ref, Reason: "a corrected input field that a later change has replaced"})
	}
	return ""
}

func memberPath(parent uint64, name string) uint64 {
	return state.Splitmix64(parent) ^ store.HashText(name)
}

func fieldHash(path uint64, value []byte) uint64 {
	return state.Splitmix64(path ^ store.HashPayload(expr.AppendAlike(nil, value)))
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
