package fsm

import "slices"

// A call keeps its lock while it waits for a child, so locks can form a cycle. A new cycle passes through the execution
// that has just started to wait, so the search starts there. start_deadlock.go finds cycles that include a policy.

// itemEntityDeadlock searches for a cycle of locks through the item's execution.
const itemEntityDeadlock itemKind = 160

// suspectEntityDeadlock schedules a search after e has started to wait for a lock or for an existing execution.
func (s *State) suspectEntityDeadlock(e *execution) {
	if s.entityQueues.Len() > 1 && (e.holdsEntity() || !e.parent.IsZero() || len(e.joiners) > 0) {
		s.scratch.soon = append(s.scratch.soon, item{kind: itemEntityDeadlock, exec: e.id})
	}
}

// breakEntityDeadlock fails one waiting call of a cycle through e.
func (s *State) breakEntityDeadlock(e *execution) {
	holder, ok := s.holderAbove(e)
	if !ok {
		return
	}
	search := lockSearch{s: s, left: MaxDeadlockSearch}
	cycle := search.cycleThrough(e)
	s.spend(1 + (MaxDeadlockSearch-search.left)/16)
	switch victim := deadlockVictim(cycle); {
	case victim != nil:
		blocker, _ := s.lockHolder(victim.method.entity)
		r := s.enter(victim)
		s.failMethod(r, callDeadlock, join("execution ", blocker.id.String(), " holds the lock of ", s.entityLabel(victim.method.entity),
			" and waits for this call, directly or through other calls; detach the call, or call the entities from a function"))
		s.leave(r)
		s.suspectEntityDeadlock(e) // it may be part of further cycles
	case search.left > 0:
	case e.inEntityQueue():
		s.repeatEntitySearch(e)
	case holder != nil:
		s.repeatEntitySearch(holder)
	}
}

// holderAbove reports whether a holder of any lock may be waiting for e, and returns that holder if it finds one.
func (s *State) holderAbove(e *execution) (holder *execution, possible bool) {
	above := []ExecID{e.id}
	for i := 0; i < len(above) && len(above) <= maxWaitWalk; i++ {
		x, ok := s.find(above[i])
		if !ok || x.status.Terminal() && x.liveChildren == 0 {
			continue
		}
		if x.holdsEntity() {
			return x, true
		}
		above = append(above, x.parent.Exec)
		for _, j := range x.joiners {
			above = append(above, j.Exec)
		}
	}
	return nil, len(above) > maxWaitWalk
}

// repeatEntitySearch sets a timer for another search. By then, the children outside the cycle may have finished.
func (s *State) repeatEntitySearch(e *execution) { s.armCallTimer(e, deadlockRetry) }

// armCallTimer sets the timer of a queued call, unless it is set.
func (s *State) armCallTimer(e *execution, delay Millis) {
	if c, _ := s.entityQueues.Get(e.method.queueKey()); c.search.at == 0 {
		c.search = s.nextDue(s.now + delay)
		s.due.Put(c.search, owner{kind: ownerEntity, task: TaskID{Exec: e.id}})
		s.entityQueues.Put(e.method.queueKey(), c)
	}
}

// deadlockVictim returns the newest waiting call of a cycle. It prefers a call that is not part of a compensation.
func deadlockVictim(cycle []*execution) (victim *execution) {
	for _, e := range cycle {
		if !e.waitsForEntity() || e.canceling() {
			continue
		}
		if victim == nil || victim.undoes && !e.undoes || victim.undoes == e.undoes && e.method.turn > victim.method.turn {
			victim = e
		}
	}
	return victim
}

// lockSearch is a breadth-first search of the wait-for graph. left is the number of rows that it may still read.
type lockSearch struct {
	s    *State
	left int
}

// cycleThrough returns the executions of a cycle that contains start, or nil.
func (g *lockSearch) cycleThrough(start *execution) (cycle []*execution) {
	reachedFrom := map[ExecID]*execution{}
	for queue := []*execution{start}; len(queue) > 0 && g.left > 0; queue = queue[1:] {
		awaited := g.awaitedBy(queue[0])
		if slices.Contains(awaited, start.id) {
			for e := queue[0]; e != nil; e = reachedFrom[e.id] {
				cycle = append(cycle, e)
			}
			return cycle
		}
		for _, id := range awaited {
			if e, ok := g.s.find(id); ok && reachedFrom[id] == nil {
				reachedFrom[id], queue = queue[0], append(queue, e)
			}
		}
	}
	return nil
}

// awaitedBy returns the executions that e may have to wait for.
func (g *lockSearch) awaitedBy(e *execution) (ids []ExecID) {
	if g.left--; e.waitsForEntity() {
		if holder, ok := g.s.lockHolder(e.method.entity); ok && !holder.status.Terminal() {
			ids = append(ids, holder.id)
		}
		return ids
	}
	for id := range g.s.waits.From(TaskID{Exec: e.id}) {
		if g.left--; id.Exec != e.id || g.left <= 0 || e.status.Terminal() {
			break
		}
		if t, _ := g.s.tasks.Get(id); !t.child.IsZero() {
			ids = append(ids, t.child)
		}
	}
	if int(e.liveChildren) <= len(ids) {
		return ids
	}
	return g.s.appendLiveChildren(ids, e, &g.left) // compensations also wait for children without an open task
}

// appendLiveChildren appends the live children of e. It counts the rows that it reads against left, and stops at 0.
func (s *State) appendLiveChildren(ids []ExecID, e *execution, left *int) []ExecID {
	for k := range s.byParent.From(parentKey{parent: e.id}) {
		if *left--; k.parent != e.id || *left <= 0 {
			break
		}
		if c, ok := s.find(k.exec); ok && c.live {
			ids = append(ids, c.id)
		}
	}
	return ids
}
