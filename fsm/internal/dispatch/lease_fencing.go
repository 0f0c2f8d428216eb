package dispatch

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// FencedTask finds the task that a lease may finish. done is true when the same lease has
// finished it before: the first answer is given again.
func FencedTask(s *state.State, id types.TaskID, lease command.Lease) (t *state.Task, done bool, rej *command.Rejection) {
	t, ok := s.FindTask(id)
	if !ok {
		return nil, false, state.NoTask(id)
	}
	if lease != 0 && t.DoneLease == lease {
		return t, true, nil
	}
	if e := s.ExecOf(t); t.Lease != lease || lease == 0 || e.Over(t) {
		return nil, false, StaleLease(e, t, lease)
	}
	return t, false, nil
}

// WorkerFencedTask is FencedTask for the reports of workers. It rejects the lease of an internal job, which has its own
// command.
func WorkerFencedTask(s *state.State, id types.TaskID, lease command.Lease) (t *state.Task, done bool, rej *command.Rejection) {
	t, done, rej = FencedTask(s, id, lease)
	if rej == nil && state.MayNeedJob(s.NodeOf(s.ExecOf(t), t.Node).Kind) {
		return nil, false, command.Reject(command.Conflict, "task ", id.String(), ": lease ", lease.String(), " belongs to a server job, so a worker cannot report on it")
	}
	return t, done, rej
}

// StaleLease returns the rejection for a lease that is not current, with the reason.
func StaleLease(e *state.Execution, t *state.Task, lease command.Lease) *command.Rejection {
	var why string
	switch {
	case lease > t.Last:
		why = "was never granted"
	case lease != t.Last && t.Open():
		why = command.Join("was superseded by lease ", t.Last.String())
	case e.Over(t):
		why = command.Join("has ended: the task is ", render.EffectiveStatus(e, t).String())
	default:
		why = "was released"
	}
	rej := command.Reject(command.StaleLease, "task ", t.ID.String(), ": lease ", lease.String(), " ", why)
	rej.Task, rej.Got, rej.Want = t.ID, lease, t.Last
	return rej
}

// RepeatedResult returns the result for a repeated report on a task that the same lease has already finished.
func RepeatedResult(t *state.Task) command.Result {
	return command.Result{Exec: t.ID.Exec, Task: t.ID, Repeated: true, Index: t.DoneIndex}
}

// TaskEndEvent returns TaskCompleted for a completed task, and TaskFailed for any other status.
func TaskEndEvent(s types.TaskStatus) command.EventKind {
	if s == types.TaskStatusCompleted {
		return command.TaskCompleted
	}
	return command.TaskFailed
}

// A rerun keeps the id of a task, as in Conductor, and Conductor's workers report without a lease. Only
// the worker id distinguishes a late report for the earlier run from the result of the new one.

// lateReportsAreIgnored is the version from which a task remembers the workers of its earlier runs.
const lateReportsAreIgnored = command.Version8

// maxSuperseded bounds the workers that a task remembers; the oldest is dropped first.
const maxSuperseded = 8

// Supersede returns the state of the next run of a task: the workers whose reports it must ignore.
func Supersede(s *state.State, t *state.Task) *state.RareState {
	names := t.SupersededWorkers()
	if s.Since(lateReportsAreIgnored) && t.Worker != "" && !state.OwnWorker(t.Worker) && t.DoneIndex == 0 {
		names = append(slices.Clip(names[max(0, len(names)+1-maxSuperseded):]), t.Worker)
	}
	if len(names) == 0 {
		return nil
	}
	return &state.RareState{Superseded: &names}
}

// An ordinary worker that completed a function's task would skip the rest of the function's code and its
// compensations. Only AdvanceFunction may therefore decide the outcome of a function.

// onlyCodeEndsFunctions is the State version from which ordinary reports cannot finish a function's task.
const onlyCodeEndsFunctions = command.Version13

// RefuseOrdinaryResult rejects a result for the task of a function.
func RefuseOrdinaryResult(s *state.State, t *state.Task) *command.Rejection {
	if e := s.ExecOf(t); e.IsFunctionTask(t) && s.Since(onlyCodeEndsFunctions) && !s.FunctionMocks {
		return NeedsFunctionWorker(s.PlanOf(e).Name)
	}
	return nil
}

// MayRejectInput reports whether a terminal failure of a function can be the server's own check of the input schema.
func MayRejectInput(s *state.State, e *state.Execution, fn *state.Task) bool {
	return s.TypeOf(s.NodeOf(e, fn.Node)).InputSchema != nil && !NeedsReplay(s, e)
}

// NeedsFunctionWorker returns the rejection for an ordinary worker or a task update that tries to run or finish a
// function.
func NeedsFunctionWorker(name string) *command.Rejection {
	return command.Reject(command.Conflict, command.Quote(name), " is a durable function, so an ordinary worker or a task update cannot run or finish it; start ", command.ServeAdvice)
}
