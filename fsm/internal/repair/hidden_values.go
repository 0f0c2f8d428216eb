package repair

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// repairsKeepHiddenValues is the State version from which KeepHiddenValues applies.
const repairsKeepHiddenValues = command.Version18

// KeepHiddenValues handles new data that an operator has copied from a read. A placeholder or a secret reference that is
// unchanged at the same path gets its stored value. If that is ambiguous or unsafe, the change is rejected.
func KeepHiddenValues(s *state.State, c *state.Change) *command.Rejection {
	if !s.Since(repairsKeepHiddenValues) {
		return nil
	}
	for _, p := range newData(c) {
		if !expr.MayHavePlaceholder(*p.data) && !expr.MayNameSecret(*p.data) {
			continue
		}
		data, problem := restore(c, s, *p.data, replacedBy(c, s, p.data))
		if problem != "" {
			return command.BadField(p.field, problem, "; ", p.alternative)
		}
		*p.data = data
	}
	return nil
}

// restore returns a payload with its hidden values, or the reason why they cannot be kept.
func restore(c *state.Change, s *state.State, edited []byte, old replacedPayload) (data []byte, problem string) {
	r := expr.Restore(edited, old.data, s.MaskedFields(old.owner))
	cannotKeep := command.Join("cannot keep the hidden value of ", command.Quote(command.Truncate(r.Kept)))
	switch {
	case r.Unmatched != "" && admin.UsesSecretMarkers(s, old.owner): // State version 1 stored references as plain text
		return nil, command.Join("the field ", command.Quote(command.Truncate(r.Unmatched)), " refers to a secret, but does not match a stored value at that path, and a repair cannot add, move or edit a reference")
	case r.Kept == "":
	case s.Scratch.SharedData:
		return nil, command.Join(cannotKeep, " in a request for several executions, so send one request for each")
	case r.Ambiguous != "":
		return nil, command.Join("the array ", command.Quote(command.Truncate(r.Ambiguous)), " has hidden values, so its length and order must stay, and only one element, which must differ visibly from the others, can change")
	case r.Edited != "": // Any string can be a destination or a script, which an operator must not choose for a hidden value.
		return nil, command.Join(cannotKeep, ", because the change to ", command.Quote(command.Truncate(r.Edited)), " could send it elsewhere (only the values of existing numbers and booleans can change)")
	case len(r.JSON) > command.MaxPayload:
		return nil, command.Join("exceeds the limit of ", command.Itoa(command.MaxPayload), " bytes with its hidden values")
	}
	names, sources := hiddenData(c, s)
	if name, found := expr.FindPlaceholder(r.JSON, names, sources...); found {
		return nil, command.Join("the masked field ", command.Quote(command.Truncate(name)), ` has the placeholder "***", but no value is stored at that path`)
	}
	return r.JSON, ""
}

// changePayload is one payload of a change.
type changePayload struct {
	data        *[]byte
	field       string // its name in the command
	alternative string // the advice in a rejection, which must neither repeat an effect nor reveal a secret
}

func newData(c *state.Change) [4]changePayload {
	const (
		enter  = "enter the real values of all maskedFields, or run the corrected work in a new execution if it needs a secret (never paste one); "
		keep   = enter + "if you omit the whole input, the old input runs without your changes"
		remove = enter + "you can also remove the field if no later step reads it"
	)
	input, taskInput := changePayload{&c.Input, "input", keep}, changePayload{&c.TaskInput, "input", "omit the whole input, because a skipped step does not run"}
	switch {
	case c.Op == state.OpRerun && rerunCommand(c).AsResult:
		taskInput.field, taskInput.alternative = "result", remove
	case c.Op == state.OpRerun:
		input.field, taskInput.field = "workflow_input", "task_input"
		taskInput.alternative = keep
	case c.Op == state.OpJump:
		taskInput.alternative = "omit the whole input to use the step's inputParameters"
	}
	return [...]changePayload{input, taskInput, {&c.TaskOutput, "output", remove}, {&c.Variables, "variables", "omit that variable to keep its value"}}
}

// replacedPayload is the stored payload that new data replaces.
type replacedPayload struct {
	owner *state.Execution
	data  []byte // nil if nothing is replaced
}

// replacedBy returns the stored counterpart of one of the payloads in newData.
func replacedBy(c *state.Change, s *state.State, payload *[]byte) replacedPayload {
	switch {
	case payload == &c.Input:
		return replacedPayload{owner: c.E, data: c.E.Input.Bytes()}
	case payload == &c.Variables && !c.Body.(*command.SetVariables).Append:
		return replacedPayload{owner: c.E, data: expr.SelectMembers(c.E.Variables.Bytes(), c.Variables)}
	case c.From == nil:
		return replacedPayload{owner: c.E}
	}
	e := s.ExecOf(c.From)
	if rerunCommand(c).AsResult {
		return replacedPayload{owner: e, data: render.Payload(s, e, c.From.Output)}
	}
	n, input := s.NodeOf(e, c.From.Node), render.TaskInput(s, e, c.From)
	if _, wrapped := expr.Get(*payload, "workflowInput"); n.Kind == def.SubWorkflow && !wrapped {
		input = state.ChildInput(state.RawData(input)).Bytes()
	}
	return replacedPayload{owner: e, data: input}
}

// hiddenData returns the masked fields and the payloads from which an operator may have copied the new data. They belong to
// the execution and its new plan, and for a rerun also to the task, the task's execution and the task's child.
func hiddenData(c *state.Change, s *state.State) (names []string, sources [][]byte) {
	names = slices.Concat(s.MaskedFields(c.E), s.MaskedFieldsOfPlan(c.NewPlan(s)))
	sources = [][]byte{c.E.Input.Given(), c.E.Variables.Given()}
	if t := c.From; t != nil {
		names = append(names, s.MaskedFields(s.ExecOf(t))...)
		sources = append(sources, s.FullInput(t.ID.Exec, t.Input).Given(), t.Output.Given())
		if child, ok := s.Find(t.Child); ok {
			names = append(names, s.MaskedFields(child)...)
		}
	}
	return names, sources
}
