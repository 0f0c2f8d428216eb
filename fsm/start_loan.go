package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// A child with the key of an ancestor would wait forever if the ancestor had the last permit. The ancestor therefore
// lends its permit to one descendant at a time, which can lend it again. Other descendants need a free permit.
//
// A loan is stored like a limit of one: the parked table has its queue and its holder under loanOf. A descendant
// waits both there and at its key, and takes whichever permit is free first.

// permitLinks is the part of an execution's state at its limit that few executions need.
type permitLinks struct {
	lender ExecID // the nearest ancestor with the same key; zero once the execution has a permit of its own
	// borrowed means that it has the lender's permit. It may still wait for the rate limit or a hold.
	borrowed bool
	// skipped means that it was paused when its turn came. It has no lender then.
	skipped bool
}

func (p *permitLinks) fields(f *store.Codec) {
	execID(f, 30, &p.lender)
	f.Flag(31, &p.borrowed)
	f.Flag(32, &p.skipped)
}

func (e *execution) borrows() bool { return e.links != nil && e.links.permit.borrowed }

func loanOf(lender ExecID) limitKey { return limitKey(join("\xfb", lender.String())) }

// loanKey returns the row of an execution at its lender, and whether it has one.
func (e *execution) loanKey() (parkedKey, bool) {
	switch p := e.linked().permit; {
	case p.lender.IsZero():
		return parkedKey{}, false
	case p.borrowed:
		return parkedKey{limit: loanOf(p.lender), holds: true}, true
	default:
		return parkedKey{limit: loanOf(p.lender) + e.quota, turn: e.quotaTurn}, true
	}
}

// withOwnPermit returns the rule for an execution that needs no further permit. A concurrency of 0 still holds it.
func (r rule) withOwnPermit() rule {
	if r.concurrency > 0 {
		r.concurrency = def.Unlimited
	}
	return r
}

// lenderOf returns the nearest open ancestor that has the limit of e, or zero. It counts that ancestor at the limit
// if an earlier State version or an unfinished policy change has not done so.
func (s *State) lenderOf(e *execution) ExecID {
	if !s.since(uniformAdmission) {
		return ExecID{}
	}
	for a := s.parentOf(e); a != nil; a = s.parentOf(a) {
		switch {
		case a.status.Terminal():
		case a.quotaState == quotaHolds && !s.sweeping():
			if a.quota == e.quota {
				return a.id
			}
		case s.startLimitOf(a) == e.quota:
			s.reassignStartLimit(a.id)
			return a.id
		}
	}
	return ExecID{}
}

// borrowerOf returns the execution that has borrowed the permit of a lender, or nil.
func (s *State) borrowerOf(lender ExecID) *execution {
	id, ok := s.parked.Get(parkedKey{limit: loanOf(lender), holds: true})
	if !ok {
		return nil
	}
	e, _ := s.executions.Get(id)
	return e
}

// lend gives the permit of a lender to the first descendant that waits for it, unless it is already lent.
func (s *State) lend(lender ExecID) {
	a, ok := s.executions.Get(lender)
	if !ok || a.quotaState != quotaHolds || s.borrowerOf(lender) != nil {
		return
	}
	if id, waiting := s.firstInGroup(parkedKey{limit: loanOf(lender) + a.quota}); waiting {
		e, _ := s.executions.Get(id)
		s.setPermit(s.executions.Mut(e), quotaWaits, permitLinks{lender: lender, borrowed: true})
		s.admitLater(a.quota)
	}
}

// endLoan runs when a lender has given up its permit. A running borrower inherits that permit, which the lender may
// itself have borrowed. A borrower that has not begun returns to the queue.
func (s *State) endLoan(lender ExecID, inherited permitLinks) {
	switch e := s.borrowerOf(lender); {
	case e == nil:
	case e.quotaState == quotaHolds:
		s.setPermit(s.executions.Mut(e), quotaHolds, inherited)
		if s.since(deadlocksIncludeBarriers) { // the queue now waits for the borrower, which may have a child in it
			s.suspectDeadlock(e.quota)
		}
	default:
		s.setPermit(s.executions.Mut(e), quotaWaits, permitLinks{lender: lender})
	}
}
