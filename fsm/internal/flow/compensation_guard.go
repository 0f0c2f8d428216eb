package flow

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// No operation continues work that a compensation has undone, or erases the record of a compensation.

// maxTracedCompensations limits the compensations that one operation lists in the interventions. It counts the others.
const maxTracedCompensations = 10

// RefusedByCompensation rejects an operation that would continue the flow of an execution whose steps are undone.
func RefusedByCompensation(s *state.State, e *state.Execution, operation string) *command.Rejection {
	switch {
	case e.Compensating():
		return command.Reject(command.Conflict, "cannot ", operation, ": execution ", e.ID.String(), " is compensating; wait until it ends", Advice(s, "", ", or terminate it"))
	case e.Compensated():
		return undoneRejection(s, e, operation)
	}
	return nil
}

func undoneRejection(s *state.State, e *state.Execution, operation string) *command.Rejection {
	if HoldsOnlyEarlierRounds(s, e) {
		advice := RestartLastRoundAdvice(s, e)
		if RefusedByAncestor(s, e) != nil {
			advice = command.Join("only its parent can run it again, which repeats those rounds",
				CompensateAdvice(s, e, "; to undo them first, run `pawl execution compensate ", e.ID.String(), "`"))
		}
		return command.Reject(command.Conflict, "cannot ", operation, ": the compensations of execution ", e.ID.String(),
			" have undone its last round, and its earlier rounds are still in effect; ", advice)
	}
	if e.Linked().UndidEarlier {
		return RefuseLastRound(s, e)
	}
	if e.Saga != nil && e.Saga.Unresolved > 0 {
		return command.Reject(command.Conflict, "cannot ", operation, ": execution ", e.ID.String(), " has started to undo its steps, and ",
			state.Plural(int(e.Saga.Unresolved), "compensation", "compensations"),
			" failed or did not run", CompensateAdvice(s, e, "; finish that with `pawl execution compensate`"), " before you rerun or restart it", EarlierRoundsAdvice(s, e))
	}
	round := ""
	if e.Function != nil && e.Lineage().Round > 0 && s.Since(EarlierRoundsNeedAChoice) {
		if rej := RefuseLastRound(s, e); rej != nil {
			return rej
		}
		round = " of its last round"
	}
	return command.Reject(command.Conflict, "cannot ", operation, ": the compensations of execution ", e.ID.String(),
		" have undone its steps", SafestRepair(s, e, command.Join("; restart it to run it again from the beginning", round)))
}

// undoTasks returns the last attempts of the compensations among the newest tasks of an execution, newest first.
func undoTasks(s *state.State, e *state.Execution) (list []*state.Task) {
	if !e.Compensated() && e.Function == nil {
		return nil
	}
	scanned := 0
	for id, t := range s.Tasks.Before(types.TaskID{Exec: e.ID, Serial: e.NextSerial}) {
		if scanned++; id.Exec != e.ID || scanned > state.MaxRetryScan || e.Function == nil && !e.IsCompensation(t) {
			break
		}
		if !t.Retried && s.IsUndoTask(e, t) {
			list = append(list, t)
		}
	}
	s.Spend(scanned / state.TasksReadPerUnit)
	return list
}

// RefusedByAncestor rejects running an execution again if an ancestor has started to compensate. That compensation
// may have undone the execution's work, or the work that it depends on.
func RefusedByAncestor(s *state.State, e *state.Execution) *command.Rejection {
	const operation = "continue a child"
	function := e.Function != nil // Conductor lets the replaced children of JSON workflows run
	for p := s.ParentOf(e); p != nil && s.Since(state.UndoneWorkIsGuarded); e, p = p, s.ParentOf(p) {
		if p.ForwardOnly() {
			return refusedByForwardParent(s, e, p)
		}
		if function = function || p.Function != nil; function {
			if rej := refuseReplacedChild(s, e, p); rej != nil {
				return rej
			}
		}
		t, ok := s.FindTask(e.Parent)
		switch {
		case !ok:
			return nil
		case s.IsUndoTask(p, t):
			if number, failed := s.FailedRowOf(p, t); t.Retried || number > state.RunningCompensation && !failed {
				return command.Reject(command.Conflict, "cannot ", operation, ": execution ", e.ID.String(), " is a compensation that has already run again")
			}
			return nil
		case p.Compensating() || p.Compensated():
			return RefusedByCompensation(s, p, operation)
		}
		switch undone, rej := FindUndoTasks(s, p); {
		case rej != nil:
			return rej
		case len(undone) > 0:
			return undoneRejection(s, p, operation)
		}
	}
	return nil
}

// PrepareRestart keeps the compensations that a finished execution has not run successfully, and the record of the
// others. The caller must be allowed to change e.
func PrepareRestart(s *state.State, e *state.Execution, newInput []byte) *command.Rejection {
	if !s.Since(state.UndoneWorkIsGuarded) {
		return nil
	}
	if rej := RefuseLastRound(s, e); rej != nil && len(newInput) == 0 {
		return rej
	}
	markRounds(s, e, len(newInput) > 0)
	s.Link(e, func(l *state.Links) { l.KeptEarlier, l.HeldEarlier, l.UndidEarlier = false, false, false })
	if TraceCompensations(s, e); e.Saga == nil {
		return nil
	}
	if n := e.FailedCompensations(); n > MaxCompensations {
		return command.Reject(command.Conflict, "cannot run execution ", e.ID.String(), " again: it has ", command.Itoa(int64(n)), " failed or remaining compensations, and at most ",
			command.Itoa(MaxCompensations), " are kept", CompensateAdvice(s, e, "; run `pawl execution compensate` first"), EarlierRoundsAdvice(s, e))
	}
	e.Saga.Skipped = e.Saga.UnstartedRange(e.Status).UpTo
	return nil
}

// TraceCompensations copies the results of the compensations to the interventions before their tasks are deleted.
func TraceCompensations(s *state.State, e *state.Execution) {
	AdoptFailedCompensations(s, e)
	record := func(ref string, reason ...string) {
		RecordIntervention(s, e.ID, state.Intervention{Verb: "compensation", At: s.Now, Ref: command.Truncate(ref), Reason: command.TruncateTo(command.Join(reason...), state.MaxInterventionReason)})
	}
	tasks := undoTasks(s, e)
	slices.Reverse(tasks)
	listed := min(len(tasks), maxTracedCompensations)
	for _, t := range tasks[:listed] {
		record(t.Ref, s.NodeOf(e, t.Node).Name, " ended as ", t.Status.String(), " with the idempotency key ", dispatch.IdempotencyKey(s, t).String())
	}
	if others := tasks[listed:]; len(others) > 0 {
		failed := slices.DeleteFunc(others, func(t *state.Task) bool { return t.Status.Successful() })
		record("", state.Plural(len(others), "more compensation", "more compensations"), " ran, of which ", command.Itoa(int64(len(failed))), " failed")
	}
}
