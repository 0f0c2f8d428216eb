package dispatch

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Deadline is one time limit of a record.
type Deadline struct {
	At        types.Millis
	What      DeadlineKind
	Postponed bool // by a grace period
}

// DeadlineKind identifies the timeout or the delay that a Deadline belongs to.
type DeadlineKind uint8

// These are the kinds of deadline. The first four are the total, attempt, poll and response timeouts of the task type.
const (
	DueTotal DeadlineKind = 1 + iota
	DueAttempt
	DuePoll
	DueResponse
	DueReady      // a delay or a wait is over
	DueLease      // a worker of the server is lost
	DueAnswer     // the last assignment of a HUMAN task is over
	DueShortLease // the worker did not renew its short lease
	DueProgress   // the worker reported no progress
	DueRetries    // the default retries of a forward-only step are over
)

// Deadlines lists the limits that hold for a record where it is, in the order in which
// they are judged.
func Deadlines(s *state.State, t *state.Task, n *def.Node, tt *def.TaskType) (list [5]Deadline, count int) {
	if t.IsInactive() {
		return list, 0
	}
	add := func(at types.Millis, what DeadlineKind) {
		effective := PostponeTask(s, t, Deadline{At: at, What: what})
		list[count] = Deadline{At: effective, What: what, Postponed: effective > at}
		count++
	}
	if t.Retry > 0 && t.Status == types.TaskStatusScheduled && t.Job == state.JobNone && (t.Place == state.PlaceReady || t.Place == state.PlaceDelayed) {
		if at := EndOfDefaultRetries(s, t, tt); at != 0 { // No outage postpones it, because a provider's clock keeps running.
			list[0], count = Deadline{At: at, What: DueRetries}, 1
		}
	}
	enforced := tt.TimeoutPolicy != def.AlertOnly
	if tt.TotalTimeout > 0 && enforced {
		add(command.AddSeconds(t.FirstScheduled, tt.TotalTimeout), DueTotal)
	}
	if tt.Timeout > 0 && enforced && t.Start != 0 && !onlyReturned(t) { // also while it waits to be called back
		add(command.AddSeconds(t.Start, tt.Timeout+timeoutExtension(t)), DueAttempt)
	}
	if t.Job != state.JobNone {
		if t.Place == state.PlaceLeased {
			add(max(t.Granted+state.OwnLease, s.NoExpiryBefore), DueLease)
		}
		return list, count
	}
	switch t.Place {
	case state.PlaceReady:
		if tt.PollTimeout > 0 && enforced && !state.OwnWorker(t.Worker) { // which has polled in time
			add(max(command.AddSeconds(waitingSince(t), int64(t.StartDelay)+tt.PollTimeout+t.Callback), command.AddSeconds(lastBlocked(s, t), tt.PollTimeout)), DuePoll)
		}
	case state.PlaceLeased:
		if state.OwnWorker(t.Worker) {
			add(max(t.Granted+state.OwnLease, s.NoExpiryBefore), DueLease)
		} else if t.ShortLease != 0 {
			add(shortLeaseExpiry(s, t), DueShortLease)
		}
		if limit := t.ResponseTimeout(tt); limit > 0 {
			add(max(command.AddSeconds(t.Updated, limit+t.Callback), s.NoExpiryBefore), DueResponse)
		}
		if at := progressDeadline(t, tt); at != 0 {
			add(at, DueProgress)
		}
	case state.PlaceDelayed, state.PlaceWaiting:
		if t.Ready > 0 && t.Place == state.PlaceWaiting && n.Called.Receives() {
			at, _ := WaitDeadline(s, t)
			add(at, DueReady)
		} else if t.Ready > 0 && (t.Place == state.PlaceDelayed || n.Kind == def.Wait) {
			add(t.Ready, DueReady)
		} else if t.Ready > 0 && n.Kind == def.Human {
			add(t.Ready, DueAnswer)
		}
	}
	return list, count
}

// attemptTimeoutsAreExact is the State version from which the delay of a new attempt does not extend its timeout.
const attemptTimeoutsAreExact = command.Version13

// SetDelay records the start delay or the retry delay of a new attempt.
func SetDelay(s *state.State, t *state.Task, seconds int32) {
	t.StartDelay, t.Callback = seconds, int64(seconds)
	if seconds > 0 && s.Since(attemptTimeoutsAreExact) {
		t.ChangeRare(func(r *state.RareState) { r.ExactTimeout = true })
	}
}

// PoliciesStopPollClocks is the State version from which every rule of a policy suspends the poll timeout. Before it,
// only a breaker, a pause and a hold did.
const PoliciesStopPollClocks = command.Version14

// recordBlocked updates Limit.Blocked at the end of an entry, and returns the current row.
func recordBlocked(s *state.State, l *state.Limit, r Rule) *state.Limit {
	if l.Name.Kind() != state.LimitOfTasks || !s.Since(PoliciesStopPollClocks) {
		return l
	}
	blocked := l.Waiting > 0 && (len(l.Yielded) > 0 || PolicyPermits(s, r.Policy).And(FreePermitsUnder(s, l, r)).Free == 0)
	if blocked != l.Blocked {
		l = s.Limits.Mut(l)
		if l.Blocked = blocked; !blocked {
			l.UnblockedAt = s.Now
		}
	}
	return l
}

// lastBlocked returns the latest time, up to now, at which a policy or a busy worker kept a ready task from starting.
// The task's poll timeout counts from that time.
func lastBlocked(s *state.State, t *state.Task) types.Millis {
	return max(min(t.RareState().UnblockedAt, s.Now), lastBlockedByPolicy(s, t))
}

// lastBlockedByPolicy is lastBlocked for the task's current limits only.
func lastBlockedByPolicy(s *state.State, t *state.Task) (at types.Millis) {
	ended := func(h *state.Hold) types.Millis {
		if h == nil {
			return 0
		}
		return cmp.Or(h.Until, s.Now)
	}
	for x := range EachLimit(t.Limits()) {
		l, ok := s.Limits.Get(x.Name)
		if !ok {
			continue
		}
		if l.Blocked {
			return s.Now
		}
		at = max(at, l.UnblockedAt)
		p := RuleOf(s, x.Name).Policy
		if p == nil {
			continue
		}
		ks := KeyStateOf(l, p)
		if at = max(at, p.ReleasedAt, ended(p.Hold), ks.ReleasedAt, ended(ks.Hold), ks.PausedUntil); ks.Breaker.Tripped() {
			return s.Now
		}
	}
	return min(at, s.Now)
}

// TimeOutReason returns the failure reason of a task that has missed a deadline.
func TimeOutReason(s *state.State, t *state.Task, n *def.Node, tt *def.TaskType, what DeadlineKind) string {
	policy := policyName(tt.TimeoutPolicy)
	switch what {
	case DueTotal:
		return command.Join("Task ", n.Name, "/", t.ID.String(), " exceeded total timeout of ", command.Itoa(tt.TotalTimeout),
			" seconds (elapsed ", command.Itoa(int64(s.Now-t.FirstScheduled)/1000),
			" seconds across all attempts including retry delays). Timeout policy: ", policy)
	case DueAttempt:
		return command.Join("Task timed out after ", command.Itoa(int64(s.Now-t.Start)/1000-timeoutExtension(t)), " seconds. Timeout configured as ",
			command.Itoa(tt.Timeout), " seconds. Timeout policy configured to ", policy)
	case DuePoll:
		return command.Join("Task poll timed out after ", command.Itoa(int64(s.Now-waitingSince(t))/1000-int64(t.StartDelay)), " seconds. Poll timeout configured as ",
			command.Itoa(tt.PollTimeout), " seconds. Timeout policy configured to ", policy)
	case DueAnswer:
		return "nobody answered before the time of its last assignment was over"
	case DueShortLease:
		return lostWorkerReason(t, types.Millis(t.ShortLease))
	case DueResponse:
		if n.InCode() && s.Since(state.CodeErrorsAreDetailed) {
			return lostWorkerReason(t, command.AddSeconds(0, t.ResponseTimeout(tt)))
		}
	case DueProgress:
		return command.Join("the attempt reported no checkpoint within its progress timeout of ", DurationText(command.AddSeconds(0, tt.ProgressTimeout)))
	case DueLease:
		return command.Join("the nodes that worked on it were lost, ", command.Itoa(state.MaxTries), " times in a row")
	}
	return command.Join(state.ResponseTimeoutPrefix, command.Itoa(t.ResponseTimeout(tt)), " exceeded for the taskId: ", t.ID.String(),
		" with Task Definition: ", n.Name)
}

func lostWorkerReason(t *state.Task, lease types.Millis) string {
	return command.Join(state.LostWorkerPrefix, command.Quote(t.Worker), " was lost: it did not renew its lease within ", DurationText(lease))
}

func policyName(p def.TimeoutPolicy) string {
	switch p {
	case def.Retry:
		return "RETRY"
	case def.AlertOnly:
		return "ALERT_ONLY"
	}
	return "TIME_OUT_WF"
}

// DurationText formats a duration for a message.
func DurationText(d types.Millis) string {
	switch {
	case d < 10_000:
		return command.Join(command.Itoa(int64(d)), " ms")
	case d < 600_000:
		return command.Join(command.Itoa(int64(d/1000)), " s")
	case d < 36_000_000:
		return command.Join(command.Itoa(int64(d/60_000)), " min")
	}
	return command.Join(command.Itoa(int64(d/3_600_000)), " h")
}

// progressDeadline returns the time by which a leased task must report progress, or 0 if it has no limit.
func progressDeadline(t *state.Task, tt *def.TaskType) types.Millis {
	if tt.ProgressTimeout <= 0 || t.Progress().Leased == 0 {
		return 0
	}
	p := t.Progress()
	return command.AddSeconds(max(p.Leased, p.Reported), tt.ProgressTimeout)
}

// timeoutExtension returns the seconds that an attempt from before attemptTimeoutsAreExact may exceed its timeout.
func timeoutExtension(t *state.Task) int64 {
	if t.Rare != nil && t.Rare.ExactTimeout {
		return 0
	}
	return int64(t.StartDelay)
}

// waitingSince returns the time from which the poll timeout of a task counts. A suspension does not count.
func waitingSince(t *state.Task) types.Millis {
	if t.Suspended {
		return t.Ready
	}
	return t.Scheduled
}
