package dispatch

import (
	"iter"
	"slices"

	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// maxLanes bounds the types that have a lane in one queue; tasks of further types wait
// in the first lane. A type with a policy always gets a lane.
const maxLanes = 256

// postpone is how long a blocked task of a type without a lane is put off.
const postpone types.Millis = 1000

// enterLane counts a task that has become ready into its lane.
func enterLane(s *state.State, q *state.Queue, t *state.Task) {
	q.Ready++
	t.Lane = 0
	caller, application := callerOfLane(s, t, q)
	stalled := IsStalledRetry(s, t)
	needsLane := t.Limits() != "" || caller != 0 || stalled
	if !q.Shared && !needsLane {
		return
	}
	name := LimitOf(s, t, q)
	if !needsLane && (name == "" || !limited(s, name)) {
		return
	}
	i := slices.IndexFunc(q.Lanes, func(l state.Lane) bool {
		return l.Limit == name && l.Caller == caller && l.Application == application && l.Stalled == stalled
	})
	if i < 0 && len(q.Lanes) >= maxLanes && !needsLane && !q.HasLane(name) {
		return
	}
	if i < 0 {
		if !q.HasLane(name) {
			l := MutLimit(s, TypeLimit(name))
			l.Lanes = append(slices.Clip(l.Lanes), q.ID)
		}
		i = len(q.Lanes)
		q.Lanes = append(q.Lanes, state.Lane{N: freeLane(q.Lanes), Limit: name, Caller: caller, Application: application, Stalled: stalled, Clock: typeClock(q, name, nil)})
	}
	if caller != 0 {
		if fn, ok := s.FunctionTask(s.ExecOf(t)); ok {
			q.Lanes[i].FunctionQueue = fn.Queue
		}
		if q.Lanes[i].Ready == 0 {
			q.Lanes[i].Successor = successorOf(s, q, &q.Lanes[i])
		}
	}
	q.Lanes[i].Ready++
	t.Lane = q.Lanes[i].N
}

// leaveLane is the reverse of enterLane. A lane without a task goes.
func leaveLane(s *state.State, q *state.Queue, t *state.Task) {
	q.Ready--
	if t.Lane == 0 {
		return
	}
	x := q.Lane(t.Lane)
	if x.Ready--; x.Ready > 0 {
		return
	}
	name := x.Limit
	if q.Lanes = slices.DeleteFunc(q.Lanes, func(x state.Lane) bool { return x.N == t.Lane }); q.HasLane(name) {
		return
	}
	l := MutLimit(s, TypeLimit(name))
	l.Lanes = slices.DeleteFunc(slices.Clone(l.Lanes), func(id state.QueueID) bool { return id == q.ID })
	if s.Since(IdleLimitsAreRemoved) {
		touchLimit(s, l.Name)
	}
}

// freeLane is the lowest number from 1 that no lane has.
func freeLane(lanes []state.Lane) uint32 {
	if len(lanes) == 0 {
		return 1
	}
	used := make([]bool, len(lanes)+1)
	for _, l := range lanes {
		if int(l.N) <= len(used) {
			used[l.N-1] = true
		}
	}
	return uint32(slices.Index(used, false)) + 1
}

// changeLane moves a task out of the first lane, whose limit did not count when it
// came: into the lane of its type, or off for a while where there are too many.
func changeLane(s *state.State, t *state.Task) {
	t = s.Tasks.Mut(t)
	rank := t.Rank
	unfile(s, t)
	t.Place = state.PlaceReady
	q, _ := s.Queues.Get(t.Queue)
	if name := LimitOf(s, t, q); len(q.Lanes) >= maxLanes && !q.HasLane(name) && len(TaskScope(s, name).Policies) == 0 {
		t.Place, t.Ready = state.PlaceDelayed, s.Now+postpone
	}
	t.Returned = true // it keeps its rank
	t.Rank = rank
	EnterPlace(s, t)
	t.Returned = false
}

// LanesOf returns the lanes of a task type, each with its queue.
func LanesOf(s *state.State, taskType string) iter.Seq2[*state.Queue, state.Lane] {
	return func(yield func(*state.Queue, state.Lane) bool) {
		l, ok := s.Limits.Get(TypeLimit(taskType))
		if !ok {
			return
		}
		for _, id := range l.Lanes {
			q, _ := s.Queues.Get(id)
			for _, in := range q.Lanes {
				if in.Limit == taskType && !yield(q, in) {
					return
				}
			}
		}
	}
}

// LimitOf names the type whose limits hold for a task. Jobs of the machine count
// against none.
func LimitOf(s *state.State, t *state.Task, q *state.Queue) string {
	switch {
	case t.Job != state.JobNone:
		return ""
	case !q.Shared:
		return q.Limit
	}
	return s.NodeOf(s.ExecOf(t), t.Node).Name
}

// limited says whether a type has any limit now.
func limited(s *state.State, name string) bool {
	t, ok := s.TaskTypes.Get(name)
	return ok && (t.Parsed.ConcurrentLimit > 0 || t.Parsed.RateLimit > 0)
}

// LanePermits returns the permits that all tasks of a type share: those of the type, and of its policies without a key.
// A policy that is held or recounting has none.
func LanePermits(s *state.State, taskType string) int {
	free := FreePermits(s, TypeLimit(taskType))
	for _, name := range TaskScope(s, taskType).Policies {
		p := PolicyNamed(s, name)
		if free = free.And(PolicyPermits(s, p)); p.Parsed.Key == nil {
			free = free.And(FreePermits(s, PolicyLimit(p.Parsed, "")))
		}
	}
	return free.Free
}

// LanesTakeTurns reports whether a queue has several types, and one with ready tasks is fair. Ranks would then let
// the backlog of one key starve the other types.
func LanesTakeTurns(s *state.State, q *state.Queue) bool {
	return q.Shared && slices.ContainsFunc(q.Lanes, func(l state.Lane) bool { return l.Keyed > 0 && IsFair(s, l.Limit) })
}

// IsFair reports whether a task type has a fair policy, or has inherited the order of one.
func IsFair(s *state.State, taskType string) bool {
	sc := TaskScope(s, taskType)
	return sc.Inherited != "" || len(sc.Policies) > 0 && PolicyNamed(s, sc.Policies[0]).Parsed.Fair
}
