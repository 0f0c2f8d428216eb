package function

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// BeginExecution makes the first record of an execution and runs, unless its input is
// still to be checked or its start is delayed.
func BeginExecution(s *state.State, e *state.Execution) {
	if registry.AwaitsSchemaCheck(s, e) || e.Delayed() {
		return
	}
	if s.Scopes.Len() > 0 && s.PlanOf(e).First != def.EndRoot {
		flow.JoinBurst(s, e)
	}
	r := flow.Enter(s, e)
	if r.P.First == def.EndRoot {
		flow.End(s, r, types.Completed, "No tasks found to be executed", state.Ending{})
	} else {
		MakeFirstTask(s, r)
	}
	ReleaseCaller(s, r.E)
	isRequest := r.P.RequestTo != ""
	if flow.Leave(s, r); isRequest {
		DeliverRequest(s, e.ID)
	}
}

// MakeFirstTask makes the first task of an execution, or a placeholder if the execution must wait for admission or for
// an entity's lock.
func MakeFirstTask(s *state.State, r *state.Run) {
	if s.IsMethod(r.E) {
		beginMethod(s, r)
		return
	}
	if dispatch.Admit(s, r.E) {
		build.PinRound(s, r)
		flow.MakeTask(s, r, state.NodeRef{Node: r.P.First}, 0, 0)
		return
	}
	flow.ParkFirst(s, r)
}

// EndStartDelay begins a delayed execution that the caller may change. A paused one begins when it is resumed, and
// a staged one when its method commits.
func EndStartDelay(s *state.State, e *state.Execution) {
	if e.Status == types.Paused || e.IsStaged() {
		dispatch.DisarmExecution(s, e)
		flow.DelayStart(s, e, 0)
		return
	}
	flow.ClearStartDelay(s, e)
	if dispatch.ArmExecution(s, e); e.Sweep != state.SweepNone { // the revival creates the first task
		return
	}
	p, _ := s.Plans.Get(e.Plan)
	if why := dispatch.RefusedByQuota(s, p, e); why != "" {
		r, output := flow.Enter(s, e), CallErrorOutput(state.CallExhausted, why)
		flow.NoteRefusal(s, e.ID)
		flow.End(s, r, types.Failed, command.Join(state.CallExhausted, ": ", why), state.Ending{Output: &output, Fixed: true})
		flow.Leave(s, r)
		return
	}
	BeginExecution(s, e)
}

// BeginChild handles state.ItemBegin. A child that was paused in the meantime begins when it is resumed.
func BeginChild(s *state.State, e *state.Execution) {
	switch {
	case e.Sweep != state.SweepNone:
	case e.Status == types.Running:
		BeginExecution(s, e)
	case e.Status == types.Paused && e.NextSerial == 1 && s.Since(command.Interaction):
		flow.DelayStart(s, s.Executions.Mut(e), 0)
	}
}
