package dispatch

import (
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A rateLimitConfig or a policy limits the running executions of each key. The table Parked has a row for each
// execution that holds a permit or waits for one. Admit requests a permit, and MoveStatus releases it when the
// execution ends.

// AdmitNext gives a free permit to the next execution, or skips that execution if it is paused. It reports whether
// the queue has moved.
func AdmitNext(s *state.State, limit state.LimitKey) bool {
	id, ok := FirstParked(s, limit)
	if !ok {
		return false
	}
	e, _ := s.Executions.Get(id)
	l, r := MutLimit(s, limit), StartRule(s, limit, e)
	if StartPermits(s, l, r, id).Free == 0 {
		return false
	}
	e = s.Executions.Mut(e)
	if e.Status == types.Paused && s.Since(UniformAdmission) {
		lender := e.Linked().Permit.Lender
		setPermit(s, e, state.QuotaWaits, state.PermitLinks{Skipped: true})
		lend(s, lender)
		AdmitLater(s, limit)
		return true
	}
	GrantPermit(s, e)
	s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemAdmit, Exec: e.ID})
	return true
}

// ItemAdmitMore starts the parked executions of the limit in the item's cursor, as far as it has permits.
const ItemAdmitMore state.ItemKind = 83

// AdmitLater starts an ItemAdmitMore if an execution is parked at the limit.
func AdmitLater(s *state.State, k state.LimitKey) {
	if _, waiting := FirstParked(s, k); waiting {
		s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: ItemAdmitMore, Cursor: string(k)})
	}
}

// AdmitMore runs an ItemAdmitMore within the work budget, and reports whether it has queued the item again.
func AdmitMore(s *state.State, i state.Item) (again bool) {
	k := state.LimitKey(i.Cursor)
	for AdmitNext(s, k) {
		if s.Spend(1); s.Scratch.Steps <= 0 {
			s.Push(i)
			return true
		}
	}
	cancelOldest(s, k)
	touchLimit(s, k)
	return false
}

// setPermit changes the state of an execution at its limit, together with its rows and the limit's count.
func setPermit(s *state.State, e *state.Execution, quotaState state.QuotaState, permit state.PermitLinks) {
	l := MutLimit(s, e.Quota)
	if e.QuotaState != state.QuotaNone {
		s.Parked.Drop(e.ParkedKey())
	}
	if k, ok := e.LoanKey(); ok {
		s.Parked.Drop(k)
	}
	if e.OwnsPermit() {
		l.Inflight = state.AddCount(l.Inflight, -1)
	}
	if e.QuotaState = quotaState; permit != e.Linked().Permit {
		s.Link(e, func(l *state.Links) { l.Permit = permit })
	}
	if quotaState != state.QuotaNone {
		s.Parked.Put(e.ParkedKey(), e.ID)
	}
	if k, ok := e.LoanKey(); ok {
		s.Parked.Put(k, e.ID)
	}
	if e.OwnsPermit() {
		l.Inflight++
	}
}

// parkAt adds an execution to the queue of its limit, and to that of its lender.
func parkAt(s *state.State, e *state.Execution, turn uint64) {
	lender := LenderOf(s, e)
	e.QuotaTurn = turn
	setPermit(s, e, state.QuotaWaits, state.PermitLinks{Lender: lender})
	touchLimit(s, e.Quota)
	lend(s, lender)
}

// GrantPermit lets a waiting execution hold a permit, and counts it against the rate.
func GrantPermit(s *state.State, e *state.Execution) {
	noteGrant(s, MutLimit(s, e.Quota), StartRule(s, e.Quota, e))
	holdQuota(s, e)
}

// holdQuota makes an execution a holder of its limit, without checking any rule.
func holdQuota(s *state.State, e *state.Execution) {
	switch {
	case !s.Since(UniformAdmission): // holders get a new turn
		setPermit(s, e, state.QuotaNone, state.PermitLinks{})
		s.NextTie++
		e.QuotaTurn = s.NextTie
	case e.QuotaState == state.QuotaNone:
		s.NextTie++
		parkAt(s, e, s.NextTie)
	default:
		touchLimit(s, e.Quota)
	}
	var permit state.PermitLinks
	if e.Borrows() {
		permit = e.Links.Permit
	}
	setPermit(s, e, state.QuotaHolds, permit)
	lend(s, e.ID)
	if leaveBurst(s, e); e.NextSerial > 1 && e.ParkedTask == 0 { // it may already have children
		SuspectDeadlock(s, e.Quota)
	}
}

// leaveLimit removes an execution from the holders or the queue of its limit, and admits no successor.
func leaveLimit(s *state.State, e *state.Execution) {
	permit := e.Linked().Permit
	setPermit(s, e, state.QuotaNone, state.PermitLinks{})
	e.QuotaTurn = 0
	endLoan(s, e.ID, permit)
}

// releaseQuota gives up the permit of an execution or its position in the queue. The next execution begins in a
// separate agenda item.
func releaseQuota(s *state.State, e *state.Execution) {
	if e.QuotaState == state.QuotaNone {
		return
	}
	held, lender := e.QuotaState == state.QuotaHolds, e.Linked().Permit.Lender
	leaveLimit(s, e)
	lend(s, lender)
	switch touchLimit(s, e.Quota); {
	case e.Quota.OfPolicy():
		leaveBurst(s, e)
		AdmitLater(s, e.Quota)
	case held:
		AdmitNext(s, e.Quota)
	}
}

// FirstParked returns the execution that is next at a limit. A debounced execution lets the one after it pass.
func FirstParked(s *state.State, limit state.LimitKey) (types.ExecID, bool) {
	if id, ok := firstInGroup(s, state.ParkedKey{Limit: limit, Group: state.GroupBorrowed}); ok {
		return id, true
	}
	id, ok := firstInGroup(s, state.ParkedKey{Limit: limit})
	if ok && s.Since(UniformAdmission) && debouncedUntil(LimitOrUnused(s, limit), RuleOf(s, limit).Policy, id) > s.Now {
		e, _ := s.Executions.Get(id)
		if second, ok := firstInGroup(s, state.ParkedKey{Limit: limit, Turn: e.QuotaTurn + 1}); ok {
			return second, true
		}
	}
	return id, ok
}

// firstInGroup returns the first waiting execution of a group, from a turn on.
func firstInGroup(s *state.State, from state.ParkedKey) (types.ExecID, bool) {
	for k, id := range s.Parked.From(from) {
		if k.Limit == from.Limit && !k.Holds && k.Group == from.Group {
			return id, true
		}
		break
	}
	return types.ExecID{}, false
}

// parkedCount returns the number of executions that wait at a limit.
func parkedCount(s *state.State, limit state.LimitKey) int {
	return s.Parked.Rank(state.ParkedKey{Limit: limit, Holds: true}) - s.Parked.Rank(state.ParkedKey{Limit: limit})
}

// DropParked takes away the record that stands for the first. An execution that ends
// before its turn has not begun: it has no record.
func DropParked(s *state.State, e *state.Execution) {
	t, ok := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: e.ParkedTask})
	e.ParkedTask = 0
	if !ok || t.Place != state.PlaceParked {
		return
	}
	e.Open, e.OpenAll = state.AddCount(e.Open, -1), state.AddCount(e.OpenAll, -1)
	s.Latest.Drop(state.LatestKey{Exec: e.ID, Ref: t.Ref})
	DiscardTask(s, t)
}

// RetuneQuota lets executions begin that a changed definition has room for.
func RetuneQuota(s *state.State, definition string) {
	prefix := state.WorkflowLimit(definition, "")
	for k := range s.Parked.From(state.ParkedKey{Limit: prefix}) {
		if k.Limit.HasPrefix(prefix) {
			s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemQuota, Reason: definition})
		}
		return
	}
}

// RetuneMoreQuotas admits waiting executions at each key of a definition, from the item's cursor on. It reports whether
// it has queued the item again.
func RetuneMoreQuotas(s *state.State, i state.Item) (again bool) {
	prefix := state.WorkflowLimit(i.Reason, "")
	at := state.ParkedKey{Limit: state.WorkflowLimit(i.Reason, i.Cursor)}
	for {
		var limit state.LimitKey
		for k := range s.Parked.From(at) {
			limit = k.Limit
			break
		}
		if !limit.HasPrefix(prefix) {
			return false
		}
		for s.Scratch.Steps > 0 && AdmitNext(s, limit) {
			s.Spend(1)
		}
		s.Spend(1)
		SuspectDeadlock(s, limit)
		if s.Scratch.Steps <= 0 {
			i.Cursor = string(limit[len(prefix):])
			s.Push(i)
			return true
		}
		at = state.ParkedKey{Limit: limit, Holds: true, Turn: 1<<64 - 1}
	}
}

// ExecutionsAhead returns the number of executions that precede e in the queue of its limit.
func ExecutionsAhead(s *state.State, e *state.Execution) int {
	k := e.ParkedKey()
	if k.Group == state.GroupSkipped {
		k.Group = state.GroupQueued
	}
	return s.Parked.Rank(k) - s.Parked.Rank(state.ParkedKey{Limit: e.Quota, Group: k.Group})
}
