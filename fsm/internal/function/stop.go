package function

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A function that ends without success first stops. Its outcome is fixed, its calls are interrupted, and it waits for
// its running attempts and its children. If the server stops it, the code also gets a grace period in which to register
// the compensations of the last results. The package flow then runs the compensations, with no task open.

// StopGrace is the time that a stopped function has to end after its last call has ended. It covers the expiry of a
// lost worker's lease and one replay.
const StopGrace types.Millis = 30_000

// ItemForce stops an execution without its consent. If Item.Done is set, it stops the children from Item.Serial on.
const ItemForce state.ItemKind = 71

// StopBeforeEnd postpones the end if a function must stop or compensations must run. They apply state.OpEnd again afterwards.
func StopBeforeEnd(s *state.State, c *state.Change) {
	if x := &c.End; deferFunctionEnd(s, c.Run, x.Status, x.Reason, x.How) || flow.DeferEnd(s, c.Run, x.Status, x.Reason, x.How) {
		dispatch.AdmitStopping(s, c.E)
		c.Done = true
	}
}

// StopsBeforeEnd reports whether e is a function that may have work to wait for or to undo.
func StopsBeforeEnd(s *state.State, e *state.Execution) bool {
	return e.Function != nil && s.Since(command.FunctionSagas) && e.ParkedTask == 0 && !e.Compensating() && (s.HasCompensations(e) || dispatch.NeedsReplay(s, e))
}

// deferFunctionEnd reports whether a function must stop before it ends, and starts that.
func deferFunctionEnd(s *state.State, r *state.Run, status types.Status, reason string, how state.Ending) bool {
	e, x := r.E, r.E.Function
	switch {
	case x == nil, how.Compensated:
		return false
	case how.Immediate, how.Stopped:
		x.Stop = nil
		return false
	case x.Stop != nil: // the first outcome counts
		return true
	case status == types.Completed && e.Saga == nil, !StopsBeforeEnd(s, e):
		return false
	}
	if status == types.Completed {
		if _, reason = flow.OutputOf(s, e, how); reason == "" {
			return false
		}
		status, how = types.Failed, state.Ending{Output: &state.Data{}, Fixed: true}
	}
	fn, begun := s.FunctionTask(e)
	forced := !begun || fn.Open() || fn.Status.Retriable()
	if !forced && !x.Protocol2 && !s.HasCompensations(e) && !dispatch.KeepsPermit(s, e) { // the worker has run the compensations
		return false
	}
	x.Stop = &state.FunctionStop{Status: status, Reason: command.Truncate(reason), FailedTask: e.FailedTask, Fixed: how.Fixed, Asked: how.Asked, Forced: forced}
	if x.Stopped = true; how.Output != nil {
		x.Stop.Output = *how.Output
	}
	dispatch.DisarmExecution(s, e)
	s.Questions.Drop(types.TaskID{Exec: e.ID})
	announceCancellation(s, r)
	interruptCallsSoon(s, e)
	return true
}

// ContinueStop runs at the end of each run of a stopping function. It ends the stop once nothing is left to wait for.
func ContinueStop(s *state.State, r *state.Run) {
	e := r.E
	if e.Sweep != state.SweepNone || e.Faulted || len(r.Fin) > 0 || len(flow.HeldRows(s, e, state.HeldFin, state.HeldFin, 1)) > 0 {
		return
	}
	fn, begun := s.FunctionTask(e)
	running := begun && fn.Open()
	switch x := e.Function; {
	case e.ParkedTask != 0:
	case e.OpenAll > 1, e.OpenAll == 1 && !running:
		dispatch.DisarmExecution(s, e)
		return
	case running && (!x.Protocol2 || x.Acted < x.LastEffect):
		startGrace(s, e, fn)
		return
	case running:
		closeFunctionTask(s, r, fn)
	}
	stop := e.Function.Stop
	pairWorkerCompensations(s, e)
	e.FailedTask = stop.FailedTask
	flow.End(s, r, stop.Status, stop.Reason, state.Ending{Output: &stop.Output, Fixed: stop.Fixed, Asked: stop.Asked, Stopped: true})
}

// startGrace starts the grace period, unless it is running. A function that waits for a retry runs at once.
func startGrace(s *state.State, e *state.Execution, fn *state.Task) {
	if e.Due.At != 0 || e.Status == types.Paused {
		return
	}
	e.Due = dispatch.NextDue(s, s.Now+StopGrace)
	s.Due.Put(e.Due, state.Owner{Kind: dispatch.OwnerExecution, Task: types.TaskID{Exec: e.ID}})
	if fn.Place == state.PlaceDelayed {
		EndDelay(s, fn)
	}
}

// EndGrace continues a stop without the function's code. A paused function gets a new grace period when it is resumed.
func EndGrace(s *state.State, e *state.Execution, k state.DueKey, o state.Owner) {
	if next, postponed := dispatch.PostponeTimer(s, k, o); postponed { // an outage may have held up the code
		e.Due = next
		return
	}
	r := flow.Enter(s, e)
	if fn, begun := s.FunctionTask(r.E); begun && fn.Open() && r.E.Status != types.Paused {
		closeFunctionTask(s, r, fn)
	}
	flow.Leave(s, r)
}

// closeFunctionTask cancels the open task of a stopping function. A retry of the execution gives it a new attempt.
func closeFunctionTask(s *state.State, r *state.Run, fn *state.Task) {
	flow.InterruptTask(s, r, fn)
	r.Fin = state.WithoutSerial(r.Fin, fn.ID.Serial)
}

// forceCancel cancels an execution and its descendants, and lets none of their functions ignore that.
func forceCancel(s *state.State, e *state.Execution, reason string, how state.Ending) {
	s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: ItemForce, Exec: e.ID, Done: 1, Reason: command.Truncate(reason)})
	if e.Stopping() || e.Compensating() {
		return
	}
	r := flow.Enter(s, e)
	if x := r.E.Function; StopsBeforeEnd(s, r.E) {
		x.CancelBelow, x.CancelReason, x.Interrupted = r.E.NextSerial, command.Truncate(reason), true
	}
	how.Canceled = true
	flow.End(s, r, types.Terminated, state.CancelText(reason), how)
	flow.Leave(s, r)
}

// ForceCancelMore does one quantum of ItemForce.
func ForceCancelMore(s *state.State, e *state.Execution, i state.Item) (again bool) {
	switch {
	case i.Done == 0 && !e.Status.Terminal():
		forceCancel(s, e, i.Reason, state.Ending{Asked: true})
		return false
	case e.Gone, e.Status == types.Completed, !e.Status.Terminal() && !e.Canceling():
		return false
	}
	next, done := WalkRecords(s, e, i.Serial, func(t *state.Task) {
		if c, runs := flow.RunningChild(s, t); runs && !e.IsCompensation(t) {
			s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: ItemForce, Exec: c.ID, Reason: i.Reason})
		}
	})
	if !done {
		i.Serial, i.Done = next, 1
		s.Push(i)
	}
	return !done
}

// refusedSuccess returns the end of a function that may neither return nor continue, and whether e is such a function.
func refusedSuccess(s *state.State, e *state.Execution, then command.Then) (state.Report, bool) {
	x := e.Function
	switch undoing := resumesWorkerSaga(s, e); {
	case x.Stop != nil, isFinallyCanceled(e), undoing && x.CancelBelow != 0,
		x.Protocol2 && abandoned(s, e) && (then == command.ThenContinue || s.PendingCompensations(e) > 0):
		return state.Report{Status: types.TaskStatusCanceled, Reason: e.CancelReason()}, true
	case undoing:
		return state.Report{Status: types.TaskStatusFailedTerminal, Reason: "the function cannot succeed, because an earlier run has started its compensations"}, true
	}
	return state.Report{}, false
}

// abandoned reports whether e is a canceled child whose parent will not use its result.
func abandoned(s *state.State, e *state.Execution) bool {
	if e.Parent.IsZero() || e.Function.CancelBelow == 0 {
		return false
	}
	t, ok := s.FindTask(e.Parent)
	if !ok || t.Child != e.ID {
		return true
	}
	p := s.ExecOf(t)
	return p.Over(t) || p.Stopping() || p.Compensating() && !p.IsCompensation(t) || p.IsCall(t) && s.CallOf(t).Call.Dropped ||
		s.Interruptible(p, t) && !sawInterruption(s, e)
}

// sawInterruption reports whether a cancellation has interrupted a call of e. A function that returns after that has
// chosen its result. Otherwise the request came during its last step.
func sawInterruption(s *state.State, e *state.Execution) bool {
	left := state.MaxRetryScan
	for id := range s.Bad.Before(types.TaskID{Exec: e.ID, Serial: e.NextSerial}) {
		if left--; id.Exec != e.ID || left < 0 {
			break
		}
		if t := s.TaskAt(e, id.Serial); t.Status == types.TaskStatusCanceled && t.Entry != 0 {
			return true
		}
	}
	return false
}

// EndDelay makes a delayed task ready. A task without a queue continues through its timer.
func EndDelay(s *state.State, t *state.Task) {
	t = s.Tasks.Mut(t)
	t.Ready, t.Callback = s.Now, 0
	if t.Queue == 0 {
		dispatch.ArmTask(s, t)
		return
	}
	dispatch.LeavePlace(s, t)
	t.Place = state.PlaceReady
	dispatch.EnterPlace(s, t)
	flow.EmitTask(s, command.TaskReady, t)
}
