package fsm

import (
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// SetVariables writes variables of an execution that has not ended, by top-level key.
type SetVariables struct {
	Exec      ExecID
	Variables []byte // JSON object
	// Append adds to variables that are lists instead of replacing them.
	Append bool
}

func (c *SetVariables) payloads() payloadRefs { return payloadRefs{first: &c.Variables} }

func (c *SetVariables) fields(f *store.Codec) {
	execID(f, 1, &c.Exec)
	f.Bytes(2, &c.Variables)
	f.Flag(3, &c.Append)
}

func (c *SetVariables) validate() *Rejection {
	if len(c.Variables) == 0 {
		return badField("variables", "must not be empty")
	}
	return first(checkExec("execution", c.Exec), checkObject("variables", c.Variables))
}

// doSetVariables writes over an execution's variables. Nothing ever waits on one, so the
// flow does not move.
func (s *State) doSetVariables(c *SetVariables) (Result, *Rejection) {
	return s.applyCommand(c)
}

func mergeVariables(s *State, c *change) *Rejection {
	e := c.e
	if e.status.Terminal() {
		return reject(Conflict, "execution ", e.id.String(), " has ended, so its variables cannot be changed").
			inConductor("Workflow ", s.named(e), " has ended, its variables cannot be updated.")
	}
	vars := c.variables
	if c.body.(*SetVariables).Append {
		vars = appended(e.variables.bytes(), vars)
	}
	vars = expr.Merge(e.variables.bytes(), vars)
	if len(vars) > MaxVariables {
		return tooManyVariables(e, len(vars))
	}
	e = s.executions.Mut(e)
	e.variables, e.updated = raw(vars), s.now
	s.emit(Event{Kind: VariablesSet, Exec: e.id})
	return nil
}

func tooManyVariables(e *execution, size int) *Rejection {
	return reject(TooLarge, "the variables would have ", itoa(int64(size)), " bytes; at most ", itoa(MaxVariables), " are allowed").
		inConductor("The variables payload size: ", itoa(int64(size)), " of workflow: ", e.id.String(),
			" is greater than the permissible limit: ", itoa(MaxVariables>>10), " kilobytes")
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
