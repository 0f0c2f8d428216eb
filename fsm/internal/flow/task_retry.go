package flow

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// handleFailure deals with an attempt that failed. It reports whether the flow goes on from
// this record; false when another attempt was made or the execution has ended.
func handleFailure(s *state.State, r *state.Run, at **state.Task) bool {
	t := *at
	n := s.NodeOf(r.E, t.Node)
	tt := build.TypeOfTask(s, t, n)
	if totalUsedUp(s, t, tt) {
		failTotal(s, r, t, tt)
		return false
	}
	if t.Status.Retriable() && retried(n.Kind) && hasAttemptLeft(s, r.E, t, n, tt) && !s.Callbacks.RetryNeedsPlan(s, r.E, t) {
		retryTask(s, r, t, n, tt)
		return false
	}
	switch {
	case n.Optional:
		t = s.Tasks.Mut(t)
		t.Status = types.TaskStatusCompletedWithErrors
		s.Bad.Drop(t.ID)
		s.Emit(taskEvent(s, command.TaskCompletedWithErrors, t)) // its failure has been told
	case n.Permissive:
		r.E.PermBad++
	case r.E.Function != nil:
		failFunction(s, r, t)
		return false
	default:
		fail(s, r, t)
		return false
	}
	*at = t
	return true
}

// RetryIfAllowed schedules or parks another attempt of a call or a compensation that has ended, and reports whether it did.
func RetryIfAllowed(s *state.State, r *state.Run, t *state.Task) bool {
	n := s.NodeOf(r.E, t.Node)
	if r.E.ForwardOnly() && r.E.IsCall(t) && !t.Status.Successful() {
		if waitsAfter(s, r.E, t, n) {
			retryOrPark(s, r, t, n)
			return true
		}
		if n.Called == def.CallChild { // A task type with the child's name must not replace it.
			return false
		}
	}
	if n.Called == def.CallChild && s.CallOf(t).Call.IsCompensatingChild() {
		return retryCompensatingChild(s, r, t, n)
	}
	tt := retrySettings(s, r.E, t, n)
	switch {
	case t.Status.Retriable() && t.ParkingRole() == state.NoParking && !totalUsedUp(s, t, tt) && hasAttemptLeft(s, r.E, t, n, tt) && !s.Callbacks.RetryNeedsPlan(s, r.E, t):
		retryTask(s, r, t, n, tt)
	case mustParkCall(s, r.E, t, n, tt):
		parkCall(s, r, t)
	default:
		return false
	}
	return true
}

// retrySettings returns the task type that decides the retries of t. A sub-workflow keeps its ordinary defaults,
// because each of its attempts repeats the steps that have already succeeded.
func retrySettings(s *state.State, e *state.Execution, t *state.Task, n *def.Node) *def.TaskType {
	tt := build.TypeOfTask(s, t, n)
	if t.Status.Retriable() && n.Retries < 0 && n.Kind.Leased() && s.Since(state.CompensationsOutlastOutages) && s.IsUndoTask(e, t) {
		return tt.ForCompensation()
	}
	return tt
}

// retried says whether steps of a kind get further attempts; structure never does.
func retried(k def.Kind) bool {
	switch k {
	case def.Switch, def.Fork, def.DynamicFork, def.Join, def.DoWhile, def.ExclusiveJoin:
		return false
	}
	return true
}

// WouldRetry reports whether the retry settings allow another attempt if the open task t fails.
func WouldRetry(s *state.State, t *state.Task) bool {
	e := s.ExecOf(t)
	n := s.NodeOf(e, t.Node)
	tt := build.TypeOfTask(s, t, n)
	return !totalUsedUp(s, t, tt) && hasAttemptLeft(s, e, t, n, tt)
}

// hasAttemptLeft reports whether the retry settings allow another attempt after t.
func hasAttemptLeft(s *state.State, e *state.Execution, t *state.Task, n *def.Node, tt *def.TaskType) bool {
	return t.RareState().Spared.Role == state.IsSpared || int64(dispatch.RetriesUsed(s, e, t)) < int64(allowed(s, n, tt))
}

func allowed(s *state.State, n *def.Node, tt *def.TaskType) int32 {
	if n.Retries >= 0 {
		return n.Retries
	}
	return tt.RetryCount
}

func totalUsedUp(s *state.State, t *state.Task, tt *def.TaskType) bool {
	return tt.TotalTimeout > 0 && s.Now >= command.AddSeconds(t.FirstScheduled, tt.TotalTimeout)
}

// retryTask replaces an attempt by a further one after the delay of its type.
func retryTask(s *state.State, r *state.Run, old *state.Task, n *def.Node, tt *def.TaskType) {
	old = s.Tasks.Mut(old)
	old.Retried = true
	t := NewTask(s, r, old.Node, n, old.Loop, old.Iteration)
	t.Ref, t.Member = old.Ref, old.Member
	t.Retry, t.RetriedOf = old.Retry+1, old.ID.Serial
	t.FirstScheduled = old.FirstScheduled
	t.Reason = old.Reason
	t.Last = 0
	dispatch.SetIdempotencyKey(s, t, dispatch.IdempotencyKey(s, old))
	delay, jitter := dispatch.RetryDelay(s, r.E, old, t.ID, tt)
	if t.InheritSparing(old) {
		delay, jitter = 0, 0
	}
	if r.E.ForwardOnly() {
		delay = max(delay, dispatch.RequestedDelay(s, r.E, old))
	}
	t.InheritCompensation(old.RareState().Compensation)
	t.TakeCheckpoint(old)
	dispatch.MarkEditedInput(s, t, old.RareState().Edit)
	if r.E.Function != nil { // the arguments of a call are no template
		t.Input, r.Given = old.Input, t.ID.Serial
		shareWithRetry(s, r.E, t)
	} else if r.E.IsCompensation(old) {
		dispatch.SetGivenInput(s, r, t, n, old.Input)
	} else if first, ok := s.Tasks.Get(types.TaskID{Exec: r.E.ID, Serial: old.RetriedOf}); ok && first.PassedOn {
		old.PassedOn = true // the flow had gone on from it before a verb tried it again
		dispatch.MarkEditedInput(s, t, NewInputEdit(old.HasEditedInput()))
		dispatch.SetGivenInput(s, r, t, n, old.Input)
	} else if old.HasEditedInput() {
		dispatch.SetGivenInput(s, r, t, n, old.Input)
	}
	failure := attemptInput(s, r, t, n, tt)
	if failure == "" && completeFromCache(s, r, t, n) {
		return
	}
	inheritStall(s, r.E, t, old)
	dispatch.SetDelay(s, t, int32(delay)) //nolint:gosec // RetryDelay fits
	if RunsOnWorker(t, n) {
		dispatch.PlaceWorker(s, r, t, n, tt, delay, jitter)
	} else {
		DelaySystemTask(s, t, n, delay, jitter)
	}
	t = InsertTask(s, r, t)
	CountOpenTask(s, r, t, 1)
	if failure != "" {
		failNew(s, r, t, failure)
		return
	}
	dispatch.EnterPlace(s, t)
	if t.Place != state.PlaceDelayed || RunsOnWorker(t, n) {
		r.Batch = state.AddSorted(r.Batch, t.ID.Serial)
	}
}

// SuccessorOf marks old as retried, and returns its successor, which is in no table yet.
func SuccessorOf(s *state.State, r *state.Run, old *state.Task) (*state.Task, *def.Node) {
	old = s.Tasks.Mut(old)
	old.Retried = true
	r.E.Function.ClearUnconfirmed(old.Node.Fragment)
	n := s.NodeOf(r.E, old.Node)
	r.As = &state.Attempt{Retry: old.Retry + 1, RetriedOf: old.ID.Serial, Key: dispatch.IdempotencyKey(s, old), Keep: true, Input: old.Input}
	t := NewTask(s, r, old.Node, n, 0, 0)
	t.Ref = old.Ref
	t.TakeCheckpoint(old)
	return t, n
}

// MayRetryTask says whether a retry tries a record again.
func MayRetryTask(s *state.State, e *state.Execution, t *state.Task) bool {
	return state.IsPendingFailure(t) || IsToleratedFailure(s, e, t)
}

// IsToleratedFailure says whether the flow has gone on from the failure of a permissive step, which
// still fails the execution in the end. Of what a jump has left behind nothing comes.
func IsToleratedFailure(s *state.State, e *state.Execution, t *state.Task) bool {
	return s.Since(command.Version2) && e.Function == nil && // version 1 let such failures stand
		t.PassedOn && !t.Retried && t.Status.Terminal() && !t.Status.Successful() && t.ID.Serial >= e.Jumped
}

// TryAgain makes a further attempt of a step that did not succeed.
func TryAgain(s *state.State, r *state.Run, t *state.Task) {
	before := r.E.NextSerial
	dispatch.NextAttempt(s, r, t)
	if t.PassedOn { // the flow has gone on since: what its input was made of may be another now
		r.As.Edit = NewInputEdit(t.HasEditedInput())
		dispatch.KeepInput(s, r, t, t.Input)
	}
	makeStep(s, r, step{node: t.Node, ref: t.Ref, member: t.Member, loop: t.Loop, iteration: t.Iteration}, 0)
	if r.E.NextSerial > before {
		t = s.Tasks.Mut(t)
		t.Retried = true
		t.SetProgress(state.Progress{})
	}
}

// RecreateTask runs a record again under its id, seq and number of attempts: all else is as
// newly made. Its input stays, or is the one given.
func RecreateTask(s *state.State, r *state.Run, t *state.Task, retry uint32, input state.Data) {
	as := &state.Attempt{
		Serial: t.ID.Serial, Seq: t.Seq, Retry: retry, RetriedOf: t.RetriedOf, Last: t.Last, Edit: t.RareState().Edit,
		Rare: dispatch.Supersede(s, t), Key: dispatch.IdempotencyKey(s, t), Compensation: t.RareState().Compensation, Progress: t.Progress(),
	}
	if r.E.RunsAgain(t) { // unfinished steps in other branches only continue, so they keep their keys
		as.Key, as.Compensation, as.Progress = dispatch.RerunKey(s, r.E, t, input), 0, state.Progress{}
		as.Edit = cmp.Or(NewInputEdit(r.E.Revival.Given), as.Edit)
	}
	st := step{node: s.Base(r.E, t.Node), ref: t.Ref, member: t.Member, loop: t.Loop, iteration: t.Iteration}
	s.Emit(command.Event{Kind: command.TaskReopened, Exec: r.E.ID, Serial: as.Serial, Ref: render.VisibleRef(s, t), Retry: retry})
	r.As = as
	if !dispatch.NeedsFirstInput(s, r.E, t) {
		dispatch.KeepInput(s, r, t, input)
	}
	RemoveTask(s, r.E, t)
	makeStep(s, r, st, 0)
	dispatch.RestoreLatest(s, r.E, t)
}
