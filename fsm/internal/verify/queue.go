package verify

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// verifyQueues recounts queues and limits.
func verifyQueues(s *state.State) error {
	type counts struct{ ready, delayed, leased uint32 }
	queues := map[state.QueueID]counts{}
	limits := map[string]uint32{}
	for _, t := range s.Tasks.All() {
		c := queues[t.Queue]
		switch {
		case t.Place == state.PlaceReady:
			c.ready++
		case t.Place == state.PlaceDelayed && t.Queue != 0:
			c.delayed++
		case t.Place == state.PlaceLeased:
			c.leased++
		}
		if q, ok := s.Queues.Get(t.Queue); ok && (t.Place == state.PlaceLeased || t.Awaited()) {
			limits[dispatch.LimitOf(s, t, q)]++
		}
		queues[t.Queue] = c
	}
	for id, q := range s.Queues.All() {
		if queues[id] != (counts{q.Ready, q.Delayed, q.Leased}) {
			return state.InvariantError("queue ", string(q.Name), ": counts differ from a recount")
		}
	}
	for name, l := range s.Limits.All() {
		if n := limits[string(name)]; name.Kind() == state.LimitOfType && n != l.Inflight {
			return state.InvariantError("limit ", name.String(), ": inflight is ", command.Itoa(int64(l.Inflight)), ", recounted ", command.Itoa(int64(n)))
		}
	}
	return cmp.Or(verifyLanes(s), Rates(s), Parked(s), verifyCache(s),
		verifyDormant(s), verifyRetention(s), verifySchedules(s), verifyReceivers(s), verifyPublished(s))
}

// verifyLanes recounts the lanes of shared queues and who knows of them.
func verifyLanes(s *state.State) error {
	type laneOf struct {
		queue state.QueueID
		lane  uint32
	}
	counted := map[laneOf]uint32{}
	for k := range s.Ready.All() {
		counted[laneOf{k.Queue, k.Lane}]++
	}
	lanes, known := 0, 0
	for id, q := range s.Queues.All() {
		rest, types := q.Ready, map[string]bool{}
		for _, l := range q.Lanes {
			if l.Ready == 0 || counted[laneOf{id, l.N}]+l.Keyed != l.Ready || l.N == 0 {
				return state.InvariantError("queue ", string(q.Name), ": lane of ", l.Limit, " differs from a recount")
			}
			rest -= l.Ready
			types[l.Limit] = true
		}
		lanes += len(types)
		if counted[laneOf{id, 0}] != rest {
			return state.InvariantError("queue ", string(q.Name), ": has ready tasks in no lane")
		}
	}
	for name, l := range s.Limits.All() {
		for _, id := range l.Lanes {
			q, ok := s.Queues.Get(id)
			if !ok || !q.HasLane(string(name)) {
				return state.InvariantError("limit ", name.String(), ": names a queue without a lane of it")
			}
			known++
		}
	}
	if lanes != known {
		return state.InvariantError("a lane is not known to its limit")
	}
	return nil
}

// Rates checks that no window has more leases than allowed and that a type whose
// window is full is woken in time.
func Rates(s *state.State) error {
	for name, l := range s.Limits.All() {
		if len(l.Grants) > dispatch.MaxGrants {
			return state.InvariantError("limit ", name.String(), ": remembers too many leases")
		}
		for i := 1; i < len(l.Grants); i++ {
			if l.Grants[i].At <= l.Grants[i-1].At {
				return state.InvariantError("limit ", name.String(), ": leases do not ascend")
			}
		}
		window := dispatch.RatePermits(s, l, dispatch.RuleOf(s, name))
		switch free, next := window.Free, window.Until; {
		case name.Kind() != state.LimitOfType: // see verifyLimitIsSettled
		case free == 0 && l.Due.At != next:
			return state.InvariantError("limit ", name.String(), ": is blocked and its timer is not at ", command.Itoa(int64(next)))
		case free != 0 && l.Due.At > s.Now:
			return state.InvariantError("limit ", name.String(), ": is free and has a timer")
		}
	}
	return nil
}

// Parked matches executions and their rows, and recounts the parts that are held.
func Parked(s *state.State) error {
	held := map[state.LimitKey]uint32{}
	n := 0
	for id, e := range s.Executions.All() {
		if e.QuotaState == state.QuotaNone {
			continue
		}
		n++
		if k, ok := e.LoanKey(); ok {
			if n++; !loanIsValid(s, e, k) {
				return state.InvariantError("execution ", id.String(), ": its loan does not match its lender")
			}
		}
		row, ok := s.Parked.Get(e.ParkedKey())
		_, counted := s.Limits.Get(e.Quota)
		switch {
		case !ok || row != id:
			return state.InvariantError("execution ", id.String(), ": its quota has no row of it")
		case e.Status.Terminal():
			return state.InvariantError("execution ", id.String(), ": has ended and stands in a quota")
		case !counted:
			return state.InvariantError("execution ", id.String(), ": counts against a limit without a row")
		case e.OwnsPermit():
			held[e.Quota]++
		case e.QuotaState == state.QuotaWaits && e.ParkedTask == 0 && !e.RevivalPending():
			return state.InvariantError("execution ", id.String(), ": waits for its quota without a record")
		}
	}
	if s.Parked.Len() != n {
		return state.InvariantError("a row of a quota has no execution")
	}
	for name, l := range s.Limits.All() {
		if name.CountsExecutions() && held[name] != l.Inflight {
			return state.InvariantError("quota ", name.String(), ": inflight is ", command.Itoa(int64(l.Inflight)), ", recounted ", command.Itoa(int64(held[name])))
		}
	}
	return nil
}

// loanIsValid reports whether a borrower's lender holds a permit, and whether a waiter's lender has none to lend.
func loanIsValid(s *state.State, e *state.Execution, k state.ParkedKey) bool {
	lender, ok := s.Executions.Get(e.Links.Permit.Lender)
	holds := ok && lender.QuotaState == state.QuotaHolds && lender.Quota == e.Quota
	if id, _ := s.Parked.Get(k); id != e.ID || e.Borrows() {
		return id == e.ID && holds
	}
	return e.QuotaState == state.QuotaWaits && (!holds || dispatch.BorrowerOf(s, lender.ID) != nil)
}
