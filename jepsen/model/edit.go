package model

import "maps"

// inputEdit marks a task whose input an operator has provided. Later attempts keep that input, except for the fields
// that evaluate differently after the execution's variables or input have changed.
type inputEdit struct {
	source   string         // the variables and the input at the time of the baseline
	baseline map[string]any // the evaluated input of the step
}

func (e *Exec) newEdit(evaluated map[string]any) *inputEdit {
	return &inputEdit{e.Variables() + canonical(e.input), copyOf(evaluated).(map[string]any)}
}

// inheritEdit updates the input that t has copied from the previous attempt. evaluated is its input without the edit.
func (t *Task) inheritEdit(previous *Task, evaluated map[string]any) {
	switch next := t.exec.newEdit(evaluated); {
	case previous.edit == nil:
	case previous.executed:
		t.edit = next
	case previous.edit.source == next.source:
		t.edit = previous.edit
	default:
		applyChanges(t.Input, previous.edit.baseline, evaluated)
		t.edit = next
	}
}

// applyChanges applies the differences between before and after to input.
func applyChanges(input, before, after map[string]any) {
	maps.DeleteFunc(input, func(name string, _ any) bool {
		_, existed := before[name]
		_, exists := after[name]
		return existed && !exists
	})
	for name, value := range after {
		old, existed := before[name]
		inner, _ := input[name].(map[string]any)
		switch members, _ := value.(map[string]any); {
		case existed && canonical(old) == canonical(value):
		case inner != nil && members != nil:
			oldMembers, _ := old.(map[string]any)
			applyChanges(inner, oldMembers, members)
		default:
			input[name] = copyOf(value)
		}
	}
}
