package fsm

import (
	"math"

	"github.com/pawlhq/pawl/fsm/internal/effects"
)

// An analysis of effects reads the newest maxRetryScan calls of a function. Recorded facts usually prove that the older
// calls cannot change its answer. Otherwise it reads extra rows until the answer is exact.

// unknownIsNotSafe is the State version from which that applies. Earlier versions assume that unread calls are harmless.
const unknownIsNotSafe = Version18

// maxExtraRows limits the extra rows of one entry. It covers several functions of the maximum size, so a repair that is
// refused at this limit can be sent again on its own. Extra rows do not count against the work budget, because
// leftEffects would then return unknown for the children of a large function.
const maxExtraRows = 8 * MaxFunctionTasks

func (s *State) scanLimit() effects.Limit {
	limit := effects.Limit{Rows: maxRetryScan}
	if s.since(unknownIsNotSafe) {
		limit.Extra = max(0, maxExtraRows-s.scratch.extraRows)
	}
	return limit
}

// countExtraRows adds the extra rows of an analysis to the entry's total, and returns the number of its other rows.
func (s *State) countExtraRows(r effects.Result) (ordinary int) {
	ordinary = min(r.Rows, maxRetryScan+1) // a scan reads one more row than it examines
	s.scratch.extraRows += r.Rows - ordinary
	return ordinary
}

// mayNeedExtraRows reports whether e is a function that may have more than maxRetryScan tasks.
func (s *State) mayNeedExtraRows(e *execution) bool {
	return e.function != nil && e.nextSerial > maxRetryScan && s.since(unknownIsNotSafe)
}

// scanLimitReached reports whether maxExtraRows may have stopped an analysis of e.
func (s *State) scanLimitReached(e *execution) bool {
	return s.mayNeedExtraRows(e) && s.scanLimit().Extra == 0
}

func scanLimitRejection(e *execution) *Rejection {
	return reject(Busy, "cannot check whether execution ", e.id.String(), " has undone its steps: too many large functions are being checked at once; ",
		"send the same operation again, for one execution at a time")
}

// compensationsFrom returns the lowest id that a compensation of a function can have.
func (e *execution) compensationsFrom() uint32 {
	switch x := e.function; {
	case !x.protocol2, x.workerSaga != 0, x.workerCompensated: // the worker may have called a compensation at any time
		return 0
	case e.compensated():
		return e.saga.first
	}
	return math.MaxUint32
}

// findUndoTasks is undoTasks for a safety check, so it also searches the older calls of a function. The list is complete
// unless the function has more than maxRetryScan compensations.
func (s *State) findUndoTasks(e *execution) (list []*task, _ *Rejection) {
	if !s.mayNeedExtraRows(e) {
		return s.undoTasks(e), nil
	}
	r, calls := effects.Compensations(s.historyOf(e), s.scanLimit())
	s.spend(s.countExtraRows(r) / effects.RowsPerUnit)
	if r.Answer == effects.Unknown {
		return nil, scanLimitRejection(e)
	}
	for _, call := range calls {
		list = append(list, s.newestAttemptOf(e, call))
	}
	return list, nil
}

// outstandingCalls returns effects.UnconfirmedQuery.Outstanding for a function that is ending.
func (s *State) outstandingCalls(e *execution) int {
	if !s.mayNeedExtraRows(e) || s.heldAny(e) { // a held call is neither open nor in the journal
		return math.MaxInt
	}
	n, left := int(e.openAll)+int(e.function.entries-e.function.acted), maxRetryScan
	if t, ok := s.functionTask(e); ok && t.open() {
		n--
	}
	for id := range s.waits.From(TaskID{Exec: e.id}) {
		if left--; id.Exec != e.id || left < 0 {
			break
		}
		if t := s.taskAt(e, id.Serial); e.isCall(t) && !s.callOf(t).call.kind.HasEffect() {
			n--
		}
	}
	return n
}
