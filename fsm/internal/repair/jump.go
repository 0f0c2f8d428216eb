package repair

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// JumpTo lets an execution go on at a step of its main line that it has not come to.
// What is open is CANCELED for every reader at once; the sweep stores that, skips the
// steps between, and makes the step.
func JumpTo(s *state.State, c *command.JumpTo) (command.Result, *command.Rejection) {
	return ApplyCommand(s, c)
}

// CheckJumpTarget rejects a jump unless the execution is running and has not reached the step. The step must be outside
// all forks and loops.
func CheckJumpTarget(s *state.State, c *state.Change) *command.Rejection {
	e, ref := c.E, c.Body.(*command.JumpTo).Ref
	if e.Status != types.Running {
		return command.Reject(command.Conflict, "execution ", e.ID.String(), " is ", e.Status.String(), "; only a running execution can jump to a step").
			InConductor("The workflow ", e.ID.String(), " is not running so it cannot jump to ", ref)
	}
	p := s.PlanOf(e)
	number, ok := p.ByRef[ref]
	if !ok {
		return command.Reject(command.Conflict, "workflow ", command.Quote(p.Name), " has no step ", command.Quote(ref)).
			InConductor("The task referenced by ", ref, " does not exist in the WorkflowDefinition ", p.Name)
	}
	if e.ParkedTask != 0 || e.Delayed() {
		return command.Reject(command.Conflict, "execution ", e.ID.String(), " has not started yet, so it cannot jump to step ", command.Quote(ref)).
			InVersion7("The workflow ", e.ID.String(), " has not begun so it cannot jump to ", ref)
	}
	if !onMainLine(p, number) {
		return command.Reject(command.Conflict, "cannot jump to step ", command.Quote(ref), ": it is inside a fork or loop").
			InVersion7("The task referenced by ", ref, " is no step to jump to: it is reached through a fork or loop")
	}
	if passed(s, e, p, number) {
		return command.Reject(command.Conflict, "cannot jump to step ", command.Quote(ref), ": the execution has already reached it").
			InConductor("The task referenced ", ref, " has already been processed, cannot be jumped to")
	}
	return nil
}

// BeginJump starts the revival that cancels the open tasks, skips the steps before the target, and schedules the
// target.
func BeginJump(s *state.State, c *state.Change) {
	e, ref := s.Executions.Mut(c.E), c.Body.(*command.JumpTo).Ref
	number := s.PlanOf(e).ByRef[ref]
	e.Updated = s.Now
	e.CutTo, e.Jumped = e.NextSerial, e.NextSerial
	flow.BeginRevival(s, e, &state.Revival{Mode: state.ReviveJump, Phase: state.PhaseCancel, Target: uint32(number), Given: len(c.TaskInput) > 0, Input: state.RawData(c.TaskInput)})
	s.Emit(command.Event{Kind: command.ExecutionJumped, Exec: e.ID, Ref: ref, Status: types.Running})
}

// onMainLine says whether the flow goes from a step to the end of the root list without
// a join or loop taking it up.
func onMainLine(p *def.Plan, number int32) bool {
	if p.Nodes[number].Kind == def.Join || p.Nodes[number].Loop != def.None {
		return false
	}
	for range p.Nodes {
		n := &p.Nodes[number]
		if n.JoinOf != def.None {
			n = &p.Nodes[n.JoinOf]
		}
		if n.Next < 0 {
			return n.Next == def.EndRoot
		}
		number = n.Next
	}
	return false
}

// passed says whether the flow has been at a step, or behind it in the text: where it
// goes from there would be made already.
func passed(s *state.State, e *state.Execution, p *def.Plan, number int32) bool {
	if _, made := s.LatestOf(e, p.Nodes[number].Ref); made {
		return true
	}
	for _, n := range p.Text[slices.Index(p.Text, number):] {
		t, made := s.LatestOf(e, p.Nodes[n].Ref)
		if made && !t.Open() && !t.Retried && (t.Status != types.TaskStatusSkipped || t.PassedOn) {
			return true
		}
	}
	return false
}

func jumpPhase(s *state.State, e *state.Execution) {
	r := flow.Enter(s, e)
	e = r.E
	v := e.Revival
	if v.Phase == state.PhaseCancel {
		next, done := function.WalkRecords(s, e, v.Next, func(t *state.Task) { CancelForJump(s, r, t) })
		flow.DropHeld(s, e)
		switch {
		case !done && next < v.End:
			v.Next = next
		case !flow.HasHeldRows(s, e):
			v.Phase, v.Next = state.PhaseSkip, 0
		}
		flow.Leave(s, r)
		return
	}
	target := uint32(slices.Index(r.P.Text, int32(v.Target)))
	for ; v.Next < target && s.Scratch.Steps > 0; v.Next++ {
		number := r.P.Text[v.Next]
		n := &r.P.Nodes[number]
		if _, made := s.LatestOf(e, n.Ref); n.In == def.None && !made {
			skip(s, r, number, 0, 0)
		}
	}
	if v.Next < target {
		flow.Leave(s, r)
		return
	}
	r.As = &state.Attempt{Keep: v.Given, Edit: flow.NewInputEdit(v.Given), Input: v.Input}
	flow.MakeTask(s, r, state.NodeRef{Node: int32(v.Target)}, 0, 0)
	revived(s, r)
}

// CancelForJump cancels a task that was created before the jump, and ends its child. The task counts as replaced, so no
// later step follows from it.
func CancelForJump(s *state.State, r *state.Run, t *state.Task) {
	if t.ID.Serial >= r.E.CutTo {
		return
	}
	n := s.NodeOf(r.E, t.Node)
	switch {
	case n.Kind == def.Fork && flow.HasUnexpandedBranches(t, n):
		t = s.Tasks.Mut(t)
		t.Done, t.Retried = 0, true
		flow.CountInScope(s, r, t, -1)
	case flow.HasUnexpandedBranches(t, n):
		s.Tasks.Mut(t).Done = t.Width
	}
	if !t.Open() {
		return
	}
	t = s.Tasks.Mut(t)
	flow.RevokeLease(s, r.E, t)
	flow.RetireTask(s, t)
	t.Status, t.End, t.Updated, t.Retried = types.TaskStatusCanceled, s.Now, s.Now, true
	s.Bad.Put(t.ID, state.None{})
	flow.CountOpenTask(s, r, t, -1)
	flow.EmitTask(s, command.TaskCanceled, t)
	r.NoteEnded(t)
	if c, runs := flow.RunningChild(s, t); runs {
		s.Push(state.Item{Kind: state.ItemOrphan, Exec: c.ID, Reason: "Parent workflow has gone on without it"})
	}
}
