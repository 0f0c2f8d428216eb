package dispatch

import "github.com/pawlhq/pawl/fsm/internal/state"

// PassesPolicies reports whether a new task may be leased without its queue, and gives it its limits if so. It must
// not pass tasks that wait for the same permits, or that have their turn in a fair queue. fn is its function.
func PassesPolicies(s *state.State, e *state.Execution, t, fn *state.Task, q *state.Queue, taskType string) bool {
	sc := TaskScope(s, taskType)
	if len(sc.Policies) == 0 {
		return true
	}
	unserved := UnservedLanes(s, q, t)
	if LanePermits(s, taskType) == 0 || LeasableExcept(s, q, unserved) > 0 || IsFair(s, taskType) && (exceedsShare(s, fn) || endsTurn(s, e)) {
		return false
	}
	limits := limitsFor(s, e, t, sc)
	for x := range EachLimit(limits) {
		if l, ok := s.Limits.Get(x.Name); ok && l.Waiting > waitingInLanes(l, q, unserved, x.keyed) || FreePermits(s, x.Name).Free == 0 {
			return false
		}
	}
	setLimits(s, t, limits)
	return true
}

// HasBacklogFor reports whether q has ready tasks that a local attempt t must not overtake.
func HasBacklogFor(s *state.State, q *state.Queue, t *state.Task) bool {
	ready := q.Ready
	for _, l := range UnservedLanes(s, q, t) {
		ready -= l.Ready
	}
	return ready > 0
}

const (
	// maxShareScan limits the waiting keys whose share is compared before a local step.
	maxShareScan = 8
	// MaxFairLocal limits the consecutive local steps with a fair policy.
	MaxFairLocal = 8
)

// exceedsShare reports whether a running function must queue its next fair step, which frees its slot. That is the
// case if a function of another key is waiting, and that key runs less than half as many functions for its weight.
// The margin keeps the steps local while the shares are roughly equal.
func exceedsShare(s *state.State, fn *state.Task) bool {
	home, _ := HomeLimit(fn.Limits())
	if !home.Fair || !s.Since(functionsInheritFairness) {
		return false
	}
	q, _ := s.Queues.Get(fn.Queue)
	if q.Paused || Leasable(s, q) == 0 {
		return false
	}
	share := func(k state.LimitKey) uint64 {
		return uint64(LimitOrUnused(s, k).Inflight) * tagScale / uint64(RuleOf(s, k).weight)
	}
	own, scanned := share(home.Name), 0
	for front := range s.Fronts.From(GroupStart(state.LaneGroup(q.ID, 0))) {
		if scanned++; scanned > maxShareScan || front.Group >= state.LaneGroup(q.ID+1, 0) {
			break
		}
		t, _ := s.Tasks.Get(front.Task)
		if other, _ := HomeLimit(t.Limits()); other.Fair && 2*share(other.Name) < own {
			return true
		}
	}
	return false
}

// endsTurn counts a step with a fair policy, and reports whether it must be queued. Another function that waits for the
// same worker has not called the step yet, so State cannot compare their shares. The caller must be allowed to change e.
func endsTurn(s *state.State, e *state.Execution) bool {
	if !s.Since(functionsInheritFairness) {
		return false
	}
	e.Function.FairLocal = (e.Function.FairLocal + 1) % (MaxFairLocal + 1)
	return e.Function.FairLocal == 0
}

// waitingInLanes returns the number of tasks in some lanes of q that wait for the limit. It omits those that are on the
// waitlist of another limit.
func waitingInLanes(l *state.Limit, q *state.Queue, lanes []state.Lane, keyed bool) (n uint32) {
	for _, in := range lanes {
		if !keyed {
			n += in.Ready
		} else if i := l.WaitlistIndex(q.ID, in.N); i >= 0 {
			n += l.Waitlists[i].Ready
		}
	}
	return n
}
