package flow

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A compensation that has failed or did not run leaves an effect behind. Its row stays until CompensateExecution has
// run it successfully or dismissed it, and the execution counts it and lists it in its output.

// FailedCompensationsKey is the output member that lists them.
const FailedCompensationsKey = "pawl.failed_compensations"

// maxListedFailures bounds that list.
const maxListedFailures = 100

// CountFailedCompensations updates the count after a change of the rows or the status. The caller must be allowed to change e.
func CountFailedCompensations(s *state.State, e *state.Execution) {
	if x := e.Saga; x != nil && s.Since(command.FailedCompensationsAreKept) {
		x.Unresolved = uint32(s.CountCompensations(e, FailedCompensationRange()) + s.CountCompensations(e, x.UnstartedRange(e.Status)))
	}
}

// finishRunningRow deletes the row of the running compensation, or keeps it if its last attempt t has not succeeded.
func finishRunningRow(s *state.State, e *state.Execution, t *state.Task) {
	noteCompensatingChild(s, e, t)
	// Successful includes open attempts. AdoptFailedCompensations would rebuild their rows without the options and the compensated key.
	interrupted := t.Open() && s.Since(command.Interaction)
	if c, ok := TakeCompensationRow(s, e, SingleCompensationRange(state.RunningCompensation)); ok && (interrupted || !t.Status.Successful()) {
		keepFailure(s, e, t, c.RecordedCompensation)
	}
}

// keepFailure stores a compensation whose last attempt t has failed or is being canceled.
func keepFailure(s *state.State, e *state.Execution, t *state.Task, c state.RecordedCompensation) {
	c.Attempt = &state.FailedAttempt{Serial: t.ID.Serial, Ref: t.Ref, Reason: t.Reason, Key: dispatch.IdempotencyKey(s, t)}
	if t.Open() || t.Status == types.TaskStatusCanceled && !t.PassedOn {
		c.Attempt.Reason = "the execution ended before this compensation finished"
	}
	s.Tasks.Mut(t).InheritCompensation(addFailedRow(s, e, c))
}

func addFailedRow(s *state.State, e *state.Execution, c state.RecordedCompensation) (number uint32) {
	x := e.MutBarrier()
	number = MaxCompensationNumber - x.FailedRows
	x.FailedRows++
	PutCompensation(s, e, number, c)
	return number
}

// AdoptFailedCompensations creates the rows of failed compensations that have none: those that a protocol 1 worker has called, and
// those that started before command.FailedCompensationsAreKept. The caller must be allowed to change e.
func AdoptFailedCompensations(s *state.State, e *state.Execution) {
	if e.Function == nil && !e.Compensated() || e.Status == types.Completed || e.Uncounted() {
		return
	}
	var failed []*state.Task
	scanned := 0
	for id := range s.Bad.Before(types.TaskID{Exec: e.ID, Serial: e.NextSerial}) {
		if scanned++; id.Exec != e.ID || scanned > state.MaxRetryScan {
			break
		}
		if t := s.TaskAt(e, id.Serial); !t.Retried && t.RareState().Compensation <= state.RunningCompensation && s.IsUndoTask(e, t) {
			failed = append(failed, t)
		}
	}
	s.Spend(len(failed) + scanned/state.TasksReadPerUnit)
	for _, t := range slices.Backward(failed) {
		keepFailure(s, e, t, rowOfAttempt(s, e, t))
		if e.IsCompensation(t) && t.PassedOn {
			e.Saga.Unresolved++ // its CompensationFailed event has already counted it
		}
	}
}

// rowOfAttempt reconstructs the recorded compensation that t is an attempt of.
func rowOfAttempt(s *state.State, e *state.Execution, t *state.Task) state.RecordedCompensation {
	f, _ := s.Fragments.Get(types.TaskID{Exec: e.ID, Serial: t.Node.Fragment})
	c := state.RecordedCompensation{Ref: t.Ref, Step: f.Compensation, Input: s.FullInput(e.ID, t.Input)}
	if e.Function != nil {
		c.Call = state.CompensationCall{Name: f.Call.Name, Digest: f.Call.Digest, Source: f.ID.Serial, Own: f.Call.Own}
		return c
	}
	c.Ref = t.Ref[:strings.LastIndex(t.Ref, state.CompensationSuffix)]
	if s.NodeOf(e, t.Node).Kind == def.SubWorkflow {
		c.Input = state.ChildInput(t.Input)
	}
	if t.Status == types.TaskStatusFailedTerminal && t.Queue == 0 && t.Input.Size() == 0 { // it never got its input
		c.Failure = t.Reason
	}
	return c
}

// ReportFailedCompensations counts and lists the failed compensations of an execution that has ended. It runs again after the
// cleanup, which records the compensations of the attempts that it cancels.
func ReportFailedCompensations(s *state.State, e *state.Execution) {
	if !s.Since(command.FailedCompensationsAreKept) {
		return
	}
	if AdoptFailedCompensations(s, e); e.Saga == nil {
		return
	}
	before := e.Saga.Unresolved
	if CountFailedCompensations(s, e); e.Saga.Unresolved > before {
		s.Emit(command.Event{Kind: command.CompensationsLeft, Exec: e.ID, Status: e.Status, Retry: e.Saga.Unresolved - before})
	}
	if e.Saga.Unresolved == 0 || e.Status == types.Completed { // a result belongs to the workflow alone
		return
	}
	rows := highestRows(s, e, FailedCompensationRange(), maxListedFailures)
	var list []byte
	for _, c := range append(rows, highestRows(s, e, e.Saga.UnstartedRange(e.Status), maxListedFailures-len(rows))...) {
		list = append(e.AppendFailure(list, &c), '}')
	}
	setFailureList(s, e, list)
}

// listFailedTasks is ReportFailedCompensations before command.FailedCompensationsAreKept.
func listFailedTasks(s *state.State, e *state.Execution) {
	var list []byte
	listed := 0
	for id := range s.Bad.From(types.TaskID{Exec: e.ID, Serial: e.Saga.First}) {
		if id.Exec != e.ID || listed == maxListedFailures {
			break
		}
		if t := s.TaskAt(e, id.Serial); t.PassedOn {
			list, listed = append(state.AppendFailureStart(list, t.Ref, id, t.Reason), '}'), listed+1
		}
	}
	setFailureList(s, e, list)
}

func setFailureList(s *state.State, e *state.Execution, elements []byte) {
	AddToOutput(s, e, FailedCompensationsKey, append(append([]byte{'['}, elements...), ']'))
}

// WithoutFailureList returns an execution's output without the list of failed compensations.
func WithoutFailureList(output state.Data) state.Data {
	return WithoutOutputMember(output, FailedCompensationsKey)
}

// HasDismissal reports whether an operator has dismissed a compensation of the last round of e. Its work may still be in
// effect, although nothing lists it.
func HasDismissal(e *state.Execution) bool { return e.Saga != nil && e.Saga.Dismissed }
