package dispatch

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// ExtendLeases renews leases and returns their notices. From ShortLeases on, a command with several items gets a result
// for each. Any other command is rejected if it renews no lease.
func ExtendLeases(s *state.State, c *command.ExtendLeases) (command.Result, *command.Rejection) {
	var res command.Result
	var refused *command.Rejection
	itemized, renewed := len(c.Items) > 1 && s.Since(ShortLeases), false
	for i, x := range c.Items {
		notice, rej := extend(s, x, c.SkipUntil)
		if notice != (command.LeaseNotice{}) {
			res.Notices = append(res.Notices, make([]command.LeaseNotice, i+1-len(res.Notices))...)
			res.Notices[i] = notice
		}
		if itemized {
			res.Items = append(res.Items, command.BulkItem{Exec: x.Task.Exec, Rejection: rej})
		}
		refused, renewed = rej, renewed || rej == nil
	}
	if renewed || itemized {
		return res, nil
	}
	return command.Result{}, refused
}

// extend renews one lease. A renewal moves no timer.
func extend(s *state.State, x command.Extension, skipUntil types.Millis) (command.LeaseNotice, *command.Rejection) {
	t, ok := s.FindTask(x.Task)
	if !ok {
		return command.LeaseNotice{}, state.NoTask(x.Task)
	}
	e := s.ExecOf(t)
	if t.Lease != x.Lease || e.Over(t) {
		return command.LeaseNotice{}, StaleLease(e, t, x.Lease)
	}
	switch {
	case skipUntil != 0:
		postponeShortLease(s, t, skipUntil)
	case t.Job != state.JobNone: // it has its time, whoever does it
	case state.OwnWorker(t.Worker): // its answer is what the type's limit waits for
		s.Tasks.Mut(t).Granted = s.Now
	default:
		NoteRunning(s, t)
		s.Tasks.Mut(t).Updated = s.Now
	}
	return leaseNotice(s, e, t), nil
}

// leaseNotice returns the notice for a leased task.
func leaseNotice(s *state.State, e *state.Execution, t *state.Task) command.LeaseNotice {
	switch {
	case !s.Since(command.FunctionSagas), e.IsCompensation(t):
		return command.LeaseNotice{}
	case !e.IsCall(t):
		return command.LeaseNotice{CancelRequested: e.Compensating()}
	}
	c := &s.CallOf(t).Call
	return command.LeaseNotice{CancelRequested: e.Canceling() && !c.Shielded && s.Interruptible(e, t), Dropped: c.Dropped}
}

// NoteRunning stops listing a stalled call once a worker has accepted it. The call keeps its backoff, because it
// may still stall on its result.
func NoteRunning(s *state.State, t *state.Task) {
	if t.Stalls() > 0 && s.ExecOf(t).IsCall(t) {
		s.UnlistStall(t)
	}
}

// ShortLeases is the State version from which a command.Offer may request a short lease, and ExtendLeases
// returns a result for each item.
const ShortLeases = command.Version10

// The range of LeaseRequest.Millis.
const (
	MinShortLease = 1_000
	MaxShortLease = 3_600_000
)

// shortenLease applies an offer's request to a task that is being leased. It returns the time within which the
// worker must renew the lease.
func shortenLease(s *state.State, t *state.Task, tt *def.TaskType, r command.LeaseRequest) types.Millis {
	if s.Since(ShortLeases) {
		t.ShortLease = r.ForType(tt)
	}
	return t.RenewalTime(tt)
}

// shortLeaseExpiry returns the deadline of a task that has a short lease.
func shortLeaseExpiry(s *state.State, t *state.Task) types.Millis {
	return max(max(t.Updated, t.Granted)+types.Millis(t.ShortLease), s.NoExpiryBefore, s.NoShortExpiryBefore)
}

// postponeShortLease implements ExtendLeases.SkipUntil. It moves the timer, so that a test clock can skip it.
func postponeShortLease(s *state.State, t *state.Task, until types.Millis) {
	if t.ShortLease == 0 || t.Granted >= until {
		return
	}
	t = s.Tasks.Mut(t)
	t.Granted = until
	DisarmTask(s, t)
	ArmTask(s, t)
}
