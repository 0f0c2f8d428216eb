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
		if k.Serial > x.skipped || c.earlierRound {
			rows = append(rows, compensationRow{k, c})
		}
	}
	return rows
}

// markEarlierRounds keeps those rows recognizable when a restart merges them with the skipped ones.
func (s *State) markEarlierRounds(e *execution) {
	if !s.since(earlierRoundsNeedAChoice) {
		return
	}
	for _, row := range s.earlierRoundRows(e) {
		s.spend(1)
		row.earlierRound = true
		s.compensations.Put(row.key, row.recordedCompensation)
	}
}

// discardEarlierRounds applies CompensateExecution.DiscardEarlierRounds.
func discardEarlierRounds(s *State, c *change) *Rejection {
	if !c.body.(*CompensateExecution).DiscardEarlierRounds {
		return nil
	}
	e, rows := c.e, s.earlierRoundRows(c.e)
	if len(rows) == 0 {
		// A restart or a KeepCompensations before earlierRoundsNeedAChoice has not recorded the rounds of its rows.
		if e.function != nil && e.lineage().round > 0 && s.countRows(e, e.saga.unstartedRange(e.status)) > 0 {
			return reject(Conflict, "cannot discard the earlier rounds of execution ", e.id.String(), ": none of its compensations is known to belong to one; ",
				"omit the option only if all of them should run")
		}
		return nil
	}
	s.spend(len(rows))
	for _, row := range rows {
		s.dropCompensation(e, row.key, row.recordedCompensation)
	}
	if rows[len(rows)-1].key.Serial > e.saga.skipped { // The rounds of this run stay in effect, so the last one may restart.
		s.link(e, func(l *links) { l.heldEarlier, l.keptEarlier = false, false })
	}
	s.countUnresolved(e)
	c.result.Version -= int32(len(rows))
	s.intervened(e.id, Intervention{Verb: "compensation", At: s.now,
		Reason: join("discarded ", plural(len(rows), "compensation", "compensations"), " of earlier rounds")})
	return nil
}

// holdsOnlyEarlierRounds reports whether e has compensations left, and all of them are held for earlier rounds.
func (s *State) holdsOnlyEarlierRounds(e *execution) bool {
	n := e.failedCompensations()
	return n > 0 && !e.linked().keptEarlier && s.since(earlierRoundsNeedAChoice) && len(s.earlierRoundRows(e)) == n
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
