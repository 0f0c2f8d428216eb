package repair

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// Pawl cannot know whether the work of a listed compensation is still valid, so an operator runs or dismisses each one
// by its number. DiscardEarlierRounds makes that choice for all of them, and is refused where it would have to guess.

// maxNamedCompensations limits the numbers in the text of an error or an intervention.
const maxNamedCompensations = 20

// FindCompensable sets c.E for CompensateExecution. Only a dismissal accepts an open execution. A compensation cannot run
// beside the flow, because a replay would see its call, and the end of the round would cancel it.
func FindCompensable(s *state.State, c *state.Change) *command.Rejection {
	body := c.Body.(*command.CompensateExecution)
	e, rej := flow.IdleExecution(s, c.ID)
	switch {
	case rej != nil:
		return rej
	case e.Compensating() && body.Selects():
		return flow.RefusedByCompensation(s, e, "run or dismiss a compensation")
	case body.Selects() && len(body.Run) == 0:
		c.E = s.Changing(e)
		return nil
	case e.Status.Terminal(), e.Compensating(), e.FailedCompensations() == 0, !s.Since(command.CompensationSelection):
		return FindFinished(s, c)
	}
	return command.Reject(command.Conflict, "cannot compensate execution ", e.ID.String(), ": it is still ", e.Status.String(), "; ", OpenExecutionAdvice(e.ID.String()))
}

// OpenExecutionAdvice returns the instructions for the listed compensations of an execution that has not ended.
func OpenExecutionAdvice(id string) string {
	return command.Join("its compensations stay listed, and can run when it has ended. To resolve one now, undo its work yourself, and run `pawl execution compensate ", id,
		" --dismiss NUMBER`; `--dry-run` alone lists the numbers, inputs and idempotency keys. Do not terminate or cancel the execution for this, because that interrupts its current work")
}

// runFlagAdvice ends a compensate command in an error, with the flag that selects compensations if State supports it.
func runFlagAdvice(s *state.State) string {
	if !s.Since(command.CompensationSelection) {
		return "`"
	}
	return command.Join(" --run NUMBERS` ", flow.ListNumbersAdvice)
}

// SelectCompensations applies CompensateExecution.Run and Dismiss. It sets c.Done if no compensation must run.
func SelectCompensations(s *state.State, c *state.Change) *command.Rejection {
	body := c.Body.(*command.CompensateExecution)
	if !body.Selects() {
		return nil
	}
	e, rows := c.E, flow.ListedCompensations(s, c.E)
	s.Spend(len(rows) + len(body.Run) + len(body.Dismiss))
	run, runRejection := findNumbered(e, rows, "run", body.Run)
	dismissed, dismissRejection := findNumbered(e, rows, "dismiss", body.Dismiss)
	if rej := command.FirstRejection(runRejection, dismissRejection); rej != nil {
		return rej
	}
	if !e.Compensated() { // No earlier round is undone so far, and UndidEarlier records each one from now on.
		forgetContinueChoice(s, e, rows)
	}
	dismiss(s, e, dismissed)
	if c.Result.Version, c.Done = int32(len(run)), len(run) == 0; c.Done {
		return nil
	}
	traceSelection(s, e, "selected ", run)
	e.Saga.Selective, e.Saga.Selected = true, nil
	for _, row := range run {
		e.Saga.Selected = append(e.Saga.Selected, row.Key.Serial)
	}
	return nil
}

// findNumbered returns the rows that have the numbers, in the order of rows. It rejects a number that no row has.
func findNumbered(e *state.Execution, rows []state.CompensationRow, field string, numbers []uint32) (found []state.CompensationRow, _ *command.Rejection) {
	missing := map[uint32]bool{}
	for _, n := range numbers {
		missing[n] = true
	}
	for _, row := range rows {
		if n := flow.CompensationNumber(row); missing[n] {
			found, missing[n] = append(found, row), false
		}
	}
	for _, n := range numbers {
		if missing[n] {
			return nil, command.Reject(command.Conflict, field, ": execution ", e.ID.String(), " does not list compensation ", command.Itoa(int64(n)),
				"; it may have run or been dismissed already. The listed numbers are ", numbersText(numbersOf(rows)))
		}
	}
	return found, nil
}

// dismiss deletes compensations without running them. The caller must be allowed to change e.
func dismiss(s *state.State, e *state.Execution, rows []state.CompensationRow) {
	if len(rows) == 0 {
		return
	}
	forgetContinueChoice(s, e, rows)
	for _, row := range rows {
		e.Saga.Dismissed = e.Saga.Dismissed || !e.Linked().HasContinued() || !flow.OfEarlierRound(s, e, row)
		flow.DropCompensation(s, e, row.Key, row.RecordedCompensation)
	}
	flow.RelistFailures(s, e)
	traceSelection(s, e, "dismissed ", rows)
}

// forgetContinueChoice runs when an operator decides about rows. If one belongs to an earlier round of the current run, the
// choice of the function's last continuation no longer shows whether such rounds are undone.
func forgetContinueChoice(s *state.State, e *state.Execution, rows []state.CompensationRow) {
	if slices.ContainsFunc(rows, func(c state.CompensationRow) bool {
		return c.Key.Serial > e.Saga.Skipped && c.Key.Serial <= e.Saga.Last && flow.OfEarlierRound(s, e, c)
	}) {
		s.Link(e, func(l *state.Links) { l.Continued, l.HeldEarlier, l.KeptEarlier = true, false, false })
	}
}

func traceSelection(s *state.State, e *state.Execution, action string, rows []state.CompensationRow) {
	reason := command.Join(action, state.Plural(len(rows), "compensation", "compensations"), ":")
	for _, row := range rows[:min(len(rows), maxNamedCompensations)] {
		reason = command.Join(reason, " ", command.Itoa(int64(flow.CompensationNumber(row))), " (", row.TaskType(), ")")
	}
	flow.RecordIntervention(s, e.ID, state.Intervention{Verb: "compensation", At: s.Now, Reason: command.TruncateTo(reason, state.MaxInterventionReason)})
}

func numbersOf(rows []state.CompensationRow) (numbers []uint32) {
	for _, row := range rows {
		numbers = append(numbers, flow.CompensationNumber(row))
	}
	return numbers
}

// numbersText returns numbers in ascending order, separated by commas. It abbreviates a long list so that no flag accepts it.
func numbersText(numbers []uint32) string {
	numbers = slices.Sorted(slices.Values(numbers))
	text, separator := "", ""
	for _, n := range numbers[:min(len(numbers), maxNamedCompensations)] {
		text, separator = command.Join(text, separator, command.Itoa(int64(n))), ","
	}
	if len(numbers) > maxNamedCompensations {
		return command.Join(text, ",...")
	}
	return text
}

// DiscardEarlierRounds applies CompensateExecution.DiscardEarlierRounds and Undo.
func DiscardEarlierRounds(s *state.State, c *state.Change) *command.Rejection {
	body := c.Body.(*command.CompensateExecution)
	if !body.DiscardEarlierRounds {
		return nil
	}
	e := c.E
	x, rej := PlanDiscard(s, e, body.Undo)
	if rej != nil {
		return rej
	}
	s.Spend(len(x.named) + len(x.Discarded) + len(body.Undo))
	forgetContinueChoice(s, e, slices.Concat(x.named, x.Discarded))
	for _, row := range x.named {
		flow.MarkSelected(s, row)
	}
	for _, row := range x.Discarded {
		flow.DropCompensation(s, e, row.Key, row.RecordedCompensation)
	}
	if n := len(x.Discarded); n > 0 {
		flow.CountFailedCompensations(s, e)
		c.Result.Version -= int32(n)
		flow.RecordIntervention(s, e.ID, state.Intervention{Verb: "compensation", At: s.Now, Reason: command.Join("discarded ", state.Plural(n, "compensation", "compensations"), " of earlier rounds")})
	}
	return nil
}

// DiscardPlan partitions the listed compensations for DiscardEarlierRounds.
type DiscardPlan struct {
	// Discarded holds the compensations of earlier rounds that do not run.
	Discarded []state.CompensationRow
	// named holds the compensations that Undo selects, and doubtful the others that are in doubt.
	named, doubtful, lastRound []state.CompensationRow
}

// PlanDiscard returns the effect of DiscardEarlierRounds with the exceptions in undo, or its rejection. It changes nothing.
func PlanDiscard(s *state.State, e *state.Execution, undo []uint32) (x DiscardPlan, _ *command.Rejection) {
	wanted, found := map[uint32]bool{}, map[uint32]bool{}
	for _, n := range undo {
		wanted[n] = true
	}
	for _, row := range flow.ListedCompensations(s, e) {
		// Before command.CompensationSelection, a failed compensation was listed under the key of its row.
		number, key := flow.CompensationNumber(row), row.Key.Serial
		switch earlier, doubtful := flow.OfEarlierRound(s, e, row), flow.InDoubt(s, e, row); {
		case !earlier && !doubtful:
			x.lastRound = append(x.lastRound, row)
		case wanted[number] || wanted[key]:
			x.named, found[number], found[key] = append(x.named, row), true, true
		case doubtful:
			x.doubtful = append(x.doubtful, row)
		default:
			x.Discarded = append(x.Discarded, row)
		}
	}
	for _, n := range undo {
		if !found[n] {
			return x, command.Reject(command.Conflict, "undo: execution ", e.ID.String(), " has no compensation ", command.Itoa(int64(n)),
				" of an earlier round; `pawl execution compensate --dry-run` lists their numbers")
		}
	}
	if len(x.doubtful) > 0 {
		return x, command.Reject(command.Conflict, DoubtRefusal(e.ID.String(), numbersOf(x.doubtful), numbersOf(slices.Concat(x.named, x.lastRound)), numbersOf(x.Discarded)))
	}
	return x, nil
}

// DoubtRefusal explains why DiscardEarlierRounds is refused, and names the command for either answer about the doubtful
// compensations. run and discarded hold the numbers of the others.
func DoubtRefusal(id string, doubtful, run, discarded []uint32) string {
	line := func(run, dismissed []uint32) string {
		text := command.Join("`pawl execution compensate ", id)
		if len(run) > 0 {
			text = command.Join(text, " --run ", numbersText(run))
		}
		if len(dismissed) > 0 {
			text = command.Join(text, " --dismiss ", numbersText(dismissed))
		}
		return command.Join(text, "`")
	}
	subject := "compensation "
	if len(doubtful) > 1 {
		subject = "compensations "
	}
	return command.Join("cannot discard the earlier rounds of execution ", id, ": Pawl cannot know whether a restart or a rerun has repeated the work of ",
		subject, numbersText(doubtful), ". If that work is still valid, run ", line(run, slices.Concat(discarded, doubtful)),
		". If it must be undone, run ", line(slices.Concat(run, doubtful), discarded))
}
