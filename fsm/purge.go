package fsm

import "github.com/pawlhq/pawl/fsm/store"

// DeleteExecution removes an execution with all its records.
type DeleteExecution struct {
	Exec ExecID
	// Force removes one that has not ended too: it is terminated first. Otherwise only
	// an execution that has ended may be removed.
	Force bool
}

func (c *DeleteExecution) fields(f *store.Codec) {
	execID(f, 1, &c.Exec)
	f.Flag(2, &c.Force)
}

func (c *DeleteExecution) validate() *Rejection { return checkExec("execution", c.Exec) }

// doDeleteExecution takes an execution away: from every reader now, from the tables in
// the sweep behind it. One that runs is terminated first, so that its parent hears and
// its children end.
func (s *State) doDeleteExecution(c *DeleteExecution) (Result, *Rejection) {
	return s.applyCommand(c)
}

// findOrDeleteArchived finds the execution in State. If it is archived or already being deleted, the change finishes here.
func findOrDeleteArchived(s *State, c *change) (rej *Rejection) {
	if e, ok := s.find(c.id); ok {
		c.e = s.changing(e)
		return nil
	}
	c.done = true
	x, hidden := s.executions.Get(c.id)
	switch left := s.scratch.outside.Left; {
	case hidden && x.faulted: // nobody can resume it
		s.redo(s.executions.Mut(x))
	case !hidden && left != 0 && s.since(historyManifest):
		c.result, rej = s.deleteArchived(c.id)
	case !hidden && left != 0 && s.since(Version3):
		c.result = s.forgetOutside(c.id, left)
	default:
		rej = noExecution(c.id)
	}
	return rej
}

func startPendingFailureWorkflow(s *State, c *change) { c.e = s.settleFailure(c.e) }

func terminateBeforeDelete(s *State, c *change) *Rejection {
	e := c.e
	if !e.status.Terminal() {
		if !c.body.(*DeleteExecution).Force {
			return reject(Conflict, "execution ", e.id.String(), " is ", e.status.String(), "; terminate it first, or force the deletion").
				inConductor("Cannot archive workflow: ", e.id.String(), " with status: ", e.status.String())
		}
		r := s.enter(e)
		s.end(r, Terminated, "", ending{asked: true, immediate: true})
		s.leave(r)
	}
	e, _ = s.executions.Get(c.id)
	c.e = s.executions.Mut(e)
	return nil
}

// deleteArchived deletes an execution that is only in the archive.
func (s *State) deleteArchived(id ExecID) (Result, *Rejection) {
	c, rej := s.provenCopy(id)
	if rej != nil {
		return Result{}, rej
	}
	s.removeCopy(c)
	s.freeKey(c.keyTerm)
	s.emit(Event{Kind: ExecutionDeleted, Exec: id})
	return Result{Exec: id}, nil
}

// forgetOutside is deleteArchived before historyManifest. Whoever brings it back after this has
// read it before, and comes too late.
func (s *State) forgetOutside(id ExecID, left uint64) Result {
	recall := &Command{RequestID: recallID(id, left, 1), Body: &RecallExecution{Exec: id}}
	s.remember(recall, Result{Exec: id})
	s.out.Back = append(s.out.Back, id)
	s.lastLeft = s.index
	s.emit(Event{Kind: ExecutionDeleted, Exec: id})
	return Result{Exec: id}
}

func noExecution(id ExecID) *Rejection {
	rej := notFound("execution ", id.String(), " not found").
		inConductor("No such workflow found by id: ", id.String())
	rej.Exec = id
	return rej
}

// forget hides an execution from every reader. Its purge begins when nothing else is
// sweeping it.
func (s *State) forget(e *execution) {
	s.conceal(e)
	s.freeKey(s.copyOf(e, 0).keyTerm)
	s.emit(Event{Kind: ExecutionDeleted, Exec: e.id, Status: e.status})
	s.redo(e)
	if e.sweep == sweepNone {
		s.beginPurge(e)
	}
}

// conceal takes all rows away by which an execution is found.
func (s *State) conceal(e *execution) {
	e.gone = true
	s.rests(e, 0)
	s.unindexExecution(e)
	s.unindexKey(e)
}

func (s *State) beginPurge(e *execution) {
	e.sweep = sweepPurging
	s.uncountChild(e)
	s.scratch.soon = append(s.scratch.soon, item{kind: itemPurge, exec: e.id})
}

// purge is one quantum of taking an execution's records away, newest first, since a
// record's fragment belongs to an older one.
func (s *State) purge(e *execution, i item) (again bool) {
	if e.sweep != sweepPurging {
		return false
	}
	if s.purgeTables(e, inBatches) {
		s.push(i)
		return true
	}
	if s.tellParent(e, i) {
		return true
	}
	e = s.executions.Mut(e)
	s.purgeTables(e, withExecution)
	s.disarmExecution(e)
	s.release(e.plan)
	e, _ = s.executions.Get(i.exec)
	s.executions.Remove(e)
	return false
}

// purgeTables deletes the execution's rows from the tables of one phase. It stops at the first table that has rows left.
func (s *State) purgeTables(e *execution, phase purgePhase) (more bool) {
	for _, table := range &ownedTables {
		if table.purge.phase == phase && table.purge.delete(s, e) {
			return true
		}
	}
	return false
}

// purgeTasks deletes a batch of tasks, and a batch of the held rows that refer to tasks.
func (s *State) purgeTasks(e *execution) (more bool) {
	s.dropHeld(e)
	return s.removeLast(e, 0) || s.heldAny(e)
}

// lastRecords lists up to a quantum of the records from one serial on and below another,
// newest first, as far as there are steps for them, and reports whether there are more.
func (s *State) lastRecords(e *execution, from, to uint32) (list []*task, more bool) {
	cost := 0
	for id, t := range s.tasks.Before(TaskID{Exec: e.id, Serial: to}) {
		if id.Exec != e.id || id.Serial < from {
			break
		}
		if len(list) > 0 && cost >= min(quantum, s.scratch.steps) {
			return list, true
		}
		list = append(list, t)
		cost += 1 + s.logLines(id) + s.loadCost(t)
	}
	return list, false
}

// loadCost returns the additional work of removing a task. A spilled task is loaded with its smaller payloads, and
// stays in memory until the entry ends.
func (s *State) loadCost(t *task) int {
	if !s.since(archivesInChunks) {
		return 0
	}
	return (min(t.input.size(), largePayload) + min(t.output.size(), largePayload)) / leavingUnit
}

// removeLast takes away up to a quantum of the records from a serial on, newest first,
// since a record's fragment belongs to an older one. It reports whether more are left.
func (s *State) removeLast(e *execution, from uint32) (more bool) {
	gone, more := s.lastRecords(e, from, 1<<32-1)
	for _, t := range gone {
		s.spend(s.loadCost(t))
		s.removeTask(e, t)
	}
	return more
}

// tellParent does an item that tells the parent how an execution ended, or puts it off
// until the parent's counters stand. A parent at fault asks itself when it is resumed.
func (s *State) tellParent(e *execution, i item) (wait bool) {
	p, ok := s.executions.Get(e.parent.Exec)
	if !ok || !p.uncounted() {
		s.reportParent(e)
		return false
	}
	if !p.faulted {
		s.push(i)
	}
	return true
}
