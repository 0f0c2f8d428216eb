package dispatch

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// PlaceWorker decides where a record that a worker does will wait.
func PlaceWorker(s *state.State, r *state.Run, t *state.Task, n *def.Node, tt *def.TaskType, delay int64, jitter types.Millis) {
	t.Status = types.TaskStatusScheduled
	t.Queue = QueueFor(s, r.E, t, n, tt)
	t.Place, t.Ready = state.PlaceReady, s.Now
	if after := command.AddSeconds(s.Now, delay) + jitter; after > s.Now {
		t.Place, t.Ready = state.PlaceDelayed, after
	}
}

// EnterPlace files a record where its place says.
func EnterPlace(s *state.State, t *state.Task) {
	t = s.Tasks.Mut(t)
	switch t.Place {
	case state.PlaceReady:
		enterReady(s, t)
	case state.PlaceDelayed:
		if t.Queue != 0 {
			mutQueue(s, t.Queue).Delayed++
		}
	case state.PlaceLeased:
		mutQueue(s, t.Queue).Leased++
		s.Leases.Put(t.LeaseKey(), t.Lease)
		acquirePermits(s, t)
	case state.PlaceWaiting:
		if t.Awaited() {
			q, _ := s.Queues.Get(t.Queue)
			assignLimits(s, t, q)
			acquirePermits(s, t)
		}
	}
	ArmTask(s, t)
}

// LeavePlace takes an open record out of where it is, and ends its job.
func LeavePlace(s *state.State, t *state.Task) {
	unfile(s, t)
	dropJob(s, t)
	setLimits(s, t, "")
	t.Place, t.Grants, t.Granted = state.PlaceNone, 0, 0
}

// RequeueTask moves an open task from its current place to the ready tasks of its queue.
func RequeueTask(s *state.State, t *state.Task) {
	unfile(s, t)
	t.Place = state.PlaceReady
	EnterPlace(s, t)
}

// unfile takes an open record out of where it is, for another place.
func unfile(s *state.State, t *state.Task) {
	switch t.Place {
	case state.PlaceReady:
		leaveReady(s, t, false)
	case state.PlaceDelayed:
		if t.Queue != 0 {
			mutQueue(s, t.Queue).Delayed--
		}
	case state.PlaceLeased:
		mutQueue(s, t.Queue).Leased--
		s.Leases.Drop(t.LeaseKey())
		s.ChunkCounts.Drop(t.ID)
		releasePermits(s, t)
		t.Lease, t.Holder, t.Response = 0, command.Slot{}, 0
		if t.ShortLease != 0 {
			t.ShortLease, t.Granted = 0, 0
		}
	case state.PlaceWaiting:
		s.Waits.Drop(t.ID)
		s.Inbox.Drop(state.PullKey(t.ID))
		dropHook(s, t)
		if t.Awaited() {
			releasePermits(s, t)
		}
	}
}

// enterReady adds a task to its queue.
func enterReady(s *state.State, t *state.Task) {
	q := mutQueue(s, t.Queue)
	assignLimits(s, t, q)
	enterLane(s, q, t)
	switch {
	case t.Returned:
	case t.Rare != nil && t.Rare.Spared.Role == state.FollowsSpared:
		t.Rank = int64(t.Ready)
	default:
		t.Rank = int64(Turn(s, t) - types.Millis(s.ExecOf(t).Priority)*AgeStep)
	}
	if t.Limits().HasKey() {
		q.Lane(t.Lane).Keyed++
		enterWaitlist(s, t)
	} else {
		s.Ready.Put(t.ReadyKey(), state.None{})
	}
	for x := range EachLimit(t.Limits()) {
		l := MutLimit(s, x.Name)
		l.Waiting++
		touchLimit(s, x.Name)
		if x.FailsFast {
			_, others := FirstFailFast(s, x.Name)
			if s.FailFast.Put(state.FailFastKey{Limit: x.Name, Task: t.ID}, state.None{}); !others { // otherwise they have the item already
				failWaiting(s, l, RuleOf(s, x.Name).Policy)
			}
		}
	}
}

// leaveReady is the reverse of enterReady. served says that the task is being leased.
func leaveReady(s *state.State, t *state.Task, served bool) {
	q := mutQueue(s, t.Queue)
	if served && LanesTakeTurns(s, q) {
		q.NextLane = t.Lane + 1
	}
	if t.Limits().HasKey() {
		leaveWaitlist(s, t, served)
		q.Lane(t.Lane).Keyed--
	} else {
		s.Ready.Drop(t.ReadyKey())
	}
	for x := range EachLimit(t.Limits()) {
		l := MutLimit(s, x.Name)
		l.Waiting = state.AddCount(l.Waiting, -1)
		if len(l.Yielded) > 0 { // the permit may be reserved for this task
			refreshLimit(s, l, RuleOf(s, x.Name))
		}
		touchLimit(s, x.Name)
		if x.FailsFast {
			s.FailFast.Drop(state.FailFastKey{Limit: x.Name, Task: t.ID})
		}
	}
	leaveLane(s, q, t)
}

// dropJob ends the job of a record that leaves its place.
func dropJob(s *state.State, t *state.Task) {
	if t.Job == state.JobNone {
		return
	}
	e := s.Executions.Mut(s.ExecOf(t))
	e.Jobs = state.AddCount(e.Jobs, -1)
	t.Job = state.JobNone
	t.Queue, t.Rank, t.Ready = 0, 0, 0
	t.Loops.Verdict = state.VerdictNone
}

// dropHook takes the row of a record away that does not wait any more.
func dropHook(s *state.State, t *state.Task) {
	if s.Hooks.Len() == 0 || s.NodeOf(s.ExecOf(t), t.Node).Kind != def.AwaitWebhook {
		return
	}
	if l, _ := state.SubscriptionOf(t.Input.Bytes()); l.Paths != "" {
		s.Hooks.Drop(l.Key(t.ID))
	}
}
