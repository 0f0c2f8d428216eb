package dispatch

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A child with the key of an ancestor would wait forever if the ancestor had the last permit. The ancestor therefore
// lends its permit to one descendant at a time, which can lend it again. Other descendants need a free permit.
//
// A loan is stored like a limit of one: the parked table has its queue and its holder under state.LoanOf. A descendant
// waits both there and at its key, and takes whichever permit is free first.

// withOwnPermit returns the rule for an execution that needs no further permit. A concurrency of 0 still holds it.
func (r Rule) withOwnPermit() Rule {
	if r.Concurrency > 0 {
		r.Concurrency = def.Unlimited
	}
	return r
}

// LenderOf returns the nearest open ancestor that has the limit of e, or zero. It counts that ancestor at the limit
// if an earlier State version or an unfinished policy change has not done so.
func LenderOf(s *state.State, e *state.Execution) types.ExecID {
	if !s.Since(UniformAdmission) {
		return types.ExecID{}
	}
	for a := s.ParentOf(e); a != nil; a = s.ParentOf(a) {
		switch {
		case a.Status.Terminal():
		case a.QuotaState == state.QuotaHolds && !s.Sweeping():
			if a.Quota == e.Quota {
				return a.ID
			}
		case startLimitOf(s, a) == e.Quota:
			ReassignStartLimit(s, a.ID)
			return a.ID
		}
	}
	return types.ExecID{}
}

// BorrowerOf returns the execution that has borrowed the permit of a lender, or nil.
func BorrowerOf(s *state.State, lender types.ExecID) *state.Execution {
	id, ok := s.Parked.Get(state.ParkedKey{Limit: state.LoanOf(lender), Holds: true})
	if !ok {
		return nil
	}
	e, _ := s.Executions.Get(id)
	return e
}

// lend gives the permit of a lender to the first descendant that waits for it, unless it is already lent.
func lend(s *state.State, lender types.ExecID) {
	a, ok := s.Executions.Get(lender)
	if !ok || a.QuotaState != state.QuotaHolds || BorrowerOf(s, lender) != nil {
		return
	}
	if id, waiting := firstInGroup(s, state.ParkedKey{Limit: state.LoanOf(lender) + a.Quota}); waiting {
		e, _ := s.Executions.Get(id)
		setPermit(s, s.Executions.Mut(e), state.QuotaWaits, state.PermitLinks{Lender: lender, Borrowed: true})
		AdmitLater(s, a.Quota)
	}
}

// endLoan runs when a lender has given up its permit. A running borrower inherits that permit, which the lender may
// itself have borrowed. A borrower that has not begun returns to the queue.
func endLoan(s *state.State, lender types.ExecID, inherited state.PermitLinks) {
	switch e := BorrowerOf(s, lender); {
	case e == nil:
	case e.QuotaState == state.QuotaHolds:
		setPermit(s, s.Executions.Mut(e), state.QuotaHolds, inherited)
		if s.Since(DeadlocksIncludeBarriers) { // the queue now waits for the borrower, which may have a child in it
			SuspectDeadlock(s, e.Quota)
		}
	default:
		setPermit(s, s.Executions.Mut(e), state.QuotaWaits, state.PermitLinks{Lender: lender})
	}
}
