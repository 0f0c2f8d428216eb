package dispatch

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// ReadyReport returns the scheduler's report of how many tasks a queue could lease. For a queue that is not shared, the
// scheduler applies the permits of the task type itself.
func ReadyReport(s *state.State, q *state.Queue) command.QueueReady {
	r := command.QueueReady{Queue: q.Name, Type: q.Limit, Ready: Leasable(s, q), PolicyBacklog: HasPolicyBacklog(s, q), Callers: readyByCaller(s, q)}
	if q.Shared {
		r.Type = ""
	}
	if q.Paused {
		r.Ready = 0
	}
	if k, ok := firstInQueue(s, q); ok && r.Ready > 0 {
		r.First = k.Rank
		if !startsWithRetry(s, k) {
			r.Begun, _ = CountBegun(s, q, true)
			r.Begun = min(r.Begun, r.Ready)
		}
	}
	if q.Owner != 0 { // The scheduler then counts no task as open to all workers.
		owned := command.CallerReady{Caller: q.Owner, Ready: r.Ready, First: r.First, Begun: r.Begun}
		for _, c := range r.Callers {
			owned.Ready -= c.Ready
		}
		r.Callers = append(r.Callers, owned)
	}
	return r
}

// startsWithRetry reports whether the first task of a lane is the retry of a forward-only call. Such a lane takes turns with
// the other queues of a worker instead of going first, because its step may be failing for all executions.
func startsWithRetry(s *state.State, first state.ReadyKey) bool {
	t, _ := s.Tasks.Get(first.Task)
	return isForwardRetry(s, t)
}

// readyByCaller returns the value of QueueReady.Callers.
func readyByCaller(s *state.State, q *state.Queue) (list []command.CallerReady) {
	for _, l := range q.Lanes {
		if l.IsOpenToAll() {
			continue
		}
		r := command.CallerReady{Caller: q.ServedBy(&l), Stalled: l.Stalled}
		if k, ok := FirstOfLane(s, q, l); ok && !q.Paused {
			r.Ready, r.First = leasableInLane(s, q, &l), k.Rank
			if !startsWithRetry(s, k) {
				r.Begun = min(r.Ready, int(l.Ready-l.Keyed), maxBegunScan) // A function has begun before it makes a call.
			}
		}
		list = append(list, r)
	}
	return list
}

// HasPolicyBacklog returns the value of QueueReady.PolicyBacklog.
func HasPolicyBacklog(s *state.State, q *state.Queue) bool {
	return s.Since(limitsOrderQueues) && slices.ContainsFunc(q.Lanes, func(l state.Lane) bool {
		return TaskScope(s, l.Limit).Revision != 0 || isCallerDown(s, &l) && limited(s, l.Limit) // UnservedLanes needs its polls
	})
}

// Leasable returns an upper bound of the tasks that a queue could lease now. It ignores the permits of a queue's only
// type unless that has a lane. An offer that stays unused lowers the result, so the leader never offers in vain twice.
func Leasable(s *state.State, q *state.Queue) int {
	n := int(q.Ready)
	for _, l := range q.Lanes {
		n -= int(l.Ready) - leasableInLane(s, q, &l)
	}
	return n
}

// LeasableExcept returns the result of Leasable without the tasks of the given lanes.
func LeasableExcept(s *state.State, q *state.Queue, lanes []state.Lane) int {
	n := Leasable(s, q)
	for _, l := range lanes {
		n -= leasableInLane(s, q, &l)
	}
	return n
}

func leasableInLane(s *state.State, q *state.Queue, l *state.Lane) int {
	n := int(l.Ready - l.Keyed + l.Offered)
	if free := permitsOfLane(s, q, l); free >= 0 {
		return min(n, free)
	}
	return n
}

// maxBegunScan bounds the tasks of begun executions that are looked at in front of a queue.
const maxBegunScan = 64

// CountBegun counts the tasks at the front of a queue whose executions have begun. It also returns the earliest
// scheduling time among those tasks and the next task of each lane. With onlyOpen, it reads only the lanes that are open to all.
func CountBegun(s *state.State, q *state.Queue, onlyOpen bool) (begun int, oldest types.Millis) {
	oldest = s.Now
	for _, l := range append([]state.Lane{{}}, q.Lanes...) {
		if onlyOpen && !l.IsOpenToAll() {
			continue
		}
		n := 0
		if front, _, ok := FirstFront(s, q.ID, l.N); ok {
			t, _ := s.Tasks.Get(front.Task)
			oldest = min(oldest, t.Scheduled)
		}
		for k := range s.Ready.From(state.ReadyKey{Queue: q.ID, Lane: l.N, Rank: -1 << 63}) {
			if k.Queue != q.ID || k.Lane != l.N {
				break
			}
			t, _ := s.Tasks.Get(k.Task)
			oldest = min(oldest, t.Scheduled)
			if s.ExecOf(t).Begun == 0 || n == maxBegunScan {
				break
			}
			n++
		}
		begun += n
	}
	return begun, oldest
}

// QueueHints names the queues that can become ready when a task is finished.
func QueueHints(s *state.State, e *state.Execution, reach []string) []command.Queue {
	if len(reach) == 0 {
		return nil
	}
	out := make([]command.Queue, 0, len(reach))
	for _, taskType := range reach {
		domain, _ := state.NextDomain(state.DomainFor(e.Domains, taskType))
		if domain == "" || s.NoDomain(domain) || state.OwnQueue(taskType) {
			out = append(out, build.HintedQueue(s, e, taskType))
		} else {
			out = append(out, command.Queue(command.Join(domain, ":", taskType)))
		}
	}
	return out
}

// maxDueScan bounds the timers looked at for hints.
const maxDueScan = 16

// DueHints names the queues of the delayed tasks that come due next.
func DueHints(s *state.State) []command.Queue {
	var out []command.Queue
	n := 0
	for _, o := range s.Due.All() {
		if n++; n > maxDueScan || len(out) == def.MaxReach {
			break
		}
		if o.Kind == OwnerLimit {
			out = wakeHints(s, out, state.LimitKey(o.Limit))
			continue
		}
		if o.Kind != ownerTask {
			continue
		}
		if t, ok := s.Tasks.Get(o.Task); ok && t.Place == state.PlaceDelayed && t.Queue != 0 {
			if q, found := s.Queues.Get(t.Queue); found {
				out = append(out, q.Name)
			}
		}
	}
	return out
}

// wakeHints adds the queues that wait for a limit to those that the alarm offers slots to.
func wakeHints(s *state.State, out []command.Queue, k state.LimitKey) []command.Queue {
	l, ok := s.Limits.Get(k)
	if !ok {
		return out
	}
	ids := l.Lanes
	if l.Queue != 0 {
		ids = append([]state.QueueID{l.Queue}, ids...)
	}
	for _, x := range l.Waitlists {
		ids = append(ids, x.Queue)
	}
	if p := RuleOf(s, k).Policy; p != nil && l.Waiting > 0 && len(l.Waitlists) == 0 {
		for _, name := range p.Parsed.TaskTypes {
			out = wakeHints(s, out, TypeLimit(name))
		}
	}
	for _, id := range ids {
		if q, found := s.Queues.Get(id); found && q.Ready > 0 && len(out) < def.MaxReach {
			out = append(out, q.Name)
		}
	}
	return out
}
