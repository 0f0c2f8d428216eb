package dispatch

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// An offer names one queue, but the limit of a policy can span several. The limit therefore reserves one permit for
// each other queue whose next task comes first and whose workers are polling. A lane that would take a reserved
// permit yields: the limit counts as full for that lane, until the limit changes or YieldTime has passed.
//
// A lane never yields to a lane that has yielded itself, so reservations cannot deadlock.

// limitsOrderQueues is the State version from which a policy's limit chooses its next task across queues.
const limitsOrderQueues = command.Version14

const (
	// PollLifetime is how long a queue counts as polled after one of its workers had a free slot. It covers the pause
	// between the requests of a polling worker.
	PollLifetime types.Millis = 5000
	// YieldTime is the interval at which a reservation is checked again. Its task can become blocked by another
	// limit, or lose its worker.
	YieldTime types.Millis = 500
	// maxReservingKeys limits the keys that reserve a permit for one lane. The permit of a key that is further back
	// would stay idle for too long.
	maxReservingKeys = 16
	// maxServedQueues limits Limit.Served. Queues that it no longer lists go first, by rank.
	maxServedQueues = 128
)

// yieldPermit reports whether the next task of a queue must not be leased yet. It has then changed State, and the
// caller must pick a task again.
func yieldPermit(s *state.State, t *state.Task, o *command.Offer) bool {
	if t.Limits() == "" || !s.Since(limitsOrderQueues) {
		return false
	}
	for x := range EachLimit(t.Limits()) {
		l, _ := s.Limits.Get(x.Name)
		if l.Waiting == 1 {
			continue
		}
		r := RuleOf(s, x.Name)
		free := FreePermitsUnder(s, l, r).Free
		if free <= 0 {
			continue
		}
		competitors := competitors(s, l, r.Policy, t.Queue, o)
		if len(competitors) < free {
			continue
		}
		for _, other := range competitors {
			if moveIfBlocked(s, other) { // the task after it may have all its permits
				return true
			}
		}
		if countAhead(s, l, x.Fair, t, competitors) >= free {
			l = s.Limits.Mut(l)
			l.Yielded, l.YieldUntil = append(slices.Clip(l.Yielded), state.LaneGroup(t.Queue, t.Lane)), s.Now+YieldTime
			offerWaitlists(s, l, r)
			return true
		}
	}
	return false
}

// competitors returns the next task of each polled lane that waits for a limit, except for the lanes that o can take.
func competitors(s *state.State, l *state.Limit, p *state.Policy, own state.QueueID, o *command.Offer) (tasks []*state.Task) {
	competes := func(q *state.Queue, in *state.Lane) bool {
		return (q.ID != own || !accepts(o, q, in)) && !q.Paused && isLanePolled(s, q, in) && permitsOfLane(s, q, in) != 0
	}
	add := func(id types.TaskID) {
		if t, _ := s.Tasks.Get(id); !s.ExecOf(t).Over(t) && !HasStaleLimits(s, t) {
			tasks = append(tasks, t)
		}
	}
	if p.Parsed.Key != nil {
		for i := range l.Waitlists {
			x := &l.Waitlists[i]
			if q, _ := s.Queues.Get(x.Queue); x.Offered == 0 || !competes(q, q.Lane(x.Lane)) {
				continue
			}
			if front := FrontOf(s, x); s.Fronts.Rank(front)-s.Fronts.Rank(GroupStart(front.Group)) < maxReservingKeys {
				add(front.Task)
			}
		}
		return tasks
	}
	for _, name := range p.Parsed.TaskTypes {
		for q, in := range LanesOf(s, name) {
			if !competes(q, &in) {
				continue
			}
			if k, ok := FirstOfLane(s, q, in); ok {
				add(k.Task)
			}
		}
	}
	return tasks
}

// countAhead returns the number of competitors that get a permit of a limit before t. They are ordered by rank, as
// in one queue. If the limit spans the keys of another fair policy, ranks would let the backlog of one key starve
// the other queues, so the least recently served queue goes first instead.
func countAhead(s *state.State, l *state.Limit, fair bool, t *state.Task, competitors []*state.Task) (n int) {
	turns := !fair && (hasFairKey(t) || slices.ContainsFunc(competitors, hasFairKey))
	for _, other := range competitors {
		ahead := state.CompareOrder(state.OrderKey{Rank: other.Rank, Task: other.ID}, state.OrderKey{Rank: t.Rank, Task: t.ID}) < 0
		if theirs, own := slices.Index(l.Served, other.Queue), slices.Index(l.Served, t.Queue); turns && (theirs != own || other.Queue == t.Queue) {
			ahead = theirs < own
		}
		if ahead {
			n++
		}
	}
	return n
}

// recordTurn moves a queue that got a lease to the end of Limit.Served.
func recordTurn(s *state.State, l *state.Limit, queue state.QueueID) {
	n := len(l.Served)
	if l.Waiting == 0 || n > 0 && l.Served[n-1] == queue || !s.Since(limitsOrderQueues) {
		return
	}
	recent := slices.Clone(l.Served[max(0, n+1-maxServedQueues):])
	l.Served = append(slices.DeleteFunc(recent, func(id state.QueueID) bool { return id == queue }), queue)
}

func hasFairKey(t *state.Task) bool {
	home, _ := HomeLimit(t.Limits())
	return home.Fair
}

// permitsOfLane returns LanePermits, or 0 if the lane has yielded at a limit without a key.
func permitsOfLane(s *state.State, q *state.Queue, in *state.Lane) int {
	for _, name := range TaskScope(s, in.Limit).Policies {
		if p := PolicyNamed(s, name).Parsed; p.Key == nil {
			if l, ok := s.Limits.Get(PolicyLimit(p, "")); ok && l.HasYielded(q.ID, in.N) {
				return 0
			}
		}
	}
	return LanePermits(s, in.Limit)
}
