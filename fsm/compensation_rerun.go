package fsm

import "github.com/pawlhq/pawl/fsm/def"

// A rerun of a function deletes some calls and keeps others. A step that declares its compensation says which effect
// that compensation undoes. A registration does not, so the rules in this file assume that it may undo any effect.

// maxOrphanScan limits the rows that are compared with a new registration.
const maxOrphanScan = 256

// orphanState describes a row whose registration a rerun has deleted, although its effect may have been kept. It
// decides what happens if the replay makes an equal registration. The numbers are stored.
type orphanState uint8

const (
	notOrphaned orphanState = iota
	// orphanOfKeptEffect follows no effect that the rerun repeats, so the new registration replaces it.
	orphanOfKeptEffect
	// orphanOfUnknownEffect follows both kept and repeated effects.
	orphanOfUnknownEffect
	// possibleDuplicate may undo the same effect as a newer registration. Only an operator runs it.
	possibleDuplicate
)

// deletes reports whether the rerun deletes a call because it may depend on the call that runs again.
func (x *callRerun) deletes(f *fragment) bool {
	return f.id.Serial == x.id && !x.completes || f.id.Serial > x.id && f.call.after >= x.entry
}

// rerunEffects summarizes the dispatched effects of a function for a rerun.
type rerunEffects struct {
	firstKept    *task
	firstDeleted uint32 // the id of a call, or 0
	// keepsUnregistered means that a kept effect has ended after the last registration that is kept.
	keepsUnregistered bool
	incomplete        bool // the function has too many calls to read them all
}

func (s *State) effectsOfRerun(e *execution, x *callRerun) (found rerunEffects) {
	scanned, lastEntry, lastRegistered := 0, uint32(0), uint32(0)
	for id, f := range s.fragments.Before(TaskID{Exec: e.id, Serial: e.nextSerial}) {
		if id.Exec != e.id {
			break
		}
		if scanned++; scanned > maxRetryScan {
			found.incomplete = true
			break
		}
		switch c := &f.call; {
		case c.kind == def.CallCompensation && !x.deletes(f):
			lastRegistered = max(lastRegistered, c.after)
		case !c.kind.HasEffect() || c.compensation:
		case !s.taskAt(e, id.Serial).retried && !s.mayHaveEffect(e, s.taskAt(e, id.Serial)):
		case x.deletes(f):
			found.firstDeleted = id.Serial
		default:
			if found.firstKept = s.newestAttempt(e, f); c.compensatedBy == "" || c.replaced {
				lastEntry = max(lastEntry, found.firstKept.entry)
			}
		}
	}
	s.spend(scanned / tasksReadPerUnit)
	found.keepsUnregistered = lastEntry > lastRegistered || found.incomplete
	return found
}

// prepareFunctionRerun rejects a rerun from t that would keep undone work, and records the compensations that an
// allowed rerun deletes.
func (s *State) prepareFunctionRerun(e *execution, t *task, withResult bool) *Rejection {
	if !s.since(undoneWorkIsGuarded) {
		return nil
	}
	if e = s.executions.Mut(e); e.isFunctionTask(t) {
		return s.prepareRestart(e, nil)
	}
	if undone := s.undoTasks(e); len(undone) > 0 {
		if why := s.undoneWorkKept(e, s.newCallRerun(e, t, withResult), undone); why != "" {
			return reject(Conflict, "cannot rerun from task ", t.id.String(), ": ", why)
		}
	}
	if s.traceCompensations(e); e.saga != nil {
		e.saga.first, e.saga.failed = 0, 0
	}
	return nil
}

// undoneWorkKept names a call that the rerun would keep although a compensation may have undone it, or returns "".
func (s *State) undoneWorkKept(e *execution, x *callRerun, compensations []*task) string {
	const advice = "restart it to run it again from the beginning"
	effects := s.effectsOfRerun(e, x)
	if effects.incomplete {
		return join("the compensations of the execution have undone its steps; ", advice)
	}
	for _, t := range compensations {
		if t.node.fragment < x.id {
			return join("it follows the compensation ", quote(t.ref), "; rerun the execution from an earlier call, or ", advice)
		}
		c, kept := s.callOf(t).call, effects.firstKept
		source, exists := s.fragments.Get(TaskID{Exec: e.id, Serial: c.undoes})
		if exists && source.call.kind.HasEffect() {
			if source = s.callsSharingKey(source)[0]; x.deletes(source) {
				continue
			}
			kept = s.newestAttempt(e, source)
		}
		switch {
		case kept != nil:
			return join("the compensation ", quote(t.ref), " may have undone ", quote(kept.ref), ", which the rerun would not repeat; ",
				"rerun the execution from a call that precedes all undone work, or ", advice)
		case exists && !x.deletes(source), !exists && c.undoes != 0 && s.inEarlierRound(e, c.undoes):
			return join("the compensation ", quote(t.ref), " has run, and the rerun would not register it again; ", advice)
		}
	}
	return ""
}

// inEarlierRound reports whether a call was made before the last continue or restart.
func (s *State) inEarlierRound(e *execution, call uint32) bool {
	for id := range s.tasks.Before(TaskID{Exec: e.id, Serial: call}) {
		return id.Exec != e.id
	}
	return true
}

// orphanRegistration marks the row of a registration that a rerun deletes. The row stays pending.
func (s *State) orphanRegistration(e *execution, t *task) {
	x, c := e.revival.call, s.callOf(t).call
	row, ok := s.compensations.Get(e.rowKey(c.row))
	if !ok || c.kind != def.CallCompensation || !x.keepsUnregistered {
		return
	}
	if row.orphan = orphanOfKeptEffect; x.firstEffect != 0 && x.firstEffect < t.id.Serial {
		row.orphan = orphanOfUnknownEffect
	}
	s.compensations.Put(e.rowKey(c.row), row)
	if e.saga.firstOrphan == 0 || c.row < e.saga.firstOrphan {
		e.saga.firstOrphan = c.row
	}
}

// matchOrphan keeps a new registration from undoing an effect for which an orphaned row already exists.
func (s *State) matchOrphan(e *execution, call compensationCall) {
	x := e.saga
	if x == nil || x.firstOrphan <= x.held {
		return
	}
	var match *compensationRow
	scanned, first := 0, uint32(0)
	for k, c := range s.compensations.From(e.rowKey(x.firstOrphan)) {
		if scanned++; k.Exec != e.id || k.Serial > x.last || scanned > maxOrphanScan {
			break
		}
		if c.orphan == notOrphaned || c.orphan == possibleDuplicate {
			continue
		}
		if first == 0 {
			first = k.Serial
		}
		if c.call.name == call.name && (c.call.digest == call.digest || c.orphan == orphanOfKeptEffect) {
			match = &compensationRow{k, c}
			break
		}
	}
	switch x.firstOrphan = first; {
	case match == nil:
	case match.orphan == orphanOfKeptEffect && match.call.digest == call.digest:
		s.dropCompensation(e, match.key, match.recordedCompensation)
	default:
		match.orphan = possibleDuplicate
		s.compensations.Put(match.key, match.recordedCompensation)
	}
}

// skipDuplicate moves the running row to the failed ones without starting it, if it is a possibleDuplicate.
func (s *State) skipDuplicate(e *execution, c recordedCompensation) bool {
	if c.orphan != possibleDuplicate || e.saga.repairing {
		return false
	}
	s.spend(1)
	s.takeRow(e, oneRow(runningRow))
	s.addFailedRow(e, c)
	s.countUnresolved(e)
	s.emit(Event{Kind: CompensationsLeft, Exec: e.id, Status: e.status, Retry: 1})
	return true
}
