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

// A revival makes a finished execution run again. Readers see the new status immediately. An agenda item then updates
// the tasks in bounded batches, one phase at a time; see revivePhase. A jump and an upgrade use the same mechanism for
// an open execution.

// revive makes an execution that has ended run again, for every reader at once, and
// lets the sweep follow.
func revive(s *state.State, e *state.Execution, mode state.RevivalMode, phase state.RevivalPhase) *state.Execution {
	e = s.Executions.Mut(flow.SettleFailureWorkflow(s, e))
	flow.TakeFaults(s, e)
	pending := e.Status.Terminal() && s.Since(dispatch.UniformAdmission)
	dispatch.MoveStatus(s, e, types.Running)
	flow.CountChild(s, e)
	flow.CountFailedCompensations(s, e)
	if e.RetainFrom = 0; s.Since(command.OneKeyRule) && flow.KeyConflict(s, e) == nil {
		flow.ReclaimKey(s, e)
	}
	e.Updated, e.EndTime, e.EndIndex = s.Now, 0, 0
	e.Reason, e.FailedTask, e.Output, e.Ended, e.Before = "", 0, state.Data{}, false, 0
	e.Begun, e.Turn, e.TerminatesChildren = 0, 0, false
	if x := e.Function; x != nil && mode != state.ReviveRestart {
		withdrawCancellation(x)
	}
	s.Link(e, func(l *state.Links) {
		if l.FailureError, l.RepairApproved = "", false; e.Cancellation().Final { // A repair withdraws the cancellation.
			l.Cancel = nil
		}
	})
	s.TrackRun(e.Linked().Schedule, e.ID)
	dispatch.CountRevival(s, e, mode)
	e.LastRetried = s.Now
	if mode == state.ReviveRestart {
		e.LastRetried = 0
		flow.ClearStartDelay(s, e)
	}
	dispatch.ArmExecution(s, e)
	e.Sweep = state.SweepReviving
	e.Revival = &state.Revival{Mode: mode, Phase: phase, Next: 1, End: e.NextSerial, Pending: pending}
	s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemRevive, Exec: e.ID})
	return e
}

// ReviveMore does one quantum of the sweep, or several while the budget lasts.
func ReviveMore(s *state.State, e *state.Execution, i state.Item) (again bool) {
	for e.Sweep == state.SweepReviving && !e.Revival.Queued {
		if s.Scratch.Steps <= 0 {
			s.Push(i)
			return true
		}
		e = s.Executions.Mut(e)
		revivePhase(s, e)
		e, _ = s.Executions.Get(i.Exec)
	}
	return false
}

func revivePhase(s *state.State, e *state.Execution) {
	v := e.Revival
	if v.Pending && !e.Uncounted() && !dispatch.AdmitRevival(s, e) {
		v.Queued = true
		return
	}
	if e.Compensating() && !e.Uncounted() && v.Phase != state.PhaseCancel { // the remaining phases continue the flow
		r := flow.Enter(s, e)
		r.Stop = true
		revived(s, r)
		return
	}
	switch v.Phase {
	case state.PhaseDelete:
		switch p, _ := s.Plans.Get(e.Plan); {
		case e.Saga != nil && e.Saga.Obsolete && flow.DeleteCompensations(s, e):
		case deleteHidden(s, e):
		case v.Mode == state.ReviveRerun && p.Over != 0: // steps that an upgrade skipped may be among them
			nextPhase(s, e, state.PhaseOvertake)
		default:
			nextPhase(s, e, state.PhaseMark)
		}
	case state.PhaseMark:
		walkPhase(s, e, state.PhaseCount, func(r *state.Run, t *state.Task) { mark(s, r.E, t) })
	case state.PhaseOvertake:
		overtake(s, e)
	case state.PhaseCount:
		if v.Next == 1 {
			e.Open, e.OpenAll, e.PermBad, e.Ended = 0, 0, 0, false
		}
		walkPhase(s, e, afterCount(e), func(r *state.Run, t *state.Task) { recount(s, r.E, t) })
	case state.PhaseOpen:
		walkPhase(s, e, state.PhaseFill, func(r *state.Run, t *state.Task) { reopen(s, r, t) })
	case state.PhaseFill:
		walkPhase(s, e, 0, func(r *state.Run, t *state.Task) { refill(s, r, t) })
	case state.PhaseCancel, state.PhaseSkip:
		jumpPhase(s, e)
	}
}

// afterCount is the phase that follows the recount. A paused execution makes no records: it
// is filled when it is resumed.
func afterCount(e *state.Execution) state.RevivalPhase {
	switch {
	case e.Revival.Mode != state.ReviveUpgrade:
		return state.PhaseOpen
	case e.Status == types.Paused:
		return 0
	}
	return state.PhaseFill
}

func nextPhase(s *state.State, e *state.Execution, phase state.RevivalPhase) {
	if e.Revival.Mode == state.ReviveRestart {
		phase = state.PhaseFill
	}
	if e.Status.Terminal() { // it ended meanwhile
		if phase > state.PhaseCount {
			flow.BeginCleanup(s, e)
			return
		}
		phase = state.PhaseCount
	}
	if v := e.Revival; v.Phase == state.PhaseMark && v.Mode == state.ReviveRerun && v.Target < e.Jumped {
		e.Jumped = 0 // what the jump left behind is open again
	}
	e.Revival.Phase, e.Revival.Next = phase, 1
}

// walkPhase gives f a quantum of the records that were there when the sweep began, and
// goes over to the next phase behind the last; phase 0 ends the sweep.
func walkPhase(s *state.State, e *state.Execution, then state.RevivalPhase, f func(r *state.Run, t *state.Task)) {
	r := flow.Enter(s, e)
	e = r.E
	next, done := function.WalkRecords(s, e, e.Revival.Next, func(t *state.Task) {
		if !r.Stop && t.ID.Serial < e.Revival.End {
			f(r, t)
		}
	})
	switch {
	case e.Sweep != state.SweepReviving: // the execution ended
	case !done && next < e.Revival.End:
		e.Revival.Next = next
	case then != 0:
		nextPhase(s, e, then)
	default:
		revived(s, r)
		return
	}
	flow.Leave(s, r)
}

// revived ends the sweep: the flow goes on.
func revived(s *state.State, r *state.Run) {
	e := r.E
	if e.Sweep == state.SweepReviving && e.NextSerial == e.Revival.End && s.HasNoTasks(e) && !r.Stop && !e.Delayed() {
		if r.P.First == def.EndRoot {
			e.Ended = true
		} else {
			function.MakeFirstTask(s, r)
		}
	}
	if e.Function != nil && !r.Stop {
		e.Function.Cause, e.Function.Unhandled = 0, nil
		function.FireOverdueSleeps(s, e, false)
	}
	if !r.Stop {
		flow.HoldRun(s, r) // with what the phases before have held: passes look at all of it
	}
	if e.Sweep == state.SweepReviving {
		e.Unfilled = e.Revival.Mode == state.ReviveUpgrade && e.Status == types.Paused
		e.Sweep, e.Revival, e.CutTo = state.SweepNone, nil, 0
	}
	flow.Leave(s, r)
	if flow.MayRun(s, e) {
		flow.ContinueHeldRun(s, e)
	}
}

// Uncounted says whether the counters of an execution are not valid: its records are being
// put in order and have not been recounted. Nothing may end one then.
func Uncounted(s *state.State, id types.ExecID) bool {
	e, ok := s.Executions.Get(id)
	return ok && e.Uncounted()
}

// FinishQueuedRerun creates the new attempt of a rerun whose execution ends while it is queued. It sets c.Done if that
// attempt has already ended the execution.
func FinishQueuedRerun(s *state.State, c *state.Change) {
	c.Done = replaceRerunTarget(s, c.Run, c.End.How)
}

// replaceRerunTarget creates the new attempt of a rerun that ends while it is queued. The end cancels that attempt,
// so a later retry runs it instead of using the old result. It reports whether an invalid step has ended the execution.
func replaceRerunTarget(s *state.State, r *state.Run, how state.Ending) (ended bool) {
	e, v := r.E, r.E.Revival
	if !e.RevivalPending() || v.Mode != state.ReviveRerun || v.Phase != state.PhaseOpen || e.Compensating() {
		return false
	}
	var target *state.Task
	switch {
	case e.Function == nil:
		target = s.TaskAt(e, v.Target)
	case how.Immediate && v.Call != nil && s.Since(command.RerunResults): // any other end lets the revival finish first
		target, _ = s.FunctionTask(e)
	default:
		return false
	}
	v.Phase = state.PhaseFill
	reopen(s, r, target)
	return e.Status.Terminal()
}

// BeginCleanup starts closing the open tasks of an execution that has ended. An interrupted revival first finishes its
// deletion and its recount.
func BeginCleanup(s *state.State, c *state.Change) {
	if !Uncounted(s, c.E.ID) {
		flow.BeginCleanup(s, c.E)
		return
	}
	cutRevival(s, c.E)
	if c.End.Faulted { // the internal error removed the agenda item
		s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemRevive, Exec: c.E.ID})
	}
}

// cutRevival is the end of an execution whose counters do not stand: what is deleted
// goes, the rest is counted, and then swept as after any end.
func cutRevival(s *state.State, e *state.Execution) {
	e.Revival.Mode, e.Revival.Next = state.ReviveBelow, 1
	if e.Revival.Phase != state.PhaseDelete {
		e.Revival.Phase = state.PhaseCount
	}
}

// withdrawCancellation resets the state of a function that is retried or rerun.
func withdrawCancellation(x *state.FunctionState) {
	x.CancelBelow, x.Interrupted, x.CancelReason = 0, false, ""
	x.CancelEntry, x.Repeats, x.Dropped, x.Stopped, x.StopAnnounced = 0, 0, 0, false, false
}
