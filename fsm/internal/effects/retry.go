package effects

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/types"
)

// Failure is a failure or a cancellation that a retry withdraws from the journal.
type Failure struct {
	Call
	// Entry is its journal number. It is 0 for an unfinished call that has only a Call.FirstFailure.
	Entry     uint32
	Unhandled bool // it has ended the function
	Selected  bool // the operator has named this call, and not only its step
}

// Mark holds the decisions of a retry about one call. The bits are stored.
type Mark uint8

// The bits of a Mark.
const (
	RunsAgain    Mark = 1 << iota // the call's failure is withdrawn, and it gets a new attempt
	AfterFailure                  // the call may depend on a withdrawn failure
	Handler                       // the code need not make the call again
	Deleted                       // the call is an undispatched part of an error handler, or an unfinished sleep
	selected
	Orphaned // the call that follows this value may have been prevented or deleted
)

// Marks has one Mark for each call id from From on. The zero value marks nothing.
type Marks struct {
	From uint32
	Bits []byte
}

// Has reports whether a call has a mark.
func (m Marks) Has(call uint32, mark Mark) bool {
	return call >= m.From && int(call-m.From) < len(m.Bits) && Mark(m.Bits[call-m.From])&mark != 0
}

func (m *Marks) set(call uint32, mark Mark) {
	if missing := int(call-m.From) + 1 - len(m.Bits); missing > 0 {
		m.Bits = append(m.Bits, make([]byte, missing)...)
	}
	m.Bits[call-m.From] |= byte(mark)
}

// MayHaveHandled reports whether c is an effect or a reply that may have reacted to a withdrawn failure.
func (m Marks) MayHaveHandled(c Call) bool {
	return m.Has(c.ID, AfterFailure) && !m.Has(c.ID, Deleted) && !c.Unstarted && (c.Kind.HasEffect() || c.Kind == def.CallReply)
}

// Retry is the result of AnalyzeRetry.
type Retry struct {
	Marks
	PassesHandler bool // MayHaveHandled is true for at least one call
	// OmitsReaction means that a failure does not run again, because its call reacted to another failure and cannot be held.
	OmitsReaction bool
	Rows          int

	oldest uint32 // the lowest journal number of a failure that this or an earlier retry withdraws, or 0
}

// AnalyzeRetry decides which failures of a function run again, and finds the calls that may depend on them. unfinished
// reports whether the end of the function has interrupted a call.
//
// A replay needs exact marks, so the analysis has no row limit. It reads the calls after the oldest failure twice.
func AnalyzeRetry(h History, failures []Failure, unfinished func(call uint32) bool) Retry {
	if len(failures) == 0 {
		return Retry{}
	}
	a := retryAnalysis{h: h, unfinished: unfinished}
	a.index(failures)
	for c := range a.dependents() {
		if !c.Unstarted {
			a.current.noteCall(c)
		}
	}
	for _, f := range failures {
		if f.Entry != 0 && (!f.Unhandled || a.current.calledAgain(f)) {
			a.continued.add(f.Branch, f.Entry)
		}
	}
	for c := range a.dependents() {
		a.mark(c)
	}
	return a.Retry
}

type retryAnalysis struct {
	Retry
	h          History
	unfinished func(call uint32) bool

	current   failureIndex
	earlier   failureIndex // the failures of the same calls that an earlier retry has withdrawn
	caught    failureIndex // those in current that did not end the function
	collected failureIndex // those in caught, and those in a batch, whose errors the code may have received as data
	continued failureIndex // those in current after which the code may have continued its ordinary work
}

func (a *retryAnalysis) index(failures []Failure) {
	a.From, a.oldest = math.MaxUint32, math.MaxUint32
	for _, f := range failures {
		a.From, a.oldest = min(a.From, f.ID), min(a.oldest, cmp.Or(f.FirstFailure, f.Entry))
	}
	for _, f := range failures {
		if f.FirstFailure != 0 {
			a.earlier.add(f.Branch, f.FirstFailure)
		}
		if f.Entry == 0 {
			continue
		}
		a.current.add(f.Branch, f.Entry)
		a.set(f.ID, RunsAgain)
		if f.Selected {
			a.set(f.ID, selected)
		}
		if !f.Unhandled {
			a.caught.add(f.Branch, f.Entry)
		}
		if !f.Unhandled || slices.ContainsFunc(f.Branch.Path, func(l types.BranchLevel) bool { return l.Item != 0 }) {
			a.collected.add(f.Branch, f.Entry)
		}
	}
}

// dependents yields the calls that may depend on a failure, newest first. If a call fails again, its handler reuses the
// old records and makes no new call, so those records count too.
func (a *retryAnalysis) dependents() iter.Seq[Call] {
	return func(yield func(Call) bool) {
		for c := range a.h.Descend() {
			if a.Rows++; c.ID <= a.From || c.After < a.oldest {
				return
			}
			if (a.current.affects(c) || c.AfterFailure && a.earlier.affects(c)) && !yield(c) {
				return
			}
		}
	}
}

func (a *retryAnalysis) mark(c Call) {
	a.set(c.ID, AfterFailure)
	declared := c.Branch.Handler && a.current.has(c.Branch.SeenFailure)
	inferred := !c.Strict && (!c.Branch.Known || a.reacted(c)) && a.current.affects(c) && !a.continued.affects(c)
	if declared || inferred {
		a.set(c.ID, Handler)
	}
	// The server holds an effect in a known branch. It starts any other call before the code asks for it, so it must omit a
	// possible refund or fallback.
	switch {
	case c.Kind == def.CallSleep && (a.reacted(c) || a.collected.affects(c)) && a.unfinished(c.ID) && a.h.Attempt(c.ID).ID == c.ID:
		a.set(c.ID, Deleted) // Repaired code could take this timer of a handler or a later item. The code starts a new one.
	case !a.reacted(c) && !a.collected.affects(c), a.Has(c.ID, selected):
	case c.PossibleRepeat, c.Branch.Known && c.Kind.HasEffect() && !a.unfinished(c.ID):
	case !a.unfinished(c.ID):
		a.OmitsReaction = a.OmitsReaction || a.Has(c.ID, RunsAgain)
		a.Bits[c.ID-a.From] &^= byte(RunsAgain)
	case !a.reacted(c):
	case (c.Kind.HasEffect() || c.Kind.ReadsInbox()) && a.h.Attempt(c.ID).ID == c.ID && !a.h.Dispatch(c.ID).Started:
		a.set(c.ID, Deleted)
	}
	a.PassesHandler = a.PassesHandler || a.MayHaveHandled(c)
}

// reacted reports whether the code had probably received a failure when it made the dependent call c.
func (a *retryAnalysis) reacted(c Call) bool {
	if !c.Branch.Known {
		return a.caught.affects(c)
	}
	return c.Branch.Joined || c.Branch.SeenFailure >= a.oldest
}
