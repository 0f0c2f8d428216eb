package fsm

import (
	"fmt"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// TestPlansPredictRandomRepairs applies confirmed repairs to copies of random histories. Each plan must name every
// dispatched step that the revivals then delete or run again.
func TestPlansPredictRandomRepairs(t *testing.T) {
	first, runs, seen := seed.Of(t), seed.Runs(t, 10), map[types.RepairAction]int{}
	for i := range runs {
		t.Run(fmt.Sprint("seed ", first+i), func(t *testing.T) {
			c := newChaos(t, first+i, &coverage{done: map[string]int{}, refused: map[Code]int{}})
			if c.a.version < Newest {
				c.must(&RaiseVersion{To: Newest})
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
func drained(x *Shelf) *State {
	s := stateOf(x.View())
	for range 8 {
		s.begin(s.index+1, &Entry{Work: MaxWork})
		s.scratch.steps = MaxSteps
		s.runSoon()
		s.runAgenda()
	}
	return s
}

func (c *chaos) checkPlans(seen map[types.RepairAction]int) {
	for range 8 {
		e := &Entry{Work: MaxWork}
		c.note(e, c.apply(e))
	}
	v := c.a.View()
	before := drained(v.Shelf())
	for id, e := range stateOf(v).executions.All() {
		from := TaskID{Exec: id, Serial: 1 + c.r.Uint32N(e.nextSerial)}
		repairs := []Body{
			&RetryExecution{Exec: id}, &RetryExecution{Exec: id, ResumeSubworkflows: true}, &RestartExecution{Exec: id}, &RerunExecution{Exec: id, Task: from},
		}
		if t, ok := before.findTask(from); ok {
			repairs = append(repairs, &RetryExecution{Exec: id, Calls: []string{t.ref}})
		}
		for _, b := range repairs {
			x := v.Shelf()
			c.watch(stateOf(x.View()))
			if plan := x.try(b).Plan; plan != nil && !plan.Incomplete {
				c.comparePlan(b, plan, before, drained(x), seen)
			}
		}
	}
}

func (c *chaos) comparePlan(b Body, plan *RepairPlan, before, after *State, seen map[types.RepairAction]int) {
	for _, t := range before.tasks.All() {
		e := before.execOf(t)
		if before.hidden(e) || !e.status.Terminal() || e.sweep != sweepNone || t.retried || e.isFunctionTask(t) || before.isUndoTask(e, t) ||
			!before.isEffect(e, t) || !before.mayHaveEffect(e, t) {
			continue
		}
		action := observedAction(t, before, after)
		if action == types.RepairKeep {
			continue
		}
		seen[action]++
		if !slices.ContainsFunc(plan.Groups, func(g types.RepairGroup) bool {
			listed := slices.ContainsFunc(g.Calls, func(x types.PlannedCall) bool { return x.Task == t.id }) || len(g.Calls) < int(g.Count)
			return listed && (g.Action == action || g.Action == types.RepairNewKey)
		}) {
			c.t.Fatalf("%T %+v: got the plan %+v, want the action %d for %s (%s)\n%q", b, b, plan.Groups, action, t.ref, t.id, c.table(e.id))
		}
	}
}

// observedAction returns the effect that a repair has had on a task.
func observedAction(old *task, before, after *State) types.RepairAction {
	e := after.execOf(old)
	t, ok := after.findTask(old.id)
	if !ok {
		return types.RepairNewKey
	}
	if t.retried {
		t, _ = after.recordOf(e, t.ref, t.loop, t.iteration)
	}
	replaced := !old.child.IsZero() && !t.child.IsZero() && t.child != old.child && t.retry <= old.retry+1
	switch {
	case replaced, after.idempotencyKey(t).String() != before.idempotencyKey(old).String():
		return types.RepairNewKey
	case t.id == old.id && !t.open():
		return types.RepairKeep
	}
	if child, ok := before.find(old.child); ok && (child.status == Completed || !child.status.Terminal() || t.id == old.id) {
		return types.RepairKeep // The task only waits for its child, whose steps are compared separately.
	}
	return types.RepairSameKey
}
