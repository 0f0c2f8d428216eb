package dispatch

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// LeaseTasks leases ready tasks to the worker slots that the entry offers. Each offer gets the first task of its queue
// whose limits have a permit. The entry's output lists the unused offers.
func LeaseTasks(s *state.State, offers []command.Offer) {
	if len(offers) == 0 {
		return
	}
	start := int(s.Index % uint64(len(offers))) // no queue is always the first
	_, fault := s.Guarded(func() *command.Rejection {
		for i := range offers {
			s.Scratch.Offers = len(offers) - i
			offerOnce(s, offers[(start+i)%len(offers)])
		}
		return nil
	})
	if !fault {
		return
	}
	s.Out.Unused = s.Out.Unused[:0]
	for i := range offers { // one by one: a fault is that of one task
		o := offers[(start+i)%len(offers)]
		s.Scratch.Offers = len(offers) - i
		if _, fault = s.Guarded(func() *command.Rejection { offerOnce(s, o); return nil }); fault {
			s.Out.Unused = append(s.Out.Unused, o)
			SetAside(s, s.Scratch.Offered)
		}
	}
}

func offerOnce(s *state.State, o command.Offer) {
	if !offer(s, o) {
		s.Out.Unused = append(s.Out.Unused, o)
	}
}

// MaxSkips bounds the tasks of ended executions that an entry passes over; the sweep
// takes the others away.
const MaxSkips = 1024

func offer(s *state.State, o command.Offer) bool {
	q, ok := s.FindQueue(o.Queue)
	if !ok || q.Paused {
		return false
	}
	for s.Scratch.Retags = 0; s.Scratch.Skips < MaxSkips; s.Scratch.Skips++ {
		q, _ = s.Queues.Get(q.ID)
		k, ok, again := pick(s, q, &o)
		if again {
			continue
		}
		if !ok {
			return false
		}
		s.Scratch.Offered = k.Task
		t, _ := s.Tasks.Get(k.Task)
		e := s.ExecOf(t)
		switch {
		case e.Over(t):
			SkipEnded(s, t)
		case s.OpenSweep != nil && HasStaleLimits(s, t):
			reassignLimits(s, s.Tasks.Mut(t))
		case yieldPermit(s, t, &o):
		case t.Job == state.JobNone:
			grant(s, e, t, o)
			return true
		default:
			return grantJob(s, e, t, o)
		}
	}
	return false
}

// pick finds the task for an offer: the first one of the accepted lanes that have a permit. If it had to move
// a task or close a waitlist first, it reports again.
func pick(s *state.State, q *state.Queue, o *command.Offer) (k state.ReadyKey, ok, again bool) {
	if !q.Shared && TypePermits(s, q.Limit).Free == 0 {
		return state.ReadyKey{}, false, false
	}
	if q.Owner == 0 || accepts(o, q, &state.Lane{}) {
		k, ok = firstReady(s, q.ID, 0)
	}
	if ok && q.Shared {
		s.Scratch.Offered = k.Task
		t, _ := s.Tasks.Get(k.Task)
		if TypePermits(s, LimitOf(s, t, q)).Free == 0 {
			changeLane(s, t)
			return state.ReadyKey{}, false, true
		}
	}
	turns := LanesTakeTurns(s, q)
	for _, l := range q.Lanes {
		if !accepts(o, q, &l) || l.Ready == l.Keyed && l.Offered == 0 || permitsOfLane(s, q, &l) == 0 {
			continue
		}
		var x state.ReadyKey
		var found bool
		if l.Ready > l.Keyed {
			x, found = firstReady(s, q.ID, l.N)
		} else if x, found, again = pickKeyed(s, q.ID, l.N); again {
			return state.ReadyKey{}, false, true
		}
		// The subtraction wraps around, so lanes below NextLane come last.
		if found && (!ok || turns && x.Lane-q.NextLane < k.Lane-q.NextLane || !turns && precedes(s, q, x, k)) {
			k, ok = x, true
		}
	}
	return k, ok, false
}

// precedes orders the first tasks of two lanes. The lanes of one task type share its fair order.
func precedes(s *state.State, q *state.Queue, a, b state.ReadyKey) bool {
	if a.Lane != 0 && b.Lane != 0 && q.Lane(a.Lane).Limit == q.Lane(b.Lane).Limit {
		x, _, hasX := FirstFront(s, q.ID, a.Lane)
		y, _, hasY := FirstFront(s, q.ID, b.Lane)
		if hasX && hasY && x.Tag != y.Tag {
			return x.Tag < y.Tag
		}
	}
	return BeforeInQueue(a, b)
}

// BeforeInQueue orders ready tasks of one queue whatever their lanes.
func BeforeInQueue(a, b state.ReadyKey) bool {
	a.Lane, b.Lane = 0, 0
	return state.CompareReady(a, b) < 0
}

// firstReady is the first task of a lane.
func firstReady(s *state.State, id state.QueueID, lane uint32) (state.ReadyKey, bool) {
	for k := range s.Ready.From(state.ReadyKey{Queue: id, Lane: lane, Rank: -1 << 63}) {
		return k, k.Queue == id && k.Lane == lane
	}
	return state.ReadyKey{}, false
}

// FirstOfLane returns the first task of a lane that is not blocked by its key.
func FirstOfLane(s *state.State, q *state.Queue, l state.Lane) (state.ReadyKey, bool) {
	if l.Ready > l.Keyed {
		return firstReady(s, q.ID, l.N)
	}
	front, _, ok := FirstFront(s, q.ID, l.N)
	return state.ReadyKey{Queue: q.ID, Lane: l.N, Rank: front.Rank, Task: front.Task}, ok
}

// firstInQueue returns the first task of the lanes that every offer accepts, whether or not their types have permits.
func firstInQueue(s *state.State, q *state.Queue) (k state.ReadyKey, ok bool) {
	k, ok = firstReady(s, q.ID, 0)
	for _, l := range q.Lanes {
		if x, found := FirstOfLane(s, q, l); found && l.IsOpenToAll() && (!ok || BeforeInQueue(x, k)) {
			k, ok = x, true
		}
	}
	return k, ok
}

// SkipEnded removes the task of an ended execution from its queue. Readers already see it as canceled.
func SkipEnded(s *state.State, t *state.Task) {
	t = s.Tasks.Mut(t)
	LeavePlace(s, t)
	t.Place = state.PlaceWaiting
	ArmTask(s, t)
}

// SetAside takes a task that cannot be leased out of its queue, for the others in it,
// until a person resumes its execution.
func SetAside(s *state.State, id types.TaskID) {
	t, ok := s.Tasks.Get(id)
	if !ok || t.Place != state.PlaceReady {
		return
	}
	t = s.Tasks.Mut(t)
	unfile(s, t)
	setLimits(s, t, "")
	t.Place = state.PlaceWaiting
	s.Held.Put(state.HeldKey{Exec: id.Exec, List: state.HeldAside, Serial: id.Serial}, state.None{})
	Quarantine(s, id.Exec)
}
