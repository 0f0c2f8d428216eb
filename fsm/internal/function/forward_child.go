package function

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// noteChildEnd stores the facts about a finished child that its forward-only caller needs later, when the child may be
// archived or deleted.
func noteChildEnd(s *state.State, e *state.Execution, t *state.Task, child *state.Execution) {
	if !e.ForwardOnly() || child.Status == types.Completed {
		return
	}
	decided, clean := endedByDecision(s, child), LeftNothing(s, child)
	flow.ChangeForwardCall(s, t, func(x *state.ForwardCall) {
		x.ChildDecided, x.ChildTerminated, x.ChildLeftNothing = decided, !decided && child.Status == types.Terminated, clean
		x.ChildUnfinished = !clean && (!decided || s.CallOf(t).Call.Dropped)
	})
	if child.Parent != t.ID && child.EndTime <= t.Scheduled && !clean && s.Since(command.StallsHaveExits) {
		noteEarlierError(s, e, t, child)
	}
	if o := s.CallOf(t).Call.Options(); child.ForwardOnly() && RoundOf(child).HasKeyedWork { // noteKeyedCall omits calls that have joined the child.
		o.KeysBelow = true
		s.Fragments.Mut(s.CallOf(t)).Call.Optional = o.OrNil()
	}
}

// maxEarlierErrors limits the calls with an earlier execution's error that an explanation lists.
const maxEarlierErrors = 10

// noteEarlierError records that the call of t has joined a child that had already failed. The error itself stays
// unchanged, because programs compare it.
func noteEarlierError(s *state.State, e *state.Execution, t *state.Task, child *state.Execution) {
	cause := "it is not a forward-only function"
	if child.ForwardOnly() {
		s.Spend(min(int(child.NextSeq), maxEffectScan) / effects.RowsPerUnit)
		cause, _ = DescribeEffects(s, child)
	}
	text := command.Join("this error is from the earlier execution ", child.ID.String(), ", which has the same key; the work was not tried again, because ", cause)
	flow.ChangeForwardCall(s, t, func(x *state.ForwardCall) { x.EarlierError = command.Truncate(text) })
	changeRound(e, func(x *state.ForwardRound) {
		if ids := x.EarlierErrors; !slices.Contains(ids, t.Node.Fragment) {
			x.EarlierErrors = append(slices.Clone(ids[max(0, len(ids)+1-maxEarlierErrors):]), t.Node.Fragment)
		}
	})
}

// resetFailure deletes the facts about the last failure of a call that is about to run again.
func resetFailure(s *state.State, t *state.Task) {
	flow.ChangeForwardCall(s, t, func(x *state.ForwardCall) {
		*x = state.ForwardCall{RaiseErrors: x.RaiseErrors, Location: x.Location, Expected: x.Expected, Declined: x.Declined, AcceptsLoss: x.AcceptsLoss,
			ReadOnly: x.ReadOnly, AfterNewField: x.AfterNewField, FirstDispatch: x.FirstDispatch}
	})
}

// endedByDecision reports whether a terminal error, a cancellation or a time limit has ended an unsuccessful execution.
func endedByDecision(s *state.State, e *state.Execution) bool {
	t, hasCause := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: e.FailedTask})
	switch {
	case e.Gone:
		return false
	case e.Status == types.Terminated:
		return !e.TerminatesChildren && !slices.ContainsFunc(e.Trace.List(), func(i state.Intervention) bool { return i.Verb == "terminate" })
	case e.Status == types.TimedOut:
		return !hasCause || e.ForwardOnly()
	case s.PlanOf(e).RequestTo != "":
		data, _ := expr.Get(flow.ErrorOf(e.Output), "data")
		return e.RequestLinks().Read && string(data) != `{"read":true}` // That is the data of a requestError.
	case e.Function == nil && endedAtTerminateStep(s, e):
		return true
	case !hasCause:
		return false
	case e.IsFunctionTask(t):
		return t.Status == types.TaskStatusFailedTerminal && t.Polls > 0
	case e.ForwardOnly(), e.IsCall(t) && !s.CallOf(t).Call.Kind.HasEffect():
		return true
	}
	if child, ok := s.Find(t.Child); ok && child.Parent == t.ID {
		return child.Status.Terminal() && child.Status != types.Completed && endedByDecision(s, child)
	}
	return flow.IsTerminalError(t, s.NodeOf(e, t.Node))
}

func endedAtTerminateStep(s *state.State, e *state.Execution) bool {
	left := state.MaxRetryScan
	for id, t := range s.Tasks.Before(types.TaskID{Exec: e.ID, Serial: e.NextSerial}) {
		if left--; id.Exec != e.ID || left < 0 {
			break
		}
		if !e.IsCompensation(t) {
			return s.NodeOf(e, t.Node).Kind == def.Terminate
		}
	}
	return false
}

// replacesHolder reports whether the keyed call of t starts a new execution although holder has its key.
func replacesHolder(s *state.State, e *state.Execution, t *state.Task, holder *state.Execution) bool {
	return e.ForwardOnly() && holder.ForwardOnly() && s.CallOf(t).Call.Options().Conflict == command.ConflictJoin && LeftNothing(s, holder)
}

// markSuppliedChild records in the child of a keyed call that an operator has confirmed its work, so that no other caller
// replaces it. After the rejection, the proposing node loads an archived child.
func markSuppliedChild(s *state.State, e *state.Execution, t *state.Task) *command.Rejection {
	if !joinsByKey(&s.CallOf(t).Call) || s.Scratch.DryRun {
		return nil
	}
	id := flow.AttemptWithChild(s, e, t).Child
	child, ok := s.Find(id)
	if !ok {
		return state.NoExecution(id)
	}
	if child.ForwardOnly() {
		changeRound(s.Executions.Mut(s.Changing(child)), func(x *state.ForwardRound) { x.Supplied = true })
	}
	return nil
}

// AwaitRepairedChild lets the parked attempt t wait for its classic child, which runs again.
func AwaitRepairedChild(s *state.State, t *state.Task, child *state.Execution) {
	t = s.Tasks.Mut(t)
	s.ClearStall(t)
	resetFailure(s, t)
	t.ChangeRare(func(x *state.RareState) { x.Parking = state.NoParking })
	t.Reason, t.Updated = "", s.Now
	flow.AdoptChild(s, s.ExecOf(t), t, child)
	flow.EmitTask(s, command.TaskProgressed, t)
}
