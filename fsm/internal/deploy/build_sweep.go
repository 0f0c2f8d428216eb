package deploy

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// After a promotion, the OpenSweep moves the work that has not begun to the promoted builds. It visits the open
// executions first, because their pins decide the queues of their tasks.

// sweepBuilds visits a batch of executions. After the last one, it resets the cursor for sweepTasks.
func sweepBuilds(s *state.State, w *state.OpenSweep) {
	var open []types.ExecID
	read, size, done := 0, dispatch.BatchSize(s), true
	from := state.TypeKey{Name: w.Name, Created: w.At, Exec: w.Task.Exec}
	for k := range s.ByType.From(from) {
		if k == from {
			continue
		}
		if len(open)+read/state.TasksReadPerUnit >= size {
			done = false
			break
		}
		read++
		w.Name, w.At, w.Task.Exec = k.Name, k.Created, k.Exec
		if s.ByStatus.Has(state.StatusKey{Status: types.Running, Name: k.Name, Created: k.Created, Exec: k.Exec}) || s.ByStatus.Has(state.StatusKey{Status: types.Paused, Name: k.Name, Created: k.Created, Exec: k.Exec}) {
			open = append(open, k.Exec)
		}
	}
	s.Spend(1 + len(open) + read/state.TasksReadPerUnit)
	for _, id := range open {
		if _, fault := s.Guarded(func() *command.Rejection { followPromotion(s, id); return nil }); fault {
			dispatch.Quarantine(s, id)
		}
	}
	if done {
		*w = state.OpenSweep{Phase: w.Phase, Index: w.Index}
	}
}

// followPromotion repeats the selection for an open execution that no worker can have run yet.
func followPromotion(s *state.State, id types.ExecID) {
	e, _ := s.Executions.Get(id)
	if e = build.AdoptExecution(s, e); FollowsPromotions(s, e) {
		moveMismatched(s, e)
		return
	}
	p := s.PlanOf(e)
	if _, pinnable := build.CodeNameOf(p); !pinnable || e.HasBegun() && !build.IsPending(e.Build()) || s.PendingCompensations(e) > 0 {
		return
	}
	switch selected, version := build.Select(s, e, e.Pin()); {
	case selected == e.Build():
	case !e.HasBegun(): // build.PinRound sets the version
		build.ChangePin(s, s.Executions.Mut(e), func(p *state.BuildPin) { p.Own = selected })
	case e.Sweep == state.SweepNone || version == p.Version:
		assignPending(s, e, selected, version)
	}
}

// assignPending gives a build to a pending function that already has its task.
func assignPending(s *state.State, e *state.Execution, selected string, version int32) {
	r := flow.Enter(s, e)
	build.ChangePin(s, r.E, func(p *state.BuildPin) { p.Own, p.AnyVersion = selected, false })
	if fn, ok := s.FunctionTask(r.E); ok && fn.Open() && version != r.P.Version {
		fn = function.CloseCall(s, r, fn, types.TaskStatusCanceled, command.Join("the promoted build has version ", command.Itoa(int64(version))))
		build.SelectVersion(s, &state.Change{E: r.E, Run: r}, version)
		function.AttemptAgain(s, r, fn)
	} else {
		build.SelectVersion(s, &state.Change{E: r.E, Run: r}, version)
		dispatch.RerouteTasks(s, r.E)
	}
	flow.Leave(s, r)
}
