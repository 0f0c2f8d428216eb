package fsm

import "github.com/pawlhq/pawl/fsm/def"

// A SUB_WORKFLOW step whose idempotency key names an execution that there is already may go
// on with that one. It is no child: it runs on when the step is over, and others may wait
// for it too.

// maxJoiners bounds the records that wait for one execution which is not theirs.
const maxJoiners = 1024

// keyHolder says what becomes of a step whose key an execution has: it joins that one,
// starts another, or fails. What an attempt at the same step has started stands in nobody's
// way, unless it is what the step asks for.
func (s *State) keyHolder(t *task, x *execution, strategy Strategy) (joined ExecID, failure string) {
	own := x.parent.Exec == t.id.Exec
	if p, ok := s.findTask(x.parent); own && ok {
		own = p.id == t.id || p.ref == t.ref && p.loop == t.loop && p.iteration == t.iteration
	}
	switch {
	case own && (strategy != ReturnExisting || x.status != Completed):
		return ExecID{}, ""
	case strategy == ReturnExisting && s.waitsFor(x.id, t.id.Exec):
		return ExecID{}, join("sub-workflow: the execution with this idempotency key waits for this one: ", x.id.String())
	case strategy == ReturnExisting:
		return x.id, ""
	case strategy == FailOnRunning && x.status.Terminal():
		return ExecID{}, ""
	}
	return ExecID{}, join("sub-workflow: an execution with this idempotency key exists: ", x.id.String())
}

// maxWaitWalk bounds the executions that are looked at for one that waits for itself.
const maxWaitWalk = 1024

// waitsFor says whether an execution waits for the end of another, through whatever is
// between them. It says so too when that takes too long to tell.
func (s *State) waitsFor(x, id ExecID) bool {
	above := []ExecID{id}
	for i := 0; i < len(above); i++ {
		e, ok := s.find(above[i])
		switch {
		case i == maxWaitWalk || above[i] == x:
			return true
		case !ok || e.status.Terminal():
			continue
		}
		if s.spend(1); !e.parent.IsZero() {
			above = append(above, e.parent.Exec)
		}
		for _, j := range e.joiners {
			above = append(above, j.Exec)
		}
	}
	return false
}

// joinExecution lets a SUB_WORKFLOW record wait for an execution that it has not started.
func (s *State) joinExecution(r *run, t *task, args *childArgs) {
	x, _ := s.executions.Get(args.join)
	waiting := make([]TaskID, 0, len(x.joiners)+1)
	for _, id := range x.joiners {
		if o, ok := s.findTask(id); ok && o.open() && o.child == x.id {
			waiting = append(waiting, id)
		}
	}
	if len(waiting) >= maxJoiners {
		s.failInline(r, t, TaskStatusFailed, join("sub-workflow: ", itoa(maxJoiners), " tasks wait for execution ", x.id.String(), " already"))
		return
	}
	t = s.tasks.Mut(t)
	if !r.e.isCall(t) { // a function gets exactly the execution's output
		t.input, t.output = raw(args.shown), raw(childOutput(x.id))
	}
	t.child, t.status, t.start = x.id, TaskStatusInProgress, s.now
	s.inheritStrictCalls(r.e, t, x)
	s.waits.Put(t.id, none{})
	s.arm(t) // its time begins now
	s.tell(def.OnStart, t)
	if x.status.Terminal() {
		s.scratch.soon = append(s.scratch.soon, item{kind: itemJoined, exec: t.id.Exec, serial: t.id.Serial})
		return
	}
	x = s.executions.Mut(x)
	x.joiners = append(waiting, t.id)
	s.claimStaged(x)
	s.suspectDeadlockAbove(r.e.id)
	s.suspectEntityDeadlock(r.e)
}

// tellJoiners lets those hear of the end of an execution that wait for it and are no parent.
func (s *State) tellJoiners(e *execution) {
	for _, id := range e.joiners {
		s.scratch.soon = append(s.scratch.soon, item{kind: itemJoined, exec: id.Exec, serial: id.Serial})
	}
	e.joiners = nil
}

// hearJoined ends a record whose execution has ended, once the counters of its own stand.
func (s *State) hearJoined(e *execution, i item) (again bool) {
	if e.uncounted() {
		if !e.faulted {
			s.push(i)
		}
		return !e.faulted
	}
	t, ok := s.findTask(TaskID{Exec: e.id, Serial: i.serial})
	if !ok || e.over(t) || t.child.IsZero() {
		return false
	}
	switch x, found := s.executions.Get(t.child); {
	case !found:
		r := s.enter(e)
		t = s.endTask(r, t, TaskStatusCanceled, join("execution ", t.child.String(), " was deleted"))
		s.emitTask(TaskCanceled, t)
		s.leave(r)
	case x.parent != t.id && x.status.Terminal(): // else it goes on, and will end again
		s.hear(t, x)
	}
	return false
}

// runsBelow gives the child of a record if it runs: one that the record has joined is none.
func (s *State) runsBelow(t *task) (*execution, bool) {
	c, ok := s.find(t.child)
	return c, ok && c.parent == t.id && !c.status.Terminal()
}
