package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// MaxVariables bounds the variables of an execution, in bytes.
const MaxVariables = 256 << 10

// setVariable writes the record's input over the execution's variables.
func setVariable(s *state.State, r *state.Run, t *state.Task) {
	vars := expr.Merge(r.E.Variables.Bytes(), t.Input.Bytes())
	if len(vars) > MaxVariables {
		FailInline(s, r, t, types.TaskStatusFailedTerminal, command.Join("The variables payload size: ", command.Itoa(int64(len(vars))),
			" of workflow: ", r.E.ID.String(), " is greater than the permissible limit: ", command.Itoa(MaxVariables>>10), " kilobytes"))
		return
	}
	r.E.Variables = state.RawData(vars)
	CompleteInline(s, r, t, nil)
}

// MergeVariables applies command.SetVariables. It rejects a finished execution, and a result larger than MaxVariables.
func MergeVariables(s *state.State, c *state.Change) *command.Rejection {
	e := c.E
	if e.Status.Terminal() {
		return command.Reject(command.Conflict, "execution ", e.ID.String(), " has ended, so its variables cannot be changed").
			InConductor("Workflow ", ConductorName(s, e), " has ended, its variables cannot be updated.")
	}
	vars := c.Variables
	if c.Body.(*command.SetVariables).Append {
		vars = appended(e.Variables.Bytes(), vars)
	}
	vars = expr.Merge(e.Variables.Bytes(), vars)
	if len(vars) > MaxVariables {
		return TooManyVariables(e, len(vars))
	}
	e = s.Executions.Mut(e)
	e.Variables, e.Updated = state.RawData(vars), s.Now
	s.Emit(command.Event{Kind: command.VariablesSet, Exec: e.ID})
	return nil
}

// TooManyVariables returns the rejection for variables of size bytes, which exceed MaxVariables.
func TooManyVariables(e *state.Execution, size int) *command.Rejection {
	return command.Reject(command.TooLarge, "the variables would have ", command.Itoa(int64(size)), " bytes; at most ", command.Itoa(MaxVariables), " are allowed").
		InConductor("The variables payload size: ", command.Itoa(int64(size)), " of workflow: ", e.ID.String(),
			" is greater than the permissible limit: ", command.Itoa(MaxVariables>>10), " kilobytes")
}

// appended replaces the new value of each variable that is a list by the list with the
// new value, or its elements, behind it.
func appended(old, vars []byte) []byte {
	out := vars
	for k, v := range expr.Members(vars) {
		list, ok := expr.Get(old, k)
		if !ok || expr.KindOf(list) != expr.Array {
			continue
		}
		b := append([]byte(nil), list[:len(list)-1]...)
		if expr.KindOf(v) == expr.Array {
			if expr.Count(v) == 0 {
				out = expr.SetKey(out, k, list)
				continue
			}
			v = v[1 : len(v)-1]
		}
		if expr.Count(list) > 0 {
			b = append(b, ',')
		}
		out = expr.SetKey(out, k, append(append(b, v...), ']'))
	}
	return out
}
