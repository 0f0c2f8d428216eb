package dispatch

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// RemakeTask is flow.NewTask for the attempt that r asks for.
func RemakeTask(s *state.State, r *state.Run, ref state.NodeRef, n *def.Node, loop, iteration uint32) *state.Task {
	as := r.As
	r.As = nil
	t := &state.Task{
		ID: types.TaskID{Exec: r.E.ID, Serial: as.Serial}, Node: ref, Ref: n.Ref,
		Loop: loop, Iteration: iteration, Seq: as.Seq, Retry: as.Retry, RetriedOf: as.RetriedOf,
		Status: types.TaskStatusInProgress, Scheduled: s.Now, FirstScheduled: s.Now,
		Last: as.Last, Rare: as.Rare,
	}
	if as.Serial == 0 {
		t.ID.Serial, t.Seq = r.E.NextSerial, r.E.NextSeq
		r.E.NextSerial++
		r.E.NextSeq++
	}
	SetIdempotencyKey(s, t, as.Key)
	MarkEditedInput(s, t, as.Edit)
	t.InheritCompensation(as.Compensation)
	t.SetProgress(as.Progress.Inherited())
	if as.Keep {
		t.Input, r.Given = as.Input, t.ID.Serial
	}
	return t
}

// NextAttempt makes the next task of a run continue the work of t.
func NextAttempt(s *state.State, r *state.Run, t *state.Task) {
	r.As = &state.Attempt{Retry: t.Retry + 1, RetriedOf: t.ID.Serial, Key: IdempotencyKey(s, t), Compensation: t.RareState().Compensation, Progress: t.Progress()}
	if t.HasEditedInput() {
		r.As.Edit = t.Rare.Edit
		KeepInput(s, r, t, t.Input)
	}
}

// rerunsEvaluateSkippedSteps is the State version from which NeedsFirstInput applies.
const rerunsEvaluateSkippedSteps = command.Version18

// NeedsFirstInput reports whether a rerun starts from a skipped step for which neither operation has provided an input.
func NeedsFirstInput(s *state.State, e *state.Execution, t *state.Task) bool {
	return t.Status == types.TaskStatusSkipped && e.RunsAgain(t) && !e.Revival.Given && expr.Count(t.Input.Bytes()) == 0 && s.Since(rerunsEvaluateSkippedSteps)
}

// KeepInput lets the next attempt at what a record is of have an input as it stands.
func KeepInput(s *state.State, r *state.Run, t *state.Task, input state.Data) {
	r.As.Keep, r.As.Input = true, input
	if f, ok := s.Fragments.Get(types.TaskID{Exec: r.E.ID, Serial: t.Node.Fragment}); ok {
		r.As.Name = f.Name // another input does not make it another task
	}
	if s.NodeOf(r.E, t.Node).Kind == def.SubWorkflow {
		r.As.Input = state.ChildInput(input)
	}
}

// SetGivenInput gives a new task an existing input, which is not evaluated again.
func SetGivenInput(s *state.State, r *state.Run, t *state.Task, n *def.Node, input state.Data) {
	if n.Kind == def.SubWorkflow {
		input = state.ChildInput(input)
	}
	t.Input, r.Given = input, t.ID.Serial
}

// RestoreLatest marks the newest remaining task of a step as its latest if t got no replacement. That happens when a
// dynamic fork without a list ends the execution. The remaining task belongs to an earlier iteration of the loop.
func RestoreLatest(s *state.State, e *state.Execution, t *state.Task) {
	k := state.LatestKey{Exec: e.ID, Ref: t.Ref}
	if s.Latest.Has(k) || t.Loop == 0 {
		return
	}
	for id, x := range s.Tasks.Before(t.ID) {
		if id.Exec != e.ID || id.Serial <= t.Loop {
			return
		}
		if s.Spend(1); x.Ref == t.Ref {
			s.Latest.Put(k, id.Serial)
			return
		}
	}
}

// retriesKeepEditedInput is the State version from which a retry keeps an input that an operator has provided.
const retriesKeepEditedInput = command.Version18

// MarkEditedInput requires a task that is not in a table yet. edit may be nil.
func MarkEditedInput(s *state.State, t *state.Task, edit *state.InputEdit) {
	if edit != nil && s.Since(retriesKeepEditedInput) {
		t.ChangeRare(func(r *state.RareState) { r.Edit = edit })
	}
}

// RetryDelay returns the delay in seconds, and the jitter, of the attempt next that follows the failed attempt old.
func RetryDelay(s *state.State, e *state.Execution, old *state.Task, next types.TaskID, tt *def.TaskType) (int64, types.Millis) {
	if retriesAtOnce(s, old) {
		return 0, 0
	}
	return def.RetryDelay(tt, RetriesUsed(s, e, old)), DrawJitter(next, tt.BackoffJitter)
}

// RequestedDelay returns the seconds that remain of the Retry-After of a forward-only function's call, or 0.
func RequestedDelay(s *state.State, e *state.Execution, t *state.Task) int64 {
	return int64(max(0, s.OptionsOfTask(e, t).Forward.NotBefore-s.Now)+999) / 1000
}

// DrawJitter spreads further attempts over 0 to n milliseconds, the same on every node.
func DrawJitter(id types.TaskID, n int32) types.Millis {
	if n <= 0 {
		return 0
	}
	return types.Millis(state.Splitmix64(id.Exec.Hi^id.Exec.Lo^uint64(id.Serial)) % (uint64(n) + 1))
}

// retriesAtOnce reports whether the retry of an attempt skips its delay. A second lost worker in a row
// suggests that the task crashes its workers, so the delay applies again.
func retriesAtOnce(s *state.State, t *state.Task) bool {
	if !t.RareState().Lost {
		return false
	}
	before, ok := s.Tasks.Get(types.TaskID{Exec: t.ID.Exec, Serial: t.RetriedOf})
	return !ok || !before.RareState().Lost
}

// RetriesUsed returns the number of earlier attempts that count against the retries of t.
func RetriesUsed(s *state.State, e *state.Execution, t *state.Task) uint32 {
	used := t.Retry - e.RetryBase(t)
	if e.IsCall(t) {
		used -= min(used, s.CallOf(t).Call.ResumedRetry)
	}
	return used
}

// shortenRetryDelay moves an attempt to the time that its type would give it now, if that is sooner.
func shortenRetryDelay(s *state.State, e *state.Execution, t *state.Task, tt *def.TaskType) {
	old, ok := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: t.RetriedOf})
	if !ok || old.FirstScheduled != t.FirstScheduled { // an operator's retry waits for the step's startDelay instead
		return
	}
	delay, jitter := RetryDelay(s, e, old, t.ID, tt)
	ready := max(command.AddSeconds(s.Now, RequestedDelay(s, e, t)), command.AddSeconds(t.Scheduled, delay)+jitter)
	if ready >= t.Ready {
		return
	}
	t = s.Tasks.Mut(t)
	// The poll timeout counts from the end of the delay, so the delay includes the time that has passed.
	t.Callback = min(int64(t.StartDelay), max(delay, int64(s.Now-t.Scheduled+999)/1000))
	t.Ready, t.StartDelay = ready, int32(t.Callback) //nolint:gosec // at most the former StartDelay
}
