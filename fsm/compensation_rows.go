package fsm

// The number of a recorded compensation gives its state, so a restart or a continue changes the state of all rows
// without visiting them:
//
//	up to saga.skipped   A run before a restart did not run it.
//	up to saga.held      A function registered it before it continued with new input.
//	up to saga.last      It is pending, and runs if the execution ends without success.
//	runningRow           Its task exists.
//	above runningRow     It has failed. The numbers descend, so the first failure is the first to run again.

const (
	runningRow uint32 = 1 << 31
	highestRow uint32 = 1<<32 - 2
)

// A function that continues indefinitely keeps only its newest held compensations.
const (
	maxHeldCompensations     = 100
	maxHeldCompensationBytes = MaxCompensationBytes / 4
)

// rowRange selects the compensations whose numbers are greater than above and at most upTo.
type rowRange struct{ above, upTo uint32 }

// failedRange selects the compensations that have failed.
func failedRange() rowRange { return rowRange{runningRow, highestRow} }

// pendingRange selects the compensations that the sequence runs for the first time.
func (x *saga) pendingRange() rowRange {
	if x.repairing {
		return x.unstartedRange(x.status)
	}
	return rowRange{x.held, x.last}
}

// unstartedRange selects the compensations that an execution with a status should have run, and has not started.
func (x *saga) unstartedRange(status Status) rowRange {
	switch {
	case !status.Terminal() || status == Completed:
		return rowRange{0, x.skipped}
	case x.obsolete:
		return rowRange{0, x.held}
	}
	return rowRange{0, x.last}
}

func (e *execution) rowKey(number uint32) compensationKey {
	return compensationKey{Exec: e.id, Serial: number}
}

func (s *State) countRows(e *execution, rows rowRange) int {
	return s.compensations.Rank(e.rowKey(rows.upTo+1)) - s.compensations.Rank(e.rowKey(rows.above+1))
}

// highestRows returns up to limit rows of a range, in descending order.
func (s *State) highestRows(e *execution, rows rowRange, limit int) (list []compensationRow) {
	for k, c := range s.compensations.Before(e.rowKey(rows.upTo + 1)) {
		if k.Exec != e.id || k.Serial <= rows.above || len(list) == limit {
			break
		}
		list = append(list, compensationRow{k, c})
	}
	return list
}

// putRow stores a compensation under an unused number. The caller must be allowed to change e.
func (s *State) putRow(e *execution, number uint32, c recordedCompensation) {
	e.saga.bytes += c.size()
	s.compensations.Put(e.rowKey(number), c)
}

// takeRow removes the highest row of a range and returns it.
func (s *State) takeRow(e *execution, rows rowRange) (compensationRow, bool) {
	list := s.highestRows(e, rows, 1)
	if len(list) == 0 {
		return compensationRow{}, false
	}
	s.dropCompensation(e, list[0].key, list[0].recordedCompensation)
	return list[0], true
}

// oneRow selects the compensation with a number.
func oneRow(number uint32) rowRange { return rowRange{number - 1, number} }

// pendingCompensations counts the compensations that the sequence has yet to start.
func (s *State) pendingCompensations(e *execution) int {
	if e.saga == nil || e.saga.obsolete {
		return 0
	}
	return int(e.saga.repeats) + s.countRows(e, e.saga.pendingRange())
}

// takeCompensation returns the next compensation of the sequence, and makes it the running one.
func (s *State) takeCompensation(e *execution) (recordedCompensation, bool) {
	rows := e.saga.pendingRange()
	if e.saga.repeats > 0 {
		rows = failedRange()
		e.saga.repeats--
	}
	c, ok := s.takeRow(e, rows)
	if ok && s.since(failedCompensationsAreKept) {
		s.noteUndoneRound(e, c)
		s.putRow(e, runningRow, c.recordedCompensation)
		s.countUnresolved(e)
	}
	return c.recordedCompensation, ok
}

// deleteCompensations deletes up to a quantum of the obsolete compensations of an execution, or of all compensations
// of one that is being purged. It reports whether more may be left.
func (s *State) deleteCompensations(e *execution) (more bool) {
	if e.saga == nil {
		return false
	}
	e = s.executions.Mut(e)
	rows := rowRange{e.saga.held, e.saga.last}
	if e.sweep == sweepPurging {
		rows = rowRange{0, highestRow}
	}
	for range s.batchSize() {
		if _, ok := s.takeRow(e, rows); !ok && !s.trimHeld(e) {
			e.saga.obsolete = false
			return false
		}
		s.spend(1)
	}
	return true
}

// trimHeld deletes the oldest held compensation if there are too many, and reports whether it did.
func (s *State) trimHeld(e *execution) bool {
	x := e.saga
	if n := s.countRows(e, rowRange{x.skipped, x.held}); n <= 1 || n <= maxHeldCompensations && x.bytes <= maxHeldCompensationBytes {
		return false
	}
	var oldest compensationRow
	for k, c := range s.compensations.From(e.rowKey(x.skipped + 1)) {
		oldest = compensationRow{k, c}
		break
	}
	s.dropCompensation(e, oldest.key, oldest.recordedCompensation)
	return true
}

// restartSaga marks the pending and held compensations of an execution for deletion, because it starts from the
// beginning. Failed and skipped ones remain.
func (e *execution) restartSaga() {
	if x := e.saga; x != nil {
		x.held, x.obsolete, x.first, x.failed, x.firstOrphan = x.skipped, true, 0, 0, 0
	}
}
