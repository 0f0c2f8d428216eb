package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// repairsKeepHiddenValues is the State version from which keepHiddenValues applies.
const repairsKeepHiddenValues = Version18

// keepHiddenValues handles new data that an operator has copied from a read. A placeholder or a secret reference that is
// unchanged at the same path gets its stored value. If that is ambiguous or unsafe, the change is rejected.
func keepHiddenValues(s *State, c *change) *Rejection {
	if !s.since(repairsKeepHiddenValues) {
		return nil
	}
	for _, p := range c.newData() {
		if !expr.MayHavePlaceholder(*p.data) && !expr.MayNameSecret(*p.data) {
			continue
		}
		data, problem := c.restore(s, *p.data, c.replacedBy(s, p.data))
		if problem != "" {
			return badField(p.field, problem, "; ", p.alternative)
		}
		*p.data = data
	}
	return nil
}

// restore returns a payload with its hidden values, or the reason why they cannot be kept.
func (c *change) restore(s *State, edited []byte, old replacedPayload) (data []byte, problem string) {
	r := expr.Restore(edited, old.data, s.maskedFields(old.owner))
	cannotKeep := join("cannot keep the hidden value of ", quote(cut(r.Kept)))
	switch {
	case r.Unmatched != "" && s.names(old.owner): // State version 1 stored references as plain text
		return nil, join("the field ", quote(cut(r.Unmatched)), " refers to a secret, but does not match a stored value at that path, and a repair cannot add, move or edit a reference")
	case r.Kept == "":
	case s.scratch.sharedData:
		return nil, join(cannotKeep, " in a request for several executions, so send one request for each")
	case r.Ambiguous != "":
		return nil, join("the array ", quote(cut(r.Ambiguous)), " has hidden values, so its length and order must stay, and only one element, which must differ visibly from the others, can change")
	case r.Edited != "": // Any string can be a destination or a script, which an operator must not choose for a hidden value.
		return nil, join(cannotKeep, ", because the change to ", quote(cut(r.Edited)), " could send it elsewhere (only the values of existing numbers and booleans can change)")
	case len(r.JSON) > MaxPayload:
		return nil, join("exceeds the limit of ", itoa(MaxPayload), " bytes with its hidden values")
	}
	names, sources := c.hiddenData(s)
	if name, found := expr.FindPlaceholder(r.JSON, names, sources...); found {
		return nil, join("the masked field ", quote(cut(name)), ` has the placeholder "***", but no value is stored at that path`)
	}
	return r.JSON, ""
}

// changePayload is one payload of a change.
type changePayload struct {
	data        *[]byte
	field       string // its name in the command
	alternative string // the advice in a rejection, which must neither repeat an effect nor reveal a secret
}

func (c *change) newData() [4]changePayload {
	const (
		enter  = "enter the real values of all maskedFields, or run the corrected work in a new execution if it needs a secret (never paste one); "
		keep   = enter + "if you omit the whole input, the old input runs without your changes"
		remove = enter + "you can also remove the field if no later step reads it"
	)
	input, taskInput := changePayload{&c.input, "input", keep}, changePayload{&c.taskInput, "input", "omit the whole input, because a skipped step does not run"}
	switch {
	case c.op == opRerun && c.rerun().AsResult:
		taskInput.field, taskInput.alternative = "result", remove
	case c.op == opRerun:
		input.field, taskInput.field = "workflow_input", "task_input"
		taskInput.alternative = keep
	case c.op == opJump:
		taskInput.alternative = "omit the whole input to use the step's inputParameters"
	}
	return [...]changePayload{input, taskInput, {&c.taskOutput, "output", remove}, {&c.variables, "variables", "omit that variable to keep its value"}}
}

// replacedPayload is the stored payload that new data replaces.
type replacedPayload struct {
	owner *execution
	data  []byte // nil if nothing is replaced
}

// replacedBy returns the stored counterpart of one of the payloads in newData.
func (c *change) replacedBy(s *State, payload *[]byte) replacedPayload {
	switch {
	case payload == &c.input:
		return replacedPayload{owner: c.e, data: c.e.input.bytes()}
	case payload == &c.variables && !c.body.(*SetVariables).Append:
		return replacedPayload{owner: c.e, data: expr.SelectMembers(c.e.variables.bytes(), c.variables)}
	case c.from == nil:
		return replacedPayload{owner: c.e}
	}
	e := s.execOf(c.from)
	if c.rerun().AsResult {
		return replacedPayload{owner: e, data: s.render(e, c.from.output)}
	}
	n, input := s.nodeOf(e, c.from.node), s.shownJSON(e, c.from)
	if _, wrapped := expr.Get(*payload, "workflowInput"); n.Kind == def.SubWorkflow && !wrapped {
		input = childInput(raw(input)).bytes()
	}
	return replacedPayload{owner: e, data: input}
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
