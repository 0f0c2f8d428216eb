package dispatch

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A poll timeout detects that a task has no worker. A worker that returns a task is only busy, so the timeout restarts,
// and it does not run while that worker is blocked. The queue stores the block, so the cost of recording it does not
// depend on the number of tasks, and any node can renew it after the worker reconnects.

const (
	// blockLifetime is how long one RecordBlockedWorker lasts. Nodes repeat the command every second.
	blockLifetime types.Millis = 2_000
	// maxPollExtension is the time after the original deadline at which a poll timeout stops restarting. Without it, a
	// worker that never recovers would disable the timeout.
	maxPollExtension types.Millis = 3_600_000
	// maxReturningWorkers limits the size of a queue's row, which every lease rewrites.
	maxReturningWorkers = 64
)

// RestartPollTimeout restarts the poll timeout of a leased task that its worker returns. t must be mutable.
func RestartPollTimeout(s *state.State, t *state.Task) {
	if !s.Since(command.ReturnsRestartPollTimeouts) || t.Job != state.JobNone || pollTimeout(s, t) <= 0 {
		return
	}
	if t.RareState().UnblockedAt < t.Ready { // The first return always counts, because a function can hold its lease for hours.
		t.ChangeRare(func(r *state.RareState) { r.UnblockedAt = s.Now })
	} else {
		restartPollTimeoutAt(s, t, s.Now)
	}
	q, worker := mutQueue(s, t.Queue), state.ReturningWorker{Name: t.Worker}
	others := slices.Clone(q.ReturnedBy)
	if i := q.ReturnIndex(t.Worker); i >= 0 {
		worker = others[i]
		others = slices.Delete(others, i, i+1)
	}
	if q.Ready == 0 { // No task waits for the other workers.
		others = nil
	}
	q.ReturnedBy = append(others[max(0, len(others)+1-maxReturningWorkers):], worker)
}

// RecordBlockedWorker stores a block in each of the queues to which the worker has returned a task. It moves no timer.
func RecordBlockedWorker(s *state.State, c *command.RecordBlockedWorker) (command.Result, *command.Rejection) {
	for _, name := range c.Queues {
		q, ok := s.FindQueue(name)
		if !ok {
			continue
		}
		if i := q.ReturnIndex(c.Worker); i >= 0 {
			workers := slices.Clone(q.ReturnedBy)
			workers[i].BlockedUntil = s.Now + blockLifetime
			s.Queues.Mut(q).ReturnedBy = workers
		}
	}
	return command.Result{}, nil
}

// PausePollTimeout restarts the poll timeout of a returned task from the last time at which its worker was blocked.
// It runs when the task's timer fires. t must be mutable.
func PausePollTimeout(s *state.State, t *state.Task) {
	if t.Place != state.PlaceReady || t.Polls == 0 || t.RareState().UnblockedAt < t.Ready {
		return
	}
	q, _ := s.Queues.Get(t.Queue)
	if i := q.ReturnIndex(t.Worker); i >= 0 {
		restartPollTimeoutAt(s, t, min(q.ReturnedBy[i].BlockedUntil, s.Now))
	}
}

// restartPollTimeoutAt moves the start of a poll timeout forward, within maxPollExtension.
func restartPollTimeoutAt(s *state.State, t *state.Task, at types.Millis) {
	original := command.AddSeconds(max(t.Scheduled, t.Ready, lastBlockedByPolicy(s, t)), pollTimeout(s, t))
	t.ChangeRare(func(r *state.RareState) { r.UnblockedAt = max(r.UnblockedAt, min(at, original+maxPollExtension)) })
}

func pollTimeout(s *state.State, t *state.Task) (seconds int64) {
	return build.TypeOfTask(s, t, s.NodeOf(s.ExecOf(t), t.Node)).PollTimeout
}
