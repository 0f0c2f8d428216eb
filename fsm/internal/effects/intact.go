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
