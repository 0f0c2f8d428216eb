package function

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A call keeps its lock while it waits for a child, so locks can form a cycle. A new cycle passes through the execution
// that has just started to wait, so the search starts there. The package dispatch finds cycles that include a policy.

// BreakEntityDeadlock fails one waiting call of a cycle through e.
func BreakEntityDeadlock(s *state.State, e *state.Execution) {
	holder, ok := holderAbove(s, e)
	if !ok {
		return
	}
	search := lockSearch{s: s, left: dispatch.MaxDeadlockSearch}
	cycle := search.cycleThrough(e)
	s.Spend(1 + (dispatch.MaxDeadlockSearch-search.left)/16)
	switch victim := deadlockVictim(cycle); {
	case victim != nil:
		blocker, _ := s.LockHolder(victim.Method.Entity)
		r := flow.Enter(s, victim)
		failMethod(s, r, state.CallDeadlock, command.Join("execution ", blocker.ID.String(), " holds the lock of ", EntityLabel(s, victim.Method.Entity),
			" and waits for this call, directly or through other calls; detach the call, or call the entities from a function"))
		flow.Leave(s, r)
		flow.SuspectEntityDeadlock(s, e) // it may be part of further cycles
	case search.left > 0:
	case e.InEntityQueue():
		repeatEntitySearch(s, e)
	case holder != nil:
		repeatEntitySearch(s, holder)
	}
}

// holderAbove reports whether a holder of any lock may be waiting for e, and returns that holder if it finds one.
func holderAbove(s *state.State, e *state.Execution) (holder *state.Execution, possible bool) {
	above := []types.ExecID{e.ID}
	for i := 0; i < len(above) && len(above) <= state.MaxWaitWalk; i++ {
		x, ok := s.Find(above[i])
		if !ok || x.Status.Terminal() && x.LiveChildren == 0 {
			continue
		}
		if x.HoldsEntity() {
			return x, true
		}
		above = append(above, x.Parent.Exec)
		for _, j := range x.Joiners {
			above = append(above, j.Exec)
		}
	}
	return nil, len(above) > state.MaxWaitWalk
}

// repeatEntitySearch sets a timer for another search. By then, the children outside the cycle may have finished.
func repeatEntitySearch(s *state.State, e *state.Execution) {
	armCallTimer(s, e, dispatch.DeadlockRetry)
}

// armCallTimer sets the timer of a queued call, unless it is set.
func armCallTimer(s *state.State, e *state.Execution, delay types.Millis) {
	if c, _ := s.EntityQueues.Get(e.Method.QueueKey()); c.Search.At == 0 {
		c.Search = dispatch.NextDue(s, s.Now+delay)
		s.Due.Put(c.Search, state.Owner{Kind: state.OwnerEntity, Task: types.TaskID{Exec: e.ID}})
		s.EntityQueues.Put(e.Method.QueueKey(), c)
	}
}

// deadlockVictim returns the newest waiting call of a cycle. It prefers a call that is not part of a compensation.
func deadlockVictim(cycle []*state.Execution) (victim *state.Execution) {
	for _, e := range cycle {
		if !e.WaitsForEntity() || e.Canceling() {
			continue
		}
		if victim == nil || victim.Undoes && !e.Undoes || victim.Undoes == e.Undoes && e.Method.Turn > victim.Method.Turn {
			victim = e
		}
	}
	return victim
}

// lockSearch is a breadth-first search of the wait-for graph. left is the number of rows that it may still read.
type lockSearch struct {
	s    *state.State
	left int
}

// cycleThrough returns the executions of a cycle that contains start, or nil.
func (g *lockSearch) cycleThrough(start *state.Execution) (cycle []*state.Execution) {
	reachedFrom := map[types.ExecID]*state.Execution{}
	for queue := []*state.Execution{start}; len(queue) > 0 && g.left > 0; queue = queue[1:] {
		awaited := g.awaitedBy(queue[0])
		if slices.Contains(awaited, start.ID) {
			for e := queue[0]; e != nil; e = reachedFrom[e.ID] {
				cycle = append(cycle, e)
			}
			return cycle
		}
		for _, id := range awaited {
			if e, ok := g.s.Find(id); ok && reachedFrom[id] == nil {
				reachedFrom[id], queue = queue[0], append(queue, e)
			}
		}
	}
	return nil
}

// awaitedBy returns the executions that e may have to wait for.
func (g *lockSearch) awaitedBy(e *state.Execution) (ids []types.ExecID) {
	if g.left--; e.WaitsForEntity() {
		if holder, ok := g.s.LockHolder(e.Method.Entity); ok && !holder.Status.Terminal() {
			ids = append(ids, holder.ID)
		}
		return ids
	}
	for id := range g.s.Waits.From(types.TaskID{Exec: e.ID}) {
		if g.left--; id.Exec != e.ID || g.left <= 0 || e.Status.Terminal() {
			break
		}
		if t, _ := g.s.Tasks.Get(id); !t.Child.IsZero() {
			ids = append(ids, t.Child)
		}
	}
	if int(e.LiveChildren) <= len(ids) {
		return ids
	}
	return dispatch.AppendLiveChildren(g.s, ids, e, &g.left) // compensations also wait for children without an open task
}
