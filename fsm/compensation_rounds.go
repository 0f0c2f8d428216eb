package fsm

import "slices"

// A function that continues with HoldCompensations has not said whether its earlier rounds are final. They may be
// valid billing periods, or the first parts of one transaction. A strict function must choose in its code. For any
// other function, the operator chooses when running CompensateExecution. So does one who has terminated a function
// that keeps its compensations.
//
// A round ends when the function gets new input, from its code or from an operator. A restart repeats the same round,
// so the compensations that it skips undo duplicates, and need no choice.

// earlierRoundsNeedAChoice is the State version from which a restart marks these compensations, and errors mention them.
const earlierRoundsNeedAChoice = Version18

// HeldCompensationReason is the reason with which the output of an execution lists a compensation of an earlier round.
const HeldCompensationReason = "not run: the function has continued with new input since its registration"

// refuseUndecidedRound stalls a strict function that would hold compensations.
func (s *State) refuseUndecidedRound(e *execution, c *AdvanceFunction) *Rejection {
	if !c.Strict || c.OnContinue != HoldCompensations || s.pendingCompensations(e) == 0 {
		return nil
	}
	return reject(Conflict, "a strict function with compensations needs the option on_continue (onContinue in TypeScript, OnContinue in Go) ",
		"to continue with new input; choose discard if each round is final, such as a billing period, or keep if a later failure must undo all rounds")
}

// skipCause says what happened to the round of a compensation that a restart has skipped. The numbers are stored.
type skipCause uint8

const (
	// roundEnded means that the function had continued. It is also the value of all rows that were skipped before
	// earlierRoundsNeedAChoice, because any of them may belong to such a round.
	roundEnded skipCause = iota
	// roundRepeated means that the function has started again with the same input.
	roundRepeated
	// roundReplaced means that an operator has provided new input, which may or may not repeat the round's work.
	roundReplaced
)

// hasContinued reports whether the function is known to have continued with new input.
func (l links) hasContinued() bool { return l.continued || l.keptEarlier || l.heldEarlier }

// ofEarlierRound reports whether an unstarted compensation of a function may undo work that no later round repeats.
func (s *State) ofEarlierRound(e *execution, c compensationRow) bool {
	switch {
	case c.key.Serial > e.saga.last: // it has failed
		return false
	case c.key.Serial > e.saga.skipped:
		return c.key.Serial <= e.saga.held || s.inEarlierRound(e, c.call.source)
	}
	return c.skipped == roundEnded || c.skipped == roundReplaced && e.linked().hasContinued()
}

// unstartedRows returns the compensations of a function that failedCompensations counts, and that have not started.
func (s *State) unstartedRows(e *execution) []compensationRow {
	if e.function == nil || e.failedCompensations() == 0 {
		return nil
	}
	rows := e.saga.unstartedRange(e.status)
	return s.highestRows(e, rows, s.countRows(e, rows))
}

// earlierRoundRows returns the unstartedRows of earlier rounds, newest first.
func (s *State) earlierRoundRows(e *execution) []compensationRow {
	return slices.DeleteFunc(s.unstartedRows(e), func(c compensationRow) bool { return !s.ofEarlierRound(e, c) })
}

// markSkippedRows records the cause in the rows that a restart is about to skip, because it deletes their calls.
func (s *State) markSkippedRows(e *execution, hasNewInput bool) {
	if !s.since(earlierRoundsNeedAChoice) {
		return
	}
	cause := roundRepeated
	if hasNewInput {
		cause = roundReplaced
	}
	rows := s.unstartedRows(e)
	s.spend(len(rows))
	for _, c := range rows {
		if !s.ofEarlierRound(e, c) && (hasNewInput || c.key.Serial > e.saga.skipped) {
			c.skipped = cause
			s.compensations.Put(c.key, c.recordedCompensation)
		}
	}
	s.link(e, func(l *links) { l.continued = l.hasContinued() })
}

// noteUndoneRound records that a compensation which is about to start belongs to an earlier round.
func (s *State) noteUndoneRound(e *execution, c compensationRow) {
	if l := e.linked(); s.since(earlierRoundsNeedAChoice) && l.hasContinued() && !l.undidEarlier && s.ofEarlierRound(e, c) {
		s.link(e, func(l *links) { l.undidEarlier = true })
	}
}

// discardEarlierRounds applies CompensateExecution.DiscardEarlierRounds.
func discardEarlierRounds(s *State, c *change) *Rejection {
	if !c.body.(*CompensateExecution).DiscardEarlierRounds {
		return nil
	}
	e, rows := c.e, s.earlierRoundRows(c.e)
	if len(rows) == 0 {
		return nil
	}
	s.spend(len(rows))
	for _, row := range rows {
		s.dropCompensation(e, row.key, row.recordedCompensation)
	}
	if rows[0].key.Serial > e.saga.skipped { // From now on, only undidEarlier can prevent a restart of the last round.
		s.link(e, func(l *links) { l.continued, l.heldEarlier, l.keptEarlier = true, false, false })
	}
	s.countUnresolved(e)
	c.result.Version -= int32(len(rows))
	s.intervened(e.id, Intervention{Verb: "compensation", At: s.now,
		Reason: join("discarded ", plural(len(rows), "compensation", "compensations"), " of earlier rounds")})
	return nil
}

// holdsOnlyEarlierRounds reports whether e has compensations left, all of them are held for earlier rounds, and none of those rounds is undone.
func (s *State) holdsOnlyEarlierRounds(e *execution) bool {
	n, l := e.failedCompensations(), e.linked()
	return n > 0 && l.hasContinued() && !l.keptEarlier && !l.undidEarlier && s.since(earlierRoundsNeedAChoice) && len(s.earlierRoundRows(e)) == n
}

func restartLastRoundAdvice(e *execution) string {
	return join("to make them final and repeat only the last round, run `pawl execution compensate ", e.id.String(),
		" --discard-earlier-rounds` and `pawl execution restart ", e.id.String(), "`")
}

// earlierRoundsAdvice returns the text to append to any advice to compensate e, or "".
func (s *State) earlierRoundsAdvice(e *execution) string {
	if !s.since(earlierRoundsNeedAChoice) || len(s.earlierRoundRows(e)) == 0 {
		return ""
	}
	return "; `compensate` also undoes earlier rounds, whose work may still be valid, unless you add --discard-earlier-rounds"
}

// EarlierRoundsWarning describes the effect of running n compensations of earlier rounds. It returns "" if n is 0.
func EarlierRoundsWarning(n int) string {
	if n == 0 {
		return ""
	}
	return join("this runs ", plural(n, "compensation", "compensations"), " of earlier rounds, whose work may still be valid; ",
		"`pawl execution compensate --discard-earlier-rounds` leaves such rounds in effect")
}
