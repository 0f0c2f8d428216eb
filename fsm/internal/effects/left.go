package effects

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/types"
)

// Left returns the answer of the function Left, if that requires no call to be read. It does not allocate.
func (x Execution) Left() (a Answer, decided bool) {
	switch {
	case x.FailedCompensations, x.RequestRead:
		return Yes, true
	case !x.Function, x.Reviving && x.IgnoreReviving:
		return No, true
	case x.Status == types.Completed:
		return Yes, true
	}
	return Unknown, x.EarlierRounds || x.Reviving
}

// Left reports whether a function or a descendant has had an effect that no compensation has undone. A registered
// compensation does not identify its effect, so one that has run counts for all effects.
//
// limit bounds the rows of each execution. Left also returns its cost in units of work, and visits no further child
// once that cost exceeds budget.
func Left(h History, limit, budget int) (r Result, cost int) {
	w := treeWalk{limit: limit, budget: budget}
	r = w.execution(h)
	r.Rows = w.rows
	return r, w.cost
}

// treeWalk holds the limits and the totals of Left for a tree of executions.
type treeWalk struct {
	limit, budget int
	rows, cost    int
}

func (w *treeWalk) execution(h History) Result {
	if a, decided := h.Execution().Left(); decided {
		return Result{Answer: a}
	}
	s, r := scan{limit: w.limit}, Result{Answer: No}
	for c := range h.Descend() {
		if !s.next(c.ID) {
			break
		}
		if c.Compensation && !c.Targeted {
			r = Result{Answer: No, Call: c}
			break
		}
		if r.Possible() {
			continue
		}
		if a := w.call(h, c); a.Possible() {
			r = Result{Answer: a, Call: c}
		}
	}
	if r.Answer == No && s.rows > s.limit {
		r.Answer = Unknown
	}
	w.rows += s.rows
	w.cost += s.rows / RowsPerUnit
	return r
}

func (w *treeWalk) call(h History, c Call) Answer {
	switch {
	case c.Kind == def.CallChild && c.Declares && h.Attempt(c.ID).Status != types.TaskStatusCompleted:
		return w.child(h, c) // The declared compensation covers only a completed child.
	case !c.Kind.HasEffect(), c.Compensation, c.Declares, c.Staged:
		return No
	}
	if a := w.child(h, c); a.Possible() {
		return a
	}
	switch t := h.Attempt(c.ID); {
	case t.Status == types.TaskStatusCompleted:
		return Yes
	case c.Kind <= def.CallTask && (t.Retry || t.Leased && t.Status != types.TaskStatusFailedTerminal) && h.InMethod():
		return Unknown // A method cannot be resumed, so a new call would repeat this step with a new idempotency key.
	}
	return No
}

// child prefers the child's current state to the stored answer, because an operator may have retried the child since.
func (w *treeWalk) child(h History, c Call) Answer {
	child, ok := h.Child(c.ID)
	if !ok {
		return answerOf(c.ChildLeftEffects)
	}
	w.cost++
	if x := child.Execution(); w.cost > w.budget || !x.Status.Terminal() || !x.Function && !x.UndoStarted {
		return Unknown
	}
	return w.execution(child).Answer
}
