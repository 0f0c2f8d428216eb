package function

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// AnswerSchemaCheck applies the result of a pending schema check. The execution or task continues if its payload is
// valid, and fails otherwise.
func AnswerSchemaCheck(s *state.State, c *command.AnswerSchemaCheck) (command.Result, *command.Rejection) {
	if c.Serial != 0 {
		return flow.FinishOutputCheck(c, s)
	}
	e, ok := s.Find(c.Exec)
	if !ok || !registry.AwaitsSchemaCheck(s, e) || e.Status != types.Running {
		return command.Result{}, state.NotFound("execution ", c.Exec.String(), " has no payload that is waiting for validation")
	}
	q, _ := s.Questions.Get(types.TaskID{Exec: e.ID})
	if check := registry.PendingExecutionCheck(s, e, q); check.Sum != 0 && check.Sum != c.Proof.Sum {
		return command.Result{}, registry.RejectStaleCheck(&check)
	}
	switch {
	case c.Proof.Fault != "":
		how := state.Ending{Output: &q.Payload, Fixed: true}
		r := flow.Enter(s, e)
		if !q.Output {
			how.Output = &state.Data{}
			flow.NoteRefusal(s, e.ID)
		}
		flow.End(s, r, types.Failed, c.Proof.Fault, how)
		flow.Leave(s, r)
	case q.Output:
		q.Passed = true
		s.Questions.Put(types.TaskID{Exec: e.ID}, q)
		if !e.Advancing { // else its item stands in the agenda
			flow.ContinueHeldRun(s, e)
		}
	default:
		s.Questions.Drop(types.TaskID{Exec: e.ID})
		BeginExecution(s, e)
	}
	return command.Result{Exec: e.ID}, nil
}
