package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// prompted puts the variables of a step that asks a model into the texts of its definition.
// What expressions bring there is data, and never looked at.
func (s *State) prompted(e *execution, t *task, n *def.Node, tt *def.TaskType, in []byte) ([]byte, error) {
	variables, _ := expr.Get(in, promptVariables)
	if expr.KindOf(variables) != expr.Map {
		return in, nil
	}
	out, err := s.inputOf(e, t, n, tt, variables)
	if err != nil {
		return nil, err
	}
	return expr.SetKey(out, promptVariables, variables), nil
}

const promptVariables = "promptVariables"

// Prompted reports whether the texts of steps that ask a model have their variables already.
// In executions of version 1 who asks the model puts them in.
func (v View) Prompted(id ExecID) bool {
	e, ok := stateOf(v).executions.Get(id)
	return ok && stateOf(v).names(e)
}
