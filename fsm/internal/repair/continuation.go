package repair

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// OpenRound starts the next round of a function that continues with new input. It carries over the function's rules, its
// message order, and a cancellation that the code has not received.
func OpenRound(s *state.State, c *state.Change) {
	e, advance := c.E, c.Body.(*command.AdvanceFunction)
	before, lastRetried := *e.Function, e.LastRetried
	pending, choice := s.PendingCompensations(e) > 0, function.ContinueChoice(e, advance)
	if e = beginNextRound(s, e, choice); s.Since(undoneRoundsAreGuarded) && (pending || choice == command.DiscardCompensations) {
		s.Link(e, func(l *state.Links) {
			l.KeptEarlier, l.HeldEarlier = choice == command.KeepCompensations, choice == command.HoldCompensations
		})
	}
	if s.Since(flow.EarlierRoundsNeedAChoice) {
		s.Link(e, func(l *state.Links) { l.Continued = true })
	}
	if e.Saga != nil {
		e.Saga.Dismissed = false
	}
	if s.Since(function.RepairsMarkChildren) {
		s.Link(e, func(l *state.Links) { l.ContinuedBelow = e.NextSerial })
	}
	dispatch.KeepForwardOnlyMark(s, e)
	c.E, e.LastRetried = e, lastRetried
	dispatch.ArmExecution(s, e)
	x := e.Function
	x.Protocol2, x.Pinned = before.Protocol2, s.PendingCompensations(e) > 0
	x.Rules, x.RulesDiffer, x.Strict, x.StrictCalls = before.Rules, before.RulesDiffer, before.Strict, before.StrictCalls
	x.MessageOrder, x.Forward = before.MessageOrder, before.Forward
	if !before.Interrupted || advance.Delivered() < before.CancelEntry {
		x.CancelBelow, x.CancelReason = before.CancelBelow, before.CancelReason
	}
	s.Emit(command.Event{Kind: command.ExecutionRestarted, Exec: e.ID, Status: types.Running, Ref: def.FunctionRef})
}

// beginNextRound restarts a function, and applies its choice to the recorded compensations.
func beginNextRound(s *state.State, e *state.Execution, choice command.OnContinue) *state.Execution {
	if e.Saga == nil || choice == command.DiscardCompensations {
		return beginAgain(s, e, state.ReviveRestart)
	}
	kept := *e.Saga
	e = beginAgain(s, e, state.ReviveRestart)
	if *e.Saga = kept; choice == command.HoldCompensations {
		e.Saga.Held, e.Saga.Obsolete, e.Saga.FirstOrphan = kept.Last, true, 0 // the cleanup keeps only the newest
	}
	return e
}

// undoneRoundsAreGuarded is the State version from which flow.RefuseLastRound applies.
const undoneRoundsAreGuarded = command.Version15
