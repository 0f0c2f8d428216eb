package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/effects"
)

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
	return x.facts().Deletes(f.facts())
}

func (s *State) effectsOfRerun(e *execution, x *callRerun) effects.Partition {
	p := x.facts().Partition(s.historyOf(e), maxRetryScan)
	s.spend(p.Rows / effects.RowsPerUnit)
	return p
}

// prepareFunctionRerun rejects a rerun from t that would keep undone work, and records the compensations that an
// allowed rerun deletes.
func (s *State) prepareFunctionRerun(e *execution, t *task, withResult bool, newInput []byte) *Rejection {
	if !s.since(undoneWorkIsGuarded) {
		return nil
	}
	if !s.since(earlierRoundsNeedAChoice) {
		newInput = nil
	}
	if e = s.executions.Mut(e); e.isFunctionTask(t) {
		return s.prepareRestart(e, newInput)
	}
	if e.linked().undidEarlier {
		return s.refuseLastRound(e)
	}
	undone, rej := s.findUndoTasks(e)
	if rej != nil {
		return rej
	}
	if len(undone) > 0 {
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
	p := s.effectsOfRerun(e, x)
	if p.KeepsUnregistered == effects.Unknown {
		return join("the compensations of the execution have undone its steps; ", advice)
	}
	for _, t := range compensations {
		if t.node.fragment < x.id {
			return join("it follows the compensation ", quote(t.ref), "; rerun the execution from an earlier call, or ", advice)
		}
		undoes := s.callOf(t).call.undoes
		source := s.compensationSource(e, undoes)
		switch keeps, effect := x.facts().KeepsUndone(p, source); {
		case effect != 0:
			return join("the compensation ", quote(t.ref), " may have undone ", quote(s.newestAttemptOf(e, effect).ref), ", which the rerun would not repeat; ",
				"rerun the execution from a call that precedes all undone work, or ", advice)
		case keeps.Possible(), source.ID == 0 && undoes != 0 && s.inEarlierRound(e, undoes):
			return join("the compensation ", quote(t.ref), " has run, and the rerun would not register it again; ", advice)
		}
	}
	return ""
}

// compensationSource returns the call that declared or registered a compensation, or the zero value if it was deleted.
// Of several calls with one idempotency key, it returns the oldest.
func (s *State) compensationSource(e *execution, call uint32) effects.Call {
	f, ok := s.fragments.Get(TaskID{Exec: e.id, Serial: call})
	if !ok {
		return effects.Call{}
	}
	if f.call.kind.HasEffect() {
		f = s.callsSharingKey(f)[0]
	}
	return f.facts()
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
