package dispatch

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// A checkpoint is stored on the newest attempt of a step. It moves to each attempt that keeps the step's idempotency
// key, so a retry resumes the work and a rerun repeats it.

// CheckpointTask records the progress of a leased task, and its checkpoint if the command has one. It ignores a report
// whose number is not above the last one.
func CheckpointTask(s *state.State, c *command.CheckpointTask) (command.Result, *command.Rejection) {
	if !s.Since(command.Checkpoints) {
		return command.Result{}, command.FeatureCheckpoints.Unavailable()
	}
	t, done, rej := WorkerFencedTask(s, c.Task, c.Lease)
	switch {
	case rej != nil:
		return command.Result{}, rej
	case done:
		return command.Result{}, StaleLease(s.ExecOf(t), t, c.Lease)
	case s.ExecOf(t).IsFunctionTask(t):
		return command.Result{}, command.Reject(command.Conflict, "task ", t.ID.String(), " is a function; only its steps can have checkpoints")
	}
	p := t.Progress()
	if c.Number <= p.Number {
		return command.Result{Exec: t.ID.Exec, Task: t.ID, Repeated: true}, nil
	}
	if p.Number, p.Reported = c.Number, s.Now; len(c.Value) > 0 {
		p.Checkpoint = state.RawData(c.Value)
	}
	s.Spend(len(c.Value) / state.PayloadUnit)
	NoteRunning(s, t)
	s.Tasks.Mut(t).SetProgress(p)
	return command.Result{Exec: t.ID.Exec, Task: t.ID}, nil
}

// restartProgress resets the checkpoint numbers and the progress timeout for a new lease. Functions and built-in
// workers cannot report progress, so they have no such timeout.
func restartProgress(s *state.State, e *state.Execution, t *state.Task, tt *def.TaskType) {
	p := t.Progress()
	p.Number, p.Leased = 0, 0
	if tt.ProgressTimeout > 0 && s.Since(command.Checkpoints) && !state.OwnWorker(t.Worker) && !e.IsFunctionTask(t) {
		p.Leased = s.Now
	}
	t.SetProgress(p)
}
