package fsm

import "slices"

// No operation continues work that a compensation has undone, or erases the record of a compensation.

// undoneWorkIsGuarded is the State version from which that also holds for functions and for whole trees.
const undoneWorkIsGuarded = Version13

// maxTracedCompensations limits the compensations that one operation lists in the interventions. It counts the others.
const maxTracedCompensations = 10

// refusedByCompensation rejects an operation that would continue the flow of an execution whose steps are undone.
func (s *State) refusedByCompensation(e *execution, operation string) *Rejection {
	switch {
	case e.compensating():
		return reject(Conflict, "cannot ", operation, ": execution ", e.id.String(), " is compensating; wait until it ends, or terminate it")
	case e.compensated():
		return s.undoneRejection(e, operation)
	}
	return nil
}

func (s *State) undoneRejection(e *execution, operation string) *Rejection {
	if s.holdsOnlyEarlierRounds(e) {
		advice := restartLastRoundAdvice(e)
		if s.refusedByAncestor(e) != nil {
			advice = join("only its parent can run it again, which repeats those rounds; to undo them first, run `pawl execution compensate ", e.id.String(), "`")
		}
		return reject(Conflict, "cannot ", operation, ": the compensations of execution ", e.id.String(),
			" have undone its last round, and its earlier rounds are still in effect; ", advice)
	}
	if e.linked().undidEarlier {
		return s.refuseLastRound(e)
	}
	if e.saga != nil && e.saga.unresolved > 0 {
		return reject(Conflict, "cannot ", operation, ": execution ", e.id.String(), " has started to undo its steps, and ",
			plural(int(e.saga.unresolved), "compensation", "compensations"),
			" failed or did not run; finish that with `pawl execution compensate` before you rerun or restart it", s.earlierRoundsAdvice(e))
	}
	round := ""
	if e.function != nil && e.lineage().round > 0 && s.since(earlierRoundsNeedAChoice) {
		if rej := s.refuseLastRound(e); rej != nil {
			return rej
		}
		round = " of its last round"
	}
	return reject(Conflict, "cannot ", operation, ": the compensations of execution ", e.id.String(),
		" have undone its steps; restart it to run it again from the beginning", round)
}

// undoTasks returns the last attempts of the compensations among the newest tasks of an execution, newest first.
func (s *State) undoTasks(e *execution) (list []*task) {
	if !e.compensated() && e.function == nil {
		return nil
	}
	scanned := 0
	for id, t := range s.tasks.Before(TaskID{Exec: e.id, Serial: e.nextSerial}) {
		if scanned++; id.Exec != e.id || scanned > maxRetryScan || e.function == nil && !e.isCompensation(t) {
			break
		}
		if !t.retried && s.isUndoTask(e, t) {
			list = append(list, t)
		}
	}
	s.spend(scanned / tasksReadPerUnit)
	return list
}

// refusedByAncestor rejects running an execution again if an ancestor has started to compensate. That compensation
// may have undone the execution's work, or the work that it depends on.
func (s *State) refusedByAncestor(e *execution) *Rejection {
	const operation = "continue a child"
	function := e.function != nil // Conductor lets the replaced children of JSON workflows run
	for p := s.parentOf(e); p != nil && s.since(undoneWorkIsGuarded); e, p = p, s.parentOf(p) {
		if function = function || p.function != nil; function {
			if rej := s.refuseReplacedChild(e, p); rej != nil {
				return rej
			}
		}
		t, ok := s.findTask(e.parent)
		switch {
		case !ok:
			return nil
		case s.isUndoTask(p, t):
			if number, failed := s.failedRowOf(p, t); t.retried || number > runningRow && !failed {
				return reject(Conflict, "cannot ", operation, ": execution ", e.id.String(), " is a compensation that has already run again")
			}
			return nil
		case p.compensating() || p.compensated():
			return s.refusedByCompensation(p, operation)
		}
		switch undone, rej := s.findUndoTasks(p); {
		case rej != nil:
			return rej
		case len(undone) > 0:
			return s.undoneRejection(p, operation)
		}
	}
	return nil
}

// prepareRestart keeps the compensations that a finished execution has not run successfully, and the record of the
// others. The caller must be allowed to change e.
func (s *State) prepareRestart(e *execution, newInput []byte) *Rejection {
	if !s.since(undoneWorkIsGuarded) {
		return nil
	}
	if rej := s.refuseLastRound(e); rej != nil && len(newInput) == 0 {
		return rej
	}
	s.markRounds(e, len(newInput) > 0)
	s.link(e, func(l *links) { l.keptEarlier, l.heldEarlier, l.undidEarlier = false, false, false })
	if s.traceCompensations(e); e.saga == nil {
		return nil
	}
	if n := e.failedCompensations(); n > MaxCompensations {
		return reject(Conflict, "cannot run execution ", e.id.String(), " again: it has ", itoa(int64(n)), " failed or remaining compensations, and at most ",
			itoa(MaxCompensations), " are kept; run `pawl execution compensate` first", s.earlierRoundsAdvice(e))
	}
	e.saga.skipped = e.saga.unstartedRange(e.status).upTo
	return nil
}

// traceCompensations copies the results of the compensations to the interventions before their tasks are deleted.
func (s *State) traceCompensations(e *execution) {
	s.adoptFailures(e)
	record := func(ref string, reason ...string) {
		s.intervened(e.id, Intervention{Verb: "compensation", At: s.now, Ref: cut(ref), Reason: cutAt(join(reason...), MaxInterventionReason)})
	}
	tasks := s.undoTasks(e)
	slices.Reverse(tasks)
	listed := min(len(tasks), maxTracedCompensations)
	for _, t := range tasks[:listed] {
		record(t.ref, s.nodeOf(e, t.node).Name, " ended as ", t.status.String(), " with the idempotency key ", s.idempotencyKey(t).String())
	}
	if others := tasks[listed:]; len(others) > 0 {
		failed := slices.DeleteFunc(others, func(t *task) bool { return t.status.Successful() })
		record("", plural(len(others), "more compensation", "more compensations"), " ran, of which ", itoa(int64(len(failed))), " failed")
	}
}
