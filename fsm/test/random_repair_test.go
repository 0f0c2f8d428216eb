package fsm_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/repair"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// TestPlansPredictRandomRepairs applies confirmed repairs to copies of random histories. Each plan must name every
// dispatched step that the revivals then delete or run again.
func TestPlansPredictRandomRepairs(t *testing.T) {
	first, runs, seen := seed.Of(t), seed.Runs(t, 10), map[types.RepairAction]int{}
	for i := range runs {
		t.Run(fmt.Sprint("seed ", first+i), func(t *testing.T) {
			c := newChaos(t, first+i, &coverage{done: map[string]int{}, refused: map[command.Code]int{}})
			if c.a.Version < command.Newest {
				c.must(&command.RaiseVersion{To: command.Newest})
			}
			c.optionShare, c.acyclic = 20, true
			c.setUp()
			c.functionShare = 40
			for n := range 120 {
				c.step()
				if c.leaseFunctions(); n%4 == 0 {
					c.workOnSagas()
				}
				if n%40 == 39 {
					c.checkPlans(seen)
				}
			}
		})
	}
	if t.Log(seen); len(seen) == 0 && runs >= 10 {
		t.Error("no repair repeated a step")
	}
}

// drained runs the background work of an overlay, and returns its State.
func drained(x *view.Shelf) *state.State {
	s := view.StateOf(x.View())
	for range 8 {
		apply.Begin(s, s.Index+1, &command.Entry{Work: command.MaxWork})
		s.Scratch.Steps = state.MaxSteps
		flow.RunSoon(s)
		apply.RunAgenda(s)
	}
	return s
}

func (c *chaos) checkPlans(seen map[types.RepairAction]int) {
	for range 8 {
		e := &command.Entry{Work: command.MaxWork}
		c.note(e, c.apply(e))
	}
	v := view.Snapshot(c.a)
	before := drained(v.Shelf())
	for id, e := range view.StateOf(v).Executions.All() {
		from := types.TaskID{Exec: id, Serial: 1 + c.r.Uint32N(e.NextSerial)}
		repairs := []command.Body{
			&command.RetryExecution{Exec: id}, &command.RetryExecution{Exec: id, ResumeSubworkflows: true}, &command.RestartExecution{Exec: id}, &command.RerunExecution{Exec: id, Task: from},
		}
		if t, ok := before.FindTask(from); ok {
			repairs = append(repairs, &command.RetryExecution{Exec: id, Calls: []string{t.Ref}})
		}
		for _, b := range repairs {
			x := v.Shelf()
			c.watch(view.StateOf(x.View()))
			if plan := view.TryCommand(x, b).Plan; plan != nil && !plan.Incomplete {
				c.comparePlan(b, plan, before, drained(x), seen)
			}
		}
	}
}

func (c *chaos) comparePlan(b command.Body, plan *types.RepairPlan, before, after *state.State, seen map[types.RepairAction]int) {
	for _, t := range before.Tasks.All() {
		e := before.ExecOf(t)
		if before.Hidden(e) || !e.Status.Terminal() || e.Sweep != state.SweepNone || t.Retried || e.IsFunctionTask(t) || before.IsUndoTask(e, t) ||
			!repair.IsEffect(before, e, t) || !flow.MayHaveEffect(before, e, t) {
			continue
		}
		action := observedAction(t, before, after)
		if action == types.RepairKeep {
			continue
		}
		seen[action]++
		if !slices.ContainsFunc(plan.Groups, func(g types.RepairGroup) bool {
			listed := slices.ContainsFunc(g.Calls, func(x types.PlannedCall) bool { return x.Task == t.ID }) || len(g.Calls) < int(g.Count)
			return listed && (g.Action == action || g.Action == types.RepairNewKey)
		}) {
			c.t.Fatalf("%T %+v: got the plan %+v, want the action %d for %s (%s)\n%q", b, b, plan.Groups, action, t.Ref, t.ID, c.table(e.ID))
		}
	}
}

// observedAction returns the effect that a repair has had on a task.
func observedAction(old *state.Task, before, after *state.State) types.RepairAction {
	e := after.ExecOf(old)
	t, ok := after.FindTask(old.ID)
	if !ok {
		return types.RepairNewKey
	}
	if t.Retried {
		t, _ = after.RecordOf(e, t.Ref, t.Loop, t.Iteration)
	}
	replaced := !old.Child.IsZero() && !t.Child.IsZero() && t.Child != old.Child && t.Retry <= old.Retry+1
	switch {
	case replaced, dispatch.IdempotencyKey(after, t).String() != dispatch.IdempotencyKey(before, old).String():
		return types.RepairNewKey
	case t.ID == old.ID && !t.Open():
		return types.RepairKeep
	}
	if child, ok := before.Find(old.Child); ok && (child.Status == types.Completed || !child.Status.Terminal() || t.ID == old.ID) {
		return types.RepairKeep // The task only waits for its child, whose steps are compared separately.
	}
	return types.RepairSameKey
}
