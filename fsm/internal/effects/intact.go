package effects

import (
	"iter"
	"math"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/types"
)

// Intact reports whether a finished function can start again with the same idempotency keys. That requires that no
// effect was undone, and that no argument depends on the time or on the execution's id. Only State version 13 uses it.
//
// failures yields the unsuccessful attempts. passesID reports whether a call's arguments may contain the execution's id.
func Intact(h History, failures iter.Seq[Attempt], passesID func(call uint32) bool, limit int) Result {
	x := h.Execution()
	if !x.Function || !x.Status.Terminal() || x.Reviving || x.EarlierRounds || x.UndoStarted || x.FailedCompensations {
		return Result{Answer: No}
	}
	s, firstFailure := scan{limit: limit}, uint32(math.MaxUint32)
	for t := range failures {
		if !s.next(t.ID) {
			break
		}
		if t.Entry != 0 && !t.Superseded {
			firstFailure = min(firstFailure, t.Entry)
		}
	}
	for c := range h.Ascend(0) {
		if !s.next(c.ID) {
			break
		}
		varies := c.Kind == def.CallValue && c.Name == "now" || x.Status != types.Completed && c.Kind.HasEffect() && passesID(c.ID)
		cleansUp := c.Compensation || c.Shielded || c.After >= firstFailure
		if varies || c.startedEffect() && (cleansUp || c.Kind == def.CallStart || c.Kind == def.CallChild && !c.ChildIntact) {
			return s.decided(No, c)
		}
	}
	// A function that has raised its own error may have undone its work first.
	if s.rows > limit || x.Status == types.Failed && !x.FailedByCall {
		return s.finished(Unknown)
	}
	return s.finished(Yes)
}

// NothingUndone reports whether only an error handler can have undone an effect of a finished function. It passes each
// possible handler to visit. Unlike Intact, it ignores whether a new run would pass the same arguments.
func NothingUndone(h History, limit int, visit func(Call)) Result {
	x := h.Execution()
	if x.Reviving || x.UndoStarted || x.FailedCompensations {
		return Result{Answer: No}
	}
	var failures failureIndex
	s, started := scan{limit: limit}, 0
	for c := range h.Ascend(0) {
		if !s.next(c.ID) {
			break
		}
		if c.startedEffect() {
			if started++; c.Compensation {
				return s.decided(No, c)
			}
			if failures.affects(c) {
				visit(c)
			}
		}
		switch t := h.Attempt(c.ID); {
		case t.Entry == 0 && !c.Kind.Immediate(): // The function may have dropped the call after any later result.
			failures.add(c.Branch, c.After+1)
		case c.Kind == def.CallCancellation, !t.Status.Successful():
			failures.add(c.Branch, t.Entry)
		}
	}
	// A function that has raised its own error may have undone its work first.
	return s.finished(answerOf(x.Status != types.Failed || x.FailedByCall || started < 2))
}
