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
// A round ends when the function gets new input, from its code or from an operator. A restart runs the same round again,
// but only an operator knows whether the code has then repeated its effects. The compensations that a restart keeps are
// therefore in doubt, and the operator must name them.

// EarlierRoundsNeedAChoice is the State version from which a restart marks these compensations, and errors mention them.
const EarlierRoundsNeedAChoice = command.Version18

// RefuseUndecidedRound stalls a strict function that would hold compensations.
func RefuseUndecidedRound(s *state.State, e *state.Execution, c *command.AdvanceFunction) *command.Rejection {
	if !c.Strict || c.Rules == command.Rules06 || c.OnContinue != command.HoldCompensations || s.PendingCompensations(e) == 0 {
		return nil
	}
	return command.Reject(command.Conflict, "a strict function with compensations needs the option on_continue (onContinue in TypeScript, OnContinue in Go) ",
		"to continue with new input; choose discard if each round is final, such as a billing period, or keep if a later failure must undo all rounds")
}

const (
	// roundNotMarked means that the row belongs to an earlier round if its call does. That includes all rows from before
	// a restart that preceded EarlierRoundsNeedAChoice, because any of them may.
	roundNotMarked state.RoundOutcome = iota
	// roundRepeated means that the function has started again with the same input. Before
	// command.CompensationSelection, it also has the meaning of roundSelected.
	roundRepeated
	// roundReplaced means that an operator has provided new input, which may or may not repeat the round's work.
	roundReplaced
	// roundRepeatedAndReplaced means that roundReplaced has followed roundRepeated.
	roundRepeatedAndReplaced
	// roundSelected means that CompensateExecution.Undo has named the row.
	roundSelected
)

// OfEarlierRound reports whether a compensation of a function may undo work that no later round repeats.
func OfEarlierRound(s *state.State, e *state.Execution, c state.CompensationRow) bool {
	if c.Round != roundNotMarked {
		return c.Round == roundReplaced || c.Round == roundRepeatedAndReplaced
	}
	return e.Function != nil && (c.Key.Serial <= e.Saga.Held || InEarlierRound(s, e, c.Call.Source))
}

// InDoubt reports whether a listed compensation precedes a restart or a rerun that may have repeated its work. That
// work may be a duplicate, or may still be valid.
func InDoubt(s *state.State, e *state.Execution, c state.CompensationRow) bool {
	switch {
	case !s.Since(command.CompensationSelection), c.Round == roundSelected:
		return false
	case e.Function != nil:
		return c.Round == roundRepeated || c.Round == roundRepeatedAndReplaced || c.Orphan == state.PossibleDuplicate && c.Attempt == nil
	case c.Attempt != nil: // a restart deletes all tasks
		return !s.Tasks.Has(types.TaskID{Exec: e.ID, Serial: c.Attempt.Serial})
	}
	return c.Key.Serial <= e.Saga.Skipped
}

// PrecedesNewInput reports whether an operator has given the function new input since a compensation was recorded.
func PrecedesNewInput(c state.CompensationRow) bool { return c.Round == roundReplaced }

// RemainingCompensations returns the ListedCompensations of a function, and nil for a JSON workflow.
func RemainingCompensations(s *state.State, e *state.Execution) []state.CompensationRow {
	if e.Function == nil {
		return nil
	}
	return ListedCompensations(s, e)
}

// ListedCompensations returns the compensations that FailedCompensations counts, in the order in which
// CompensateExecution runs them.
func ListedCompensations(s *state.State, e *state.Execution) (rows []state.CompensationRow) {
	if e.FailedCompensations() == 0 {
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
		switch {
		case hasNewInput && InDoubt(s, e, c):
			markRow(s, c, roundRepeatedAndReplaced)
		case hasNewInput:
			markRow(s, c, roundReplaced)
		case !OfEarlierRound(s, e, c):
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

// MarkSelected records that an operator wants a compensation to run, so that it does not count as undoing an earlier round.
func MarkSelected(s *state.State, c state.CompensationRow) {
	if s.Since(command.CompensationSelection) {
		markRow(s, c, roundSelected)
	} else {
		markRow(s, c, roundRepeated)
	}
}

// HoldsOnlyEarlierRounds reports whether e has compensations left, all of them are held for earlier rounds, and none of those rounds is undone.
func HoldsOnlyEarlierRounds(s *state.State, e *state.Execution) bool {
	n, l := e.FailedCompensations(), e.Linked()
	return n > 0 && l.HasContinued() && !l.KeptEarlier && !l.UndidEarlier && s.Since(EarlierRoundsNeedAChoice) && len(EarlierRoundRows(s, e)) == n
}

// RestartLastRoundAdvice returns the instructions for keeping the earlier rounds of e and repeating only the last.
func RestartLastRoundAdvice(s *state.State, e *state.Execution) string {
	if s.Since(command.CompensationSelection) {
		return command.Join("to make them final and repeat only the last round, run `pawl execution compensate ", e.ID.String(), " --dismiss NUMBERS` ",
			ListNumbersAdvice, " and `pawl execution restart ", e.ID.String(), "` (if its dry run warns of lost messages, use the rerun that it names instead)")
	}
	return command.Join("to make them final and repeat only the last round, run `pawl execution compensate ", e.ID.String(),
		" --discard-earlier-rounds` and `pawl execution restart ", e.ID.String(), "`")
}

// ListNumbersAdvice follows a command that needs the numbers of compensations.
const ListNumbersAdvice = "(`--dry-run` alone lists the numbers)"

// CompensateAdvice returns a clause with the instructions for the listed compensations of e, to append to an error. It
// returns older if State cannot select compensations yet.
func CompensateAdvice(s *state.State, e *state.Execution, older ...string) string {
	if !s.Since(command.CompensationSelection) {
		return command.Join(older...)
	}
	return command.Join("; resolve each compensation with `pawl execution compensate ", e.ID.String(), " --run NUMBERS` or `--dismiss NUMBERS` ", ListNumbersAdvice)
}

// EarlierRoundsAdvice returns the text to append to the older form of CompensateAdvice, or "".
func EarlierRoundsAdvice(s *state.State, e *state.Execution) string {
	if !s.Since(EarlierRoundsNeedAChoice) || s.Since(command.CompensationSelection) || len(EarlierRoundRows(s, e)) == 0 {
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
		return command.Reject(command.Conflict, problem, "rounds are partly undone",
			CompensateAdvice(s, e, "; finish that with `pawl execution compensate`"), ", and then ", advice, EarlierRoundsAdvice(s, e))
	}
	return command.Reject(command.Conflict, problem, "earlier rounds were undone; ", advice)
}
