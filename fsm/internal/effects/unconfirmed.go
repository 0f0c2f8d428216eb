package effects

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/types"
)

// MayLeaveEffect reports whether a call was dispatched, and no declared compensation covers it. ended means that its
// execution has finished. It does not allocate.
func (c Call) MayLeaveEffect(t Attempt, d Dispatch, ended bool) bool {
	switch c.Kind {
	case def.CallChild: // A child that does not complete runs its own compensations.
		return !c.Declares && c.Undoes == 0 && (t.Status == types.TaskStatusCompleted || !t.Status.Terminal() && d.HasChild || d.RequestRead)
	case def.CallStep, def.CallTask:
		// A termination lists the compensations before the attempts that it cancels have recorded theirs.
		covered := c.Declares && (c.Recorded || !ended)
		return d.Started && !d.Pure && !c.Compensation && !covered
	}
	return false
}

// UnconfirmedQuery holds the arguments of Unconfirmed.
type UnconfirmedQuery struct {
	Acted uint32   // the code has acted on the results up to this journal number
	Known []uint32 // ascending ids of the calls to omit
	Most  int      // the maximum number of ids to return
	// Outstanding is an upper bound for the number of open effects and of results after Acted.
	Outstanding int
}

// Unconfirmed finds the calls that may have left an effect, and on whose outcome the function has not acted. It returns
// their ids, newest first. If the answer is Unknown, older calls may be missing.
func Unconfirmed(h History, q UnconfirmedQuery, limit Limit) (r Result, ids []uint32) {
	s, ended := scan{}, h.Execution().Status.Terminal()
	for c := range h.Descend() {
		if !s.nextWithin(limit, c.ID, q.Outstanding > 0) || len(ids) == q.Most {
			break
		}
		t := h.Attempt(c.ID)
		if t.Entry > q.Acted || c.Kind.HasEffect() && !t.Status.Terminal() {
			q.Outstanding--
		}
		if t.Entry != 0 && t.Entry <= q.Acted || !c.Kind.HasEffect() {
			continue
		}
		if _, known := slices.BinarySearch(q.Known, c.ID); !known && c.MayLeaveEffect(t, h.Dispatch(c.ID), ended) {
			ids = append(ids, c.ID)
		}
	}
	return s.finished(answerOf(len(ids) > 0)), ids
}
