package view

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/repair"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// RemainingCompensation is a compensation that has failed or did not run.
type RemainingCompensation struct {
	// Number identifies it in CompensateExecution.
	Number uint32
	Name   string
	// Input is nil if it is too large for a list.
	Input        state.MaskedJSON
	EarlierRound bool
	// InDoubt means that a restart or a rerun may have repeated its work.
	InDoubt bool
	// Reason says why it has failed or did not run. Key is the idempotency key of a failed one.
	Reason, Key string
	// CompensatedKey is the idempotency key of the step that declares it, or empty.
	CompensatedKey string
}

// MaxListedInputBytes limits the size of RemainingCompensation.Input.
const MaxListedInputBytes = 4 << 10

// RemainingCompensations returns the first MaxListedCompensations of an execution, in the order in which they would run.
func (v View) RemainingCompensations(id types.ExecID) (list []RemainingCompensation) {
	s := StateOf(v)
	e, ok := s.Find(id)
	if !ok {
		return nil
	}
	rows := flow.ListedCompensations(s, e)
	for _, c := range rows[:min(len(rows), command.MaxListedCompensations)] {
		item := RemainingCompensation{Number: flow.CompensationNumber(c), Name: cmp.Or(c.TaskType(), c.Ref),
			EarlierRound: flow.OfEarlierRound(s, e, c), InDoubt: flow.InDoubt(s, e, c), Reason: e.NotRunReason(&c), CompensatedKey: c.Call.Key}
		if c.Attempt != nil {
			item.Reason, item.Key = c.Attempt.Reason, c.Attempt.Key.String()
		}
		if c.Input.Size() <= MaxListedInputBytes {
			item.Input = render.Masked(s, e, c.Input.Bytes())
		}
		list = append(list, item)
	}
	return list
}

// CompensateWarning returns the warnings of a command as one text, which may be empty. The error is that of past, which
// may be nil.
func CompensateWarning(v View, past Past, c *command.CompensateExecution) (string, error) {
	x := v.Shelf()
	if err := x.layFamilies(past, []types.ExecID{c.Exec}); err != nil {
		return "", err
	}
	s := StateOf(x.view)
	e, ok := s.Find(c.Exec)
	if !ok || c.Selects() && len(c.Run) == 0 {
		return "", nil
	}
	var warnings []string
	switch {
	case c.DiscardEarlierRounds:
		warnings = append(warnings, discardWarning(s, e, c.Undo))
	case !c.Selects():
		warnings = append(warnings, validWorkWarning(s, e))
	case !e.Compensated() && e.Status != types.Completed && len(c.Run) < e.FailedCompensations():
		warnings = append(warnings, "after a compensation has run, the execution cannot be retried; to continue its work instead, retry it first")
	}
	if s.HasBuilds() {
		warnings = append(warnings, build.UnservedWarnings(s, e, c.Build)...)
	}
	return strings.Join(slices.DeleteFunc(warnings, func(text string) bool { return text == "" }), "; "), nil
}

// discardWarning describes the possible duplicates whose compensations DiscardEarlierRounds deletes, or returns "".
func discardWarning(s *state.State, e *state.Execution, undo []uint32) string {
	plan, _ := repair.PlanDiscard(s, e, undo)
	n := len(slices.DeleteFunc(plan.Discarded, func(c state.CompensationRow) bool { return !flow.PrecedesNewInput(c) }))
	if n == 0 {
		return ""
	}
	return command.Join("this discards ", state.Plural(n, "compensation", "compensations"), " from before a rerun with new input, so any work that the rerun has repeated stays duplicated; ", selectionAdvice)
}

// validWorkWarning returns ValidWorkWarning for a command that runs all listed compensations of e.
func validWorkWarning(s *state.State, e *state.Execution) string {
	earlier, others := 0, 0
	for _, c := range flow.ListedCompensations(s, e) {
		if flow.OfEarlierRound(s, e, c) {
			earlier++
		} else if e.Status == types.Completed || flow.InDoubt(s, e, c) {
			others++
		}
	}
	return ValidWorkWarning(earlier, others)
}

const selectionAdvice = "`pawl execution compensate ID --run NUMBERS --dismiss NUMBERS` changes only the compensations that you name"

// ValidWorkWarning describes the effect of running the compensations of earlier rounds, and others that precede a restart
// or a rerun. It returns "" if both counts are 0.
func ValidWorkWarning(earlier, others int) string {
	var parts []string
	if earlier > 0 {
		parts = append(parts, command.Join(state.Plural(earlier, "compensation", "compensations"), " of earlier rounds"))
	}
	if others > 0 {
		parts = append(parts, command.Join(state.Plural(others, "compensation", "compensations"), " from before a restart or a rerun"))
	}
	if parts == nil {
		return ""
	}
	return command.Join("this runs ", strings.Join(parts, " and "), ", whose work may still be valid; ", selectionAdvice)
}
