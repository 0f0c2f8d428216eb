package verify

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// verifySaga checks the compensations of an execution whose counters are valid.
func verifySaga(s *state.State, e *state.Execution) error {
	x := e.Saga
	if x == nil {
		return nil
	}
	open, stopped, failed := 0, 0, uint32(0)
	for t := range s.RecordsOf(e, 1) {
		f, _ := s.Fragments.Get(types.TaskID{Exec: e.ID, Serial: t.Node.Fragment})
		switch {
		case e.Function == nil && e.IsCompensation(t) != (f != nil && f.Compensation.Size() > 0):
			return state.InvariantError(t.ID.String(), ": is a step after the first compensation, or a compensation before it")
		case !e.IsCompensation(t) && t.Open() && e.Compensated():
			return state.InvariantError(t.ID.String(), ": is open although a compensation has started")
		case e.IsCompensation(t) && t.Open():
			open++
		case e.IsCompensation(t) && t.PassedOn && !t.Status.Successful():
			failed++
		case t.Open() && e.Stopped(t):
			stopped++
		}
	}
	switch {
	case open > 1:
		return state.InvariantError("runs several compensations at once")
	case failed != x.Failed:
		return state.InvariantError("has ", command.Itoa(int64(x.Failed)), " failed compensations, recounted ", command.Itoa(int64(failed)))
	case e.Compensating() && (e.Status.Terminal() || e.Due.At != 0 && e.OpenAll > 0):
		return state.InvariantError("is compensating, and has ended or has a time limit")
	case e.Compensated() && !e.Compensating() && !e.Status.Terminal():
		return state.InvariantError("continues after a compensation")
	case x.Skipped > x.Held || x.Held > x.Last || int(x.Repeats) > s.CountCompensations(e, flow.FailedCompensationRange()):
		return state.InvariantError("has invalid ranges of compensations")
	case !e.Compensating() && s.Compensations.Has(e.CompensationKey(state.RunningCompensation)):
		return state.InvariantError("has a running compensation, and is not compensating")
	case x.Selective && (!x.Repairing || x.Repeats > 0), !x.Selective && len(x.Selected) > 0:
		return state.InvariantError("has an invalid selection of compensations")
	case x.Obsolete:
		return state.InvariantError("has compensations from before a restart")
	case stopped > 0 && !e.Faulted && !hasItem(s, e, state.ItemCancel):
		return state.InvariantError("is compensating, and nothing will cancel its open steps")
	}
	return nil
}
