package repair

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// SkipTask makes the record of a step before the flow comes to it; the flow then
// passes over it.
func SkipTask(s *state.State, c *command.SkipTask) (command.Result, *command.Rejection) {
	return ApplyCommand(s, c)
}

// SkipStep creates a SKIPPED task for a step that the execution has not reached. For a fork, it also skips the join.
func SkipStep(s *state.State, c *state.Change) *command.Rejection {
	e, ref := c.E, c.Body.(*command.SkipTask).Ref
	if e.Status != types.Running {
		return command.Reject(command.Conflict, "cannot skip step ", command.Quote(ref), ": execution ", e.ID.String(), " is ", e.Status.String()).
			InConductor("The workflow ", e.ID.String(), " is not running so the task referenced by ", ref, " cannot be skipped")
	}
	p := s.PlanOf(e)
	number, ok := p.ByRef[ref]
	if !ok {
		return command.Reject(command.Conflict, "workflow ", command.Quote(p.Name), " has no step ", command.Quote(ref)).
			InConductor("The task referenced by ", ref, " does not exist in the WorkflowDefinition ", p.Name)
	}
	loop, iteration, rej := scopeOf(s, e, p, number)
	if rej != nil {
		return rej
	}
	if _, made := s.RecordOf(e, ref, loop, iteration); made {
		return command.Reject(command.Conflict, "cannot skip step ", command.Quote(ref), ": the execution has already reached it").
			InConductor("The task referenced ", ref, " has already been processed, cannot be skipped")
	}
	r := flow.Enter(s, e)
	t := skip(s, r, number, loop, iteration)
	t.Input, t.Output = state.RawData(c.TaskInput), state.RawData(c.TaskOutput)
	if on := r.P.Nodes[number].JoinOf; on != def.None { // whose members will never be there
		if _, made := s.RecordOf(r.E, r.P.Nodes[on].Ref, loop, iteration); !made {
			skip(s, r, on, loop, iteration)
		}
	}
	flow.Leave(s, r)
	c.Result.Task = t.ID
	return nil
}

// scopeOf is where the record of a step would be made now: the root, or the current
// iteration of the loop around it.
func scopeOf(s *state.State, e *state.Execution, p *def.Plan, number int32) (loop, iteration uint32, rej *command.Rejection) {
	around := p.Nodes[number].Loop
	if around == def.None {
		return 0, 0, nil
	}
	l, ok := s.LatestOf(e, p.Nodes[around].Ref)
	if !ok || !l.Open() || l.Loops.Cur == 0 {
		return 0, 0, command.Reject(command.Conflict, "step ", command.Quote(p.Nodes[number].Ref), " is inside the loop ", command.Quote(p.Nodes[around].Ref), ", which is not running").
			InVersion7("The task referenced by ", p.Nodes[number].Ref, " is inside the loop ", p.Nodes[around].Ref, ", which is not running")
	}
	return l.ID.Serial, l.Loops.Cur, nil
}

// skip makes a SKIPPED record. It counts as settled in joins that name it.
func skip(s *state.State, r *state.Run, number int32, loop, iteration uint32) *state.Task {
	t := skipped(s, r, number, loop, iteration)
	flow.SettleTask(s, r, t)
	return t
}

// skipped makes a SKIPPED record and tells no join.
func skipped(s *state.State, r *state.Run, number int32, loop, iteration uint32) *state.Task {
	ref := state.NodeRef{Node: number}
	t := flow.NewTask(s, r, ref, s.NodeOf(r.E, ref), loop, iteration)
	t.Status = types.TaskStatusSkipped
	t.Start, t.End, t.Updated = s.Now, s.Now, s.Now
	t = s.Tasks.Mut(flow.InsertTask(s, r, t))
	flow.EmitTask(s, command.TaskSkipped, t)
	return t
}
