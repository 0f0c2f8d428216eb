package fsm

// A function that continues with HoldCompensations has not said whether its earlier rounds are final. They may be
// valid billing periods, or the first parts of one transaction. A strict function must choose in its code. For any
// other function, the operator chooses when running CompensateExecution. So does one who has terminated a function
// that keeps its compensations.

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

// ofEarlierRound reports whether an unstarted compensation is known to belong to a round that has continued.
func (x *saga) ofEarlierRound(c compensationRow) bool {
	return c.earlierRound || c.key.Serial > x.skipped && c.key.Serial <= max(x.held, x.lastKept)
}

// earlierRoundRows returns the unstarted compensations of earlier rounds among those that failedCompensations counts.
func (s *State) earlierRoundRows(e *execution) (rows []compensationRow) {
	if e.function == nil || e.failedCompensations() == 0 {
		return nil
	}
	x := e.saga
	last := min(max(x.held, x.lastKept), x.unstartedRange(e.status).upTo)
	for k, c := range s.compensations.From(e.rowKey(1)) {
		if k.Exec != e.id || k.Serial > last {
			break
		}
		if row := (compensationRow{k, c}); x.ofEarlierRound(row) {
			rows = append(rows, row)
		}
	}
	return rows
}

// unknownRoundRange selects the compensations whose round was not recorded, because a restart has skipped them or a
// continuation has kept them before earlierRoundsNeedAChoice.
func (e *execution) unknownRoundRange() rowRange {
	switch x := e.saga; {
	case x.firstKnownRound != 0:
		return rowRange{0, x.firstKnownRound - 1}
	case e.linked().keptEarlier && x.lastKept == 0:
		return rowRange{0, x.last}
	default:
		return rowRange{0, x.skipped}
	}
}

// markEarlierRounds keeps the rounds of a function's rows recognizable when a restart merges them with the skipped ones.
func (s *State) markEarlierRounds(e *execution) {
	if e.function == nil || e.saga == nil || !s.since(earlierRoundsNeedAChoice) {
		return
	}
	e.saga.firstKnownRound = e.unknownRoundRange().upTo + 1
	for _, row := range s.earlierRoundRows(e) {
		s.spend(1)
		row.earlierRound = true
		s.compensations.Put(row.key, row.recordedCompensation)
	}
}

// noteUndoneRound records that a compensation which is about to start belongs to an earlier round.
func (s *State) noteUndoneRound(e *execution, c compensationRow) {
	if s.since(earlierRoundsNeedAChoice) && !e.linked().undidEarlier && e.saga.ofEarlierRound(c) {
		s.link(e, func(l *links) { l.undidEarlier = true })
	}
}

// discardEarlierRounds applies CompensateExecution.DiscardEarlierRounds.
func discardEarlierRounds(s *State, c *change) *Rejection {
	e := c.e
	if !c.body.(*CompensateExecution).DiscardEarlierRounds || e.function == nil {
		return nil
	}
	if n := s.countRows(e, e.unknownRoundRange()); n > 0 {
		return reject(Conflict, "cannot discard the earlier rounds of execution ", e.id.String(), ": an older version of Pawl has not recorded the round of ",
			plural(n, "compensation", "compensations"), "; omit the option only if all compensations should run, and otherwise see docs/upgrades.md#executions-from-040")
	}
	rows := s.earlierRoundRows(e)
	if len(rows) == 0 {
		return nil
	}
	s.spend(len(rows))
	for _, row := range rows {
		s.dropCompensation(e, row.key, row.recordedCompensation)
	}
	if rows[len(rows)-1].key.Serial > e.saga.skipped { // From now on, only undidEarlier can prevent a restart of the last round.
		s.link(e, func(l *links) { l.heldEarlier, l.keptEarlier = false, false })
	}
	s.countUnresolved(e)
	c.result.Version -= int32(len(rows))
	s.intervened(e.id, Intervention{Verb: "compensation", At: s.now,
		Reason: join("discarded ", plural(len(rows), "compensation", "compensations"), " of earlier rounds")})
	return nil
}

// holdsOnlyEarlierRounds reports whether e has compensations left, all of them are held for earlier rounds, and none of those rounds is undone.
func (s *State) holdsOnlyEarlierRounds(e *execution) bool {
	n := e.failedCompensations()
	return n > 0 && !e.linked().keptEarlier && !e.linked().undidEarlier && s.since(earlierRoundsNeedAChoice) && len(s.earlierRoundRows(e)) == n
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
	return "; `compensate` also undoes the rounds before the function continued with new input, unless you add --discard-earlier-rounds"
}

// EarlierRoundsWarning describes the effect of running n compensations of earlier rounds. It returns "" if n is 0.
func EarlierRoundsWarning(n int) string {
	if n == 0 {
		return ""
	}
	return join("this runs ", plural(n, "compensation", "compensations"), " of earlier rounds, which had succeeded before the function continued with new input; ",
		"`pawl execution compensate --discard-earlier-rounds` leaves such rounds in effect")
}
