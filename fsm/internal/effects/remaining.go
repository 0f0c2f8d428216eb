package effects

import (
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/types"
)

// Outcome describes how certain a remaining effect is. The numbers are stored.
type Outcome uint8

// The values of Outcome.
const (
	OutcomeCompleted      Outcome = 1 + iota // the call has completed
	OutcomeUnknown                           // the call was dispatched, and has not completed
	OutcomePossiblyUndone                    // a registered compensation has run, but it does not identify its call
)

// String returns the name that the API uses.
func (o Outcome) String() string {
	return [...]string{"", "COMPLETED", "UNKNOWN", "POSSIBLY_UNDONE"}[o]
}

// Effect is a call whose effect remains.
type Effect struct {
	Call    uint32
	Outcome Outcome
}

// Irreversible reports whether an open function has started an effect that declares no compensation.
func Irreversible(h History, limit int) (a Answer, cost int) {
	w, s := treeWalk{limit: limit, budget: limit}, scan{limit: limit}
	for c := range h.Descend() {
		if !s.next(c.ID) {
			break
		}
		if !c.Declares && w.tookEffect(h, c) {
			return Yes, w.cost + s.rows/RowsPerUnit
		}
	}
	return s.finished(No).Answer, w.cost + s.rows/RowsPerUnit
}

// Remaining returns up to most of the newest effects of a finished function, oldest first. It omits the calls for which skip
// returns true. It reads as many of the function's own calls as necessary, and limit bounds the analysis of its children.
func Remaining(h History, skip func(Call) bool, most, limit int) (list []Effect, cost int) {
	w, s := treeWalk{limit: limit, budget: limit}, scan{limit: math.MaxInt}
	registered := false // Compensations are the newest calls, so the loop reads them first.
	for c := range h.Descend() {
		if !s.next(c.ID) || len(list) == most {
			break
		}
		completed := c.Kind.HasEffect() && h.Attempt(c.ID).Status == types.TaskStatusCompleted
		switch {
		case c.Compensation:
			registered = registered || completed && !c.Targeted
		case !w.tookEffect(h, c), skip(c):
		case registered && !c.Declares:
			list = append(list, Effect{c.ID, OutcomePossiblyUndone})
		case completed:
			list = append(list, Effect{c.ID, OutcomeCompleted})
		default:
			list = append(list, Effect{c.ID, OutcomeUnknown})
		}
	}
	slices.Reverse(list)
	return list, w.cost + s.rows/RowsPerUnit
}

// tookEffect reports whether a call may have changed something outside its execution. It ignores the call's compensation.
func (w *treeWalk) tookEffect(h History, c Call) bool {
	if !c.startedEffect() || c.Compensation {
		return false
	}
	t, d := h.Attempt(c.ID), h.Dispatch(c.ID)
	if c.Kind <= def.CallTask {
		return !d.Pure && Stands(t, d, false)
	}
	if t.Status == types.TaskStatusCompleted {
		return true
	}
	if child, ok := h.Child(c.ID); ok && child.Execution().Request && child.Execution().Status.Terminal() {
		return d.RequestRead
	}
	return c.Kind == def.CallChild && w.child(h, c).Possible()
}
