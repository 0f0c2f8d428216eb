package flow

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A function that continues with HoldCompensations has not said whether its earlier rounds are final. They may be
// valid billing periods, or the first parts of one transaction. A strict function must choose in its code. For any
// other function, the operator chooses when running CompensateExecution. So does one who has terminated a function
// that keeps its compensations.
//
// A round ends when the function gets new input, from its code or from an operator. A restart repeats the same round,
// so the compensations that it skips undo duplicates, and need no choice. Any other repair may or may not have repeated
// a round, so an operator can also select single compensations.

// EarlierRoundsNeedAChoice is the State version from which a restart marks these compensations, and errors mention them.
const EarlierRoundsNeedAChoice = command.Version18

// RefuseUndecidedRound stalls a strict function that would hold compensations.
func RefuseUndecidedRound(s *state.State, e *state.Execution, c *command.AdvanceFunction) *command.Rejection {
	if !c.Strict || c.OnContinue != command.HoldCompensations || s.PendingCompensations(e) == 0 {
		return nil
	}
	return command.Reject(command.Conflict, "a strict function with compensations needs the option on_continue (onContinue in TypeScript, OnContinue in Go) ",
		"to continue with new input; choose discard if each round is final, such as a billing period, or keep if a later failure must undo all rounds")
}

const (
	// roundNotMarked means that the row belongs to an earlier round if its call does. That includes all rows from before
	// a restart that preceded EarlierRoundsNeedAChoice, because any of them may.
	roundNotMarked state.RoundOutcome = iota
	// roundRepeated means that the function has started again with the same input, or that an operator has selected the row.
	roundRepeated
	// roundReplaced means that an operator has provided new input, which may or may not repeat the round's work.
	roundReplaced
)

// OfEarlierRound reports whether a compensation of a function may undo work that no later round repeats.
func OfEarlierRound(s *state.State, e *state.Execution, c state.CompensationRow) bool {
	if c.Round != roundNotMarked {
		return c.Round == roundReplaced
	}
	return c.Key.Serial <= e.Saga.Held || InEarlierRound(s, e, c.Call.Source)
}

// RemainingCompensations returns the compensations of a function that FailedCompensations counts, in the order in which
// CompensateExecution runs them.
func RemainingCompensations(s *state.State, e *state.Execution) (rows []state.CompensationRow) {
	if e.Function == nil || e.FailedCompensations() == 0 {
		return nil
	}
	for _, r := range []state.CompensationRange{FailedCompensationRange(), e.Saga.UnstartedRange(e.Status)} {
		rows = append(rows, highestRows(s, e, r, s.CountCompensations(e, r))...)
	}
	return rows
}

// EarlierRoundRows returns the RemainingCompensations of earlier rounds.
func EarlierRoundRows(s *state.State, e *state.Execution) []state.CompensationRow {
	return slices.DeleteFunc(RemainingCompensations(s, e), func(c state.CompensationRow) bool { return !OfEarlierRound(s, e, c) })
}

func markRow(s *state.State, c state.CompensationRow, outcome state.RoundOutcome) {
	c.Round = outcome
	s.Compensations.Put(c.Key, c.RecordedCompensation)
}

// markRounds records the outcome of their round in the rows that outlive a restart, because it deletes their calls.
func markRounds(s *state.State, e *state.Execution, hasNewInput bool) {
	if !s.Since(EarlierRoundsNeedAChoice) {
		return
	}
	rows := RemainingCompensations(s, e)
	s.Spend(len(rows))
	for _, c := range rows {
		if hasNewInput {
			markRow(s, c, roundReplaced)
		} else if !OfEarlierRound(s, e, c) {
			markRow(s, c, roundRepeated)
		}
	}
	s.Link(e, func(l *state.Links) { l.Continued = l.HasContinued() })
}

// noteUndoneRound records that a compensation which is about to start belongs to an earlier round.
func noteUndoneRound(s *state.State, e *state.Execution, c state.CompensationRow) {
	if l := e.Linked(); s.Since(EarlierRoundsNeedAChoice) && l.HasContinued() && !l.UndidEarlier && OfEarlierRound(s, e, c) {
		s.Link(e, func(l *state.Links) { l.UndidEarlier = true })
	}
}

// DiscardEarlierRounds applies CompensateExecution.DiscardEarlierRounds and Undo.
func DiscardEarlierRounds(s *state.State, c *state.Change) *command.Rejection {
	body := c.Body.(*command.CompensateExecution)
	if !body.DiscardEarlierRounds {
		return nil
	}
	e, rows := c.E, EarlierRoundRows(s, c.E)
	s.Spend(len(rows) + len(body.Undo))
	earlier, selected := map[uint32]bool{}, map[uint32]bool{}
	for _, row := range rows {
		earlier[row.Key.Serial] = true
	}
	for _, number := range body.Undo {
		if selected[number] = true; !earlier[number] {
			return command.Reject(command.Conflict, "undo: execution ", e.ID.String(), " has no compensation ", command.Itoa(int64(number)),
				" of an earlier round; `pawl execution compensate --dry-run` lists their numbers")
		}
	}
	for _, row := range rows {
		if n := row.Key.Serial; n > e.Saga.Skipped && n <= e.Saga.Last { // From now on, only UndidEarlier prevents a restart.
			s.Link(e, func(l *state.Links) { l.Continued, l.HeldEarlier, l.KeptEarlier = true, false, false })
		}
		if selected[row.Key.Serial] {
			markRow(s, row, roundRepeated)
		} else {
			DropCompensation(s, e, row.Key, row.RecordedCompensation)
		}
	}
	if n := len(rows) - len(selected); n > 0 {
		CountFailedCompensations(s, e)
		c.Result.Version -= int32(n)
		RecordIntervention(s, e.ID, state.Intervention{Verb: "compensation", At: s.Now, Reason: command.Join("discarded ", state.Plural(n, "compensation", "compensations"), " of earlier rounds")})
	}
	return nil
}

// HoldsOnlyEarlierRounds reports whether e has compensations left, all of them are held for earlier rounds, and none of those rounds is undone.
func HoldsOnlyEarlierRounds(s *state.State, e *state.Execution) bool {
	n, l := e.FailedCompensations(), e.Linked()
	return n > 0 && l.HasContinued() && !l.KeptEarlier && !l.UndidEarlier && s.Since(EarlierRoundsNeedAChoice) && len(EarlierRoundRows(s, e)) == n
}

// RestartLastRoundAdvice returns the instructions for keeping the earlier rounds of e and repeating only the last.
func RestartLastRoundAdvice(e *state.Execution) string {
	return command.Join("to make them final and repeat only the last round, run `pawl execution compensate ", e.ID.String(),
		" --discard-earlier-rounds` and `pawl execution restart ", e.ID.String(), "`")
}

// EarlierRoundsAdvice returns the text to append to any advice to compensate e, or "".
func EarlierRoundsAdvice(s *state.State, e *state.Execution) string {
	if !s.Since(EarlierRoundsNeedAChoice) || len(EarlierRoundRows(s, e)) == 0 {
		return ""
	}
	return "; `compensate` also undoes earlier rounds, whose work may still be valid, unless you add --discard-earlier-rounds"
}

// InEarlierRound reports whether a call was made before the last continue or restart.
func InEarlierRound(s *state.State, e *state.Execution, call uint32) bool {
	for id := range s.Tasks.Before(types.TaskID{Exec: e.ID, Serial: call}) {
		return id.Exec != e.ID
	}
	return true
}

// RefuseLastRound rejects running a function again with the input of its last round after earlier rounds were undone.
// It would complete without their effects.
func RefuseLastRound(s *state.State, e *state.Execution) *command.Rejection {
	if !e.EarlierRoundsUndone() {
		return nil
	}
	problem := command.Join("cannot run execution ", e.ID.String(), " again: it has continued with new input, and its ")
	const advice = "pass the input of the oldest undone round to `pawl execution rerun --input` (`pawl execution get --tasks -o json` has the inputs of the compensations that ran)"
	switch {
	case !s.Since(EarlierRoundsNeedAChoice):
		return command.Reject(command.Conflict, problem, "earlier rounds were undone; pass the input of its first round to `pawl execution rerun --input`")
	case e.FailedCompensations() > 0:
		return command.Reject(command.Conflict, problem, "rounds are partly undone; finish that with `pawl execution compensate`, and then ", advice, EarlierRoundsAdvice(s, e))
	}
	return command.Reject(command.Conflict, problem, "earlier rounds were undone; ", advice)
}
