package fsm

import "slices"

// A function that continues with HoldCompensations has not said whether its earlier rounds are final. They may be
// valid billing periods, or the first parts of one transaction. A strict function must choose in its code. For any
// other function, the operator chooses when running CompensateExecution. So does one who has terminated a function
// that keeps its compensations.
//
// A round ends when the function gets new input, from its code or from an operator. A restart repeats the same round,
// so the compensations that it skips undo duplicates, and need no choice. Any other repair may or may not have repeated
// a round, so an operator can also select single compensations.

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

// roundOutcome says what a repair has done with the round of a compensation. The numbers are stored.
type roundOutcome uint8

const (
	// roundNotMarked means that the row belongs to an earlier round if its call does. That includes all rows from before
	// a restart that preceded earlierRoundsNeedAChoice, because any of them may.
	roundNotMarked roundOutcome = iota
	// roundRepeated means that the function has started again with the same input, or that an operator has selected the row.
	roundRepeated
	// roundReplaced means that an operator has provided new input, which may or may not repeat the round's work.
	roundReplaced
)

// hasContinued reports whether the function is known to have continued with new input.
func (l links) hasContinued() bool { return l.continued || l.keptEarlier || l.heldEarlier }

// ofEarlierRound reports whether a compensation of a function may undo work that no later round repeats.
func (s *State) ofEarlierRound(e *execution, c compensationRow) bool {
	if c.round != roundNotMarked {
		return c.round == roundReplaced
	}
	return c.key.Serial <= e.saga.held || s.inEarlierRound(e, c.call.source)
}

// remainingRows returns the compensations of a function that failedCompensations counts, in the order in which
// CompensateExecution runs them.
func (s *State) remainingRows(e *execution) (rows []compensationRow) {
	if e.function == nil || e.failedCompensations() == 0 {
		return nil
	}
	for _, r := range []rowRange{failedRange(), e.saga.unstartedRange(e.status)} {
		rows = append(rows, s.highestRows(e, r, s.countRows(e, r))...)
	}
	return rows
}

// earlierRoundRows returns the remainingRows of earlier rounds.
func (s *State) earlierRoundRows(e *execution) []compensationRow {
	return slices.DeleteFunc(s.remainingRows(e), func(c compensationRow) bool { return !s.ofEarlierRound(e, c) })
}

func (s *State) markRow(c compensationRow, outcome roundOutcome) {
	c.round = outcome
	s.compensations.Put(c.key, c.recordedCompensation)
}

// markRounds records the outcome of their round in the rows that outlive a restart, because it deletes their calls.
func (s *State) markRounds(e *execution, hasNewInput bool) {
	if !s.since(earlierRoundsNeedAChoice) {
		return
	}
	rows := s.remainingRows(e)
	s.spend(len(rows))
	for _, c := range rows {
		if hasNewInput {
			s.markRow(c, roundReplaced)
		} else if !s.ofEarlierRound(e, c) {
			s.markRow(c, roundRepeated)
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

// discardEarlierRounds applies CompensateExecution.DiscardEarlierRounds and Undo.
func discardEarlierRounds(s *State, c *change) *Rejection {
	command := c.body.(*CompensateExecution)
	if !command.DiscardEarlierRounds {
		return nil
	}
	e, rows := c.e, s.earlierRoundRows(c.e)
	s.spend(len(rows) + len(command.Undo))
	earlier, selected := map[uint32]bool{}, map[uint32]bool{}
	for _, row := range rows {
		earlier[row.key.Serial] = true
	}
	for _, number := range command.Undo {
		if selected[number] = true; !earlier[number] {
			return reject(Conflict, "undo: execution ", e.id.String(), " has no compensation ", itoa(int64(number)),
				" of an earlier round; `pawl execution compensate --dry-run` lists their numbers")
		}
	}
	for _, row := range rows {
		if n := row.key.Serial; n > e.saga.skipped && n <= e.saga.last { // From now on, only undidEarlier prevents a restart.
			s.link(e, func(l *links) { l.continued, l.heldEarlier, l.keptEarlier = true, false, false })
		}
		if selected[row.key.Serial] {
			s.markRow(row, roundRepeated)
		} else {
			s.dropCompensation(e, row.key, row.recordedCompensation)
		}
	}
	if n := len(rows) - len(selected); n > 0 {
		s.countUnresolved(e)
		c.result.Version -= int32(n)
		s.intervened(e.id, Intervention{Verb: "compensation", At: s.now, Reason: join("discarded ", plural(n, "compensation", "compensations"), " of earlier rounds")})
	}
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
