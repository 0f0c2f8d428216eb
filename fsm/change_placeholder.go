package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/expr"
)

// repairsRefusePlaceholders is the State version from which refusePlaceholders applies.
const repairsRefusePlaceholders = Version18

// refusePlaceholders rejects new data that an operator has copied from a read, and that has *** instead of a hidden value.
func refusePlaceholders(s *State, c *change) *Rejection {
	if !s.since(repairsRefusePlaceholders) {
		return nil
	}
	for _, p := range c.newData() {
		if !expr.MayHavePlaceholder(p.data) {
			continue
		}
		names, sources := c.hiddenData(s)
		if name, found := expr.FindPlaceholder(p.data, names, sources...); found {
			return badField(p.field, "the masked field ", quote(cut(name)), ` has the placeholder "***"; provide its real value, or `, p.alternative)
		}
	}
	return nil
}

// changePayload is one payload of a change.
type changePayload struct {
	data        []byte
	field       string // its name in the command
	alternative string // the advice for an operator who does not know a hidden value
}

func (c *change) newData() [4]changePayload {
	const keep, remove = "omit the whole input to keep the current one", "remove the field"
	input, taskInput := changePayload{c.input, "input", keep}, changePayload{c.taskInput, "input", remove}
	switch {
	case c.op == opRerun && c.rerun().AsResult:
		taskInput.field = "result"
	case c.op == opRerun:
		input.field, taskInput.field, taskInput.alternative = "workflow_input", "task_input", keep
	case c.op == opJump:
		taskInput.alternative = "omit the whole input to use the step's inputParameters"
	}
	return [...]changePayload{input, taskInput, {c.taskOutput, "output", remove}, {c.variables, "variables", "omit that variable to keep its value"}}
}

// hiddenData returns the masked fields and the payloads from which an operator may have copied the new data. They belong to
// the execution and its new plan, and for a rerun also to the task, the task's execution and the task's child.
func (c *change) hiddenData(s *State) (names []string, sources [][]byte) {
	names = slices.Concat(s.maskedFields(c.e), s.maskedFieldsOfPlan(c.newPlan(s)))
	sources = [][]byte{c.e.input.given(), c.e.variables.given()}
	if t := c.from; t != nil {
		names = append(names, s.maskedFields(s.execOf(t))...)
		sources = append(sources, s.fullInput(t.id.Exec, t.input).given(), t.output.given())
		if child, ok := s.find(t.child); ok {
			names = append(names, s.maskedFields(child)...)
		}
	}
	return names, sources
}
