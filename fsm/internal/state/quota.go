package state

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// QuotaState says how an execution stands to its quota. Stored.
type QuotaState uint8

// The values of QuotaState.
const (
	QuotaNone QuotaState = iota
	QuotaWaits
	QuotaHolds
)

// ParkedKey orders the executions of a key: first those that wait, by group and turn, and then the holders.
type ParkedKey struct {
	Limit LimitKey
	Holds bool
	Group waitGroup
	Turn  uint64
}

// waitGroup separates the waiting executions of a key, so that one group does not block another. It is stored.
type waitGroup uint8

// The groups of waiting executions.
const (
	GroupQueued   waitGroup = iota
	GroupBorrowed           // see PermitLinks.Borrowed
	GroupSkipped            // see PermitLinks.Skipped
)

func compareParked(a, b ParkedKey) int {
	if c := cmp.Compare(a.Limit, b.Limit); c != 0 || a.Holds == b.Holds {
		return cmp.Or(c, cmp.Compare(a.Group, b.Group), cmp.Compare(a.Turn, b.Turn))
	}
	if a.Holds {
		return 1
	}
	return -1
}

func parkedFields(f *store.Codec, k *ParkedKey, e *types.ExecID) {
	store.Str(f, 1, &k.Limit)
	f.Flag(2, &k.Holds)
	store.Num(f, 3, &k.Turn)
	command.ExecIDField(f, 4, e)
	store.Num(f, 5, &k.Group)
}

// QuotaKey returns the key of an execution's limit as the user wrote it.
func (s *State) QuotaKey(e *Execution) string {
	if e.Quota.OfPolicy() {
		_, key := e.Quota.Split()
		return key
	}
	return string(e.Quota[len(WorkflowLimit(s.PlanOf(e).Name, "")):])
}

// ParkedKey returns the key of the execution's row at its limit in the table Parked.
func (e *Execution) ParkedKey() ParkedKey {
	k := ParkedKey{Limit: e.Quota, Holds: e.QuotaState == QuotaHolds, Turn: e.QuotaTurn}
	switch p := e.Linked().Permit; {
	case p.Skipped:
		k.Group = GroupSkipped
	case p.Borrowed && !k.Holds:
		k.Group = GroupBorrowed
	}
	return k
}

// OwnsPermit reports whether e counts against the concurrency of its limit.
func (e *Execution) OwnsPermit() bool { return e.QuotaState == QuotaHolds && !e.Borrows() }

// PermitLinks is the part of an execution's state at its limit that few executions need.
type PermitLinks struct {
	Lender types.ExecID // the nearest ancestor with the same key; zero once the execution has a permit of its own
	// Borrowed means that it has the lender's permit. It may still wait for the rate limit or a hold.
	Borrowed bool
	// Skipped means that it was paused when its turn came. It has no lender then.
	Skipped bool
}

func (p *PermitLinks) fields(f *store.Codec) {
	command.ExecIDField(f, 30, &p.Lender)
	f.Flag(31, &p.Borrowed)
	f.Flag(32, &p.Skipped)
}

// Borrows reports whether e has the permit of an ancestor.
func (e *Execution) Borrows() bool { return e.Links != nil && e.Links.Permit.Borrowed }

// LoanOf returns the key under which the table Parked lists the descendants that share a lender's permit.
func LoanOf(lender types.ExecID) LimitKey { return LimitKey(command.Join("\xfb", lender.String())) }

// LoanKey returns the row of an execution at its lender, and whether it has one.
func (e *Execution) LoanKey() (ParkedKey, bool) {
	switch p := e.Linked().Permit; {
	case p.Lender.IsZero():
		return ParkedKey{}, false
	case p.Borrowed:
		return ParkedKey{Limit: LoanOf(p.Lender), Holds: true}, true
	default:
		return ParkedKey{Limit: LoanOf(p.Lender) + e.Quota, Turn: e.QuotaTurn}, true
	}
}

// NeverQueues reports whether e is stopping or undoing work. It takes a permit at once, even above the limit.
func (e *Execution) NeverQueues() bool { return e.Undoes || e.Canceling() }
