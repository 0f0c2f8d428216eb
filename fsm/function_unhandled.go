package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/internal/effects"
)

// maxUnhandled limits AdvanceFunction.Unhandled.
const maxUnhandled = 1000

func checkUnhandled(refs []string) *Rejection {
	if len(refs) > maxUnhandled {
		return badField("fail.unhandled", "at most ", itoa(maxUnhandled), " reference names are allowed")
	}
	for _, ref := range refs {
		if rej := checkName("fail.unhandled", ref, true); rej != nil {
			return rej
		}
	}
	return nil
}

// noteUnhandled stores the calls whose errors have failed a function, so that a retry repeats them. Before Repairs, it
// ignores a call that failed before the cause, because a retry then checks only the effects that followed the cause.
func (s *State) noteUnhandled(e *execution, c *AdvanceFunction) {
	cause, ok := s.failedCall(e, c.Cause)
	if ok {
		e.function.cause = cause.id.Serial
	} else if !s.since(Repairs) || len(c.Unhandled) == 0 {
		return
	}
	var others []uint32
	for _, ref := range c.Unhandled {
		s.spend(1)
		if t, ok := s.failedCall(e, ref); ok && t.id.Serial != e.function.cause && (s.since(Repairs) || t.entry > cause.entry) {
			others = append(others, t.id.Serial)
		}
	}
	slices.Sort(others)
	e.function.unhandled = slices.Compact(others)
}

// failedCall returns the newest attempt of a call, and whether the journal has its failure.
func (s *State) failedCall(e *execution, ref string) (*task, bool) {
	t, ok := s.latestOf(e, ref)
	return t, ok && e.isCall(t) && t.entry != 0 && !t.status.Successful()
}

// failedBy reports whether the function has failed without handling the error of t.
func (x *functionState) failedBy(t *task) bool {
	_, listed := slices.BinarySearch(x.unhandled, t.id.Serial)
	return listed || t.id.Serial == x.cause
}

// unhandledAfter reports whether t is an unhandled failure that followed the call of a rerun. It would fail the
// function again, and each further rerun would repeat the later calls. With known branches, the marks of the rerun decide instead.
func (x *functionState) unhandledAfter(rerun *callRerun, t *task) bool {
	if rerun != nil && rerun.marks != nil {
		return rerun.marks.Has(t.node.fragment, effects.RunsAgain)
	}
	return rerun != nil && len(x.unhandled) > 0 && t.entry > rerun.entry && x.failedBy(t)
}
