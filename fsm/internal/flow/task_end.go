package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/types"
)

// EndTask makes an open record terminal; ContinueFrom follows in its pass.
func EndTask(s *state.State, r *state.Run, t *state.Task, status types.TaskStatus, reason string) *state.Task {
	t = s.Tasks.Mut(t)
	if status == types.TaskStatusCompleted && t.Limits() != "" && t.Place != state.PlaceReady {
		dispatch.RecordBreakerResult(s, t, false)
	}
	if status == types.TaskStatusCompleted {
		dispatch.SettleCosts(s, r.E, t)
	}
	updateBarriers(s, r.E, t, status)
	RetireTask(s, t)
	t.Status = status
	t.End, t.Updated = s.Now, s.Now
	if status == types.TaskStatusCompleted {
		t.SetProgress(state.Progress{})
	}
	if reason != "" {
		t.Reason = command.Truncate(reason)
	}
	if max(t.Input.FullSize(), t.Output.Size()) > state.LargePayload && s.Since(command.Version5) {
		r.E.Bulky = true
	}
	CountOpenTask(s, r, t, -1)
	if !status.Successful() {
		s.Bad.Put(t.ID, state.None{})
	}
	r.Fin = state.AddSorted(r.Fin, t.ID.Serial)
	build.RetainForAttempt(s, r.E, t)
	r.NoteEnded(t)
	return t
}

// CompleteInline completes a task with an output that the state machine has produced.
func CompleteInline(s *state.State, r *state.Run, t *state.Task, output []byte) {
	t = EndTask(s, r, t, types.TaskStatusCompleted, "")
	t.Output = state.RawData(output)
	EmitTask(s, command.TaskCompleted, t)
}

// FailInline ends a task with an unsuccessful status that the state machine has decided.
func FailInline(s *state.State, r *state.Run, t *state.Task, status types.TaskStatus, reason string) {
	t = EndTask(s, r, t, status, reason)
	EmitTask(s, command.TaskFailed, t)
}

// InterruptTask ends an open attempt because its execution is canceled.
func InterruptTask(s *state.State, r *state.Run, t *state.Task) *state.Task {
	t = EndTask(s, r, t, types.TaskStatusCanceled, r.E.CancelReason())
	EmitTask(s, command.TaskCanceled, t)
	return t
}

// interruptReleased interrupts an attempt that a cancellation has spared because it was running, once its worker
// returns it to the queue. Otherwise a step that polls would delay the cancellation indefinitely.
func interruptReleased(s *state.State, t *state.Task) {
	if e := s.ExecOf(t); s.MustInterrupt(e, t) || e.Stopped(t) && !e.Uncounted() {
		r := Enter(s, e)
		InterruptTask(s, r, t)
		Leave(s, r)
	}
}

// RetireTask removes a task that ends from its queue, its timers and the schema checks that wait.
func RetireTask(s *state.State, t *state.Task) {
	dispatch.LeavePlace(s, t)
	dispatch.DisarmTask(s, t)
	t.SetReservations(nil)
	s.Questions.Drop(t.ID)
	s.UnlistStall(t)
	ReleaseCall(s, t)
}

// RemoveTask deletes a terminal record with all rows that hang on it. The attempt that
// it replaced is the newest of its step again.
func RemoveTask(s *state.State, e *state.Execution, t *state.Task) {
	s.Spend(1)
	k := state.LatestKey{Exec: e.ID, Ref: t.Ref}
	if newest, ok := s.Latest.Get(k); ok && newest == t.ID.Serial {
		if t.RetriedOf != 0 && s.Tasks.Has(types.TaskID{Exec: e.ID, Serial: t.RetriedOf}) {
			s.Latest.Put(k, t.RetriedOf)
		} else {
			s.Latest.Drop(k)
		}
	}
	if t.Loop != 0 {
		s.Iterations.Drop(state.IterationKey{Exec: e.ID, Loop: t.Loop, Iteration: t.Iteration, Serial: t.ID.Serial})
	}
	s.Bad.Drop(t.ID)
	dispatch.DiscardTask(s, t)
}

// EmitTask emits an event for t. If the event ends the task, it also emits the onStateChange events of its step and
// adds the task's span.
func EmitTask(s *state.State, k command.EventKind, t *state.Task) {
	event, change := taskEvent(s, k, t), changeOf(k)
	s.Emit(event)
	dispatch.EmitStateChange(s, change, t)
	if change != 0 && stream.TracingIsOn(s) {
		stream.AddTaskSpan(s, t, event.Ref)
	}
}

func taskEvent(s *state.State, k command.EventKind, t *state.Task) command.Event {
	return command.Event{Kind: k, Exec: t.ID.Exec, Serial: t.ID.Serial, Ref: render.VisibleRef(s, t), Task: t.Status,
		Retry: t.Retry, Lost: t.RareState().Lost, Lease: t.DoneLease, Reason: t.Reason}
}

// changeOf is the change of state that an event of a task means.
func changeOf(k command.EventKind) def.State {
	switch k {
	case command.TaskCompleted, command.TaskCompletedWithErrors:
		return def.OnSuccess
	case command.TaskFailed, command.TaskTimedOut:
		return def.OnFailed
	case command.TaskCanceled:
		return def.OnCancelled
	}
	return 0
}

// TellUnits is the maximum cost of the onStateChange events of a task, in addition to the task's own unit.
const TellUnits = state.MaxToldSteps / 1024

// tellCost is what telling of the end of a record can cost that a sweep cancels.
func tellCost(s *state.State, e *state.Execution, t *state.Task) int {
	for i := range s.NodeOf(e, t.Node).OnState {
		if s.NodeOf(e, t.Node).OnState[i].On&def.OnCancelled != 0 {
			return TellUnits
		}
	}
	return 0
}
