package function

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// OrphanedFunctionsAreCanceled is the State version from which a function compensates when its parent or its
// schedule abandons it. Earlier versions terminate it.
const OrphanedFunctionsAreCanceled = command.Version12

// MaxCancellations limits the cancellation records of a function.
const MaxCancellations = 100

// The values of state.Item.Done for state.ItemCancel, other than 0.
const (
	cancelCalls = 1 // interrupt the calls or steps from state.Item.Serial on
	cancelAgain = 2 // cancel the execution, even if it has been canceled before
)

// CancelExecution starts the cancellation of an execution. A function may handle or ignore the cancellation, unless it
// is final or forced.
func CancelExecution(s *state.State, c *command.CancelExecution) (command.Result, *command.Rejection) {
	e, ok := s.Find(c.Exec)
	switch {
	case !s.Since(command.SelectedFeature(c).Since):
		return command.Result{}, command.SelectedFeature(c).Unavailable()
	case !ok, c.Tool != "" && !registry.IsCallOfTool(s, e, c.Tool):
		return command.Result{}, state.NoExecution(c.Exec)
	case c.Tool != "" && (e.Status.Terminal() || e.Canceling()):
		return command.Result{Exec: e.ID, Repeated: true}, nil
	case e.Status == types.Terminated, !e.Status.Terminal() && e.Canceling() && !c.Force && !c.Final && (c.Once || e.Cancellation().Final || !acceptsRepeatedCancel(e)):
		return command.Result{Exec: e.ID, Repeated: true}, nil
	case e.Status.Terminal():
		return command.Result{}, command.Reject(command.Conflict, "cannot cancel execution ", e.ID.String(), ": it is ", e.Status.String())
	case e.Sweep != state.SweepNone && !e.RevivalQueued():
		return command.Result{}, flow.BusyRejection(e)
	case c.Final:
		return command.Result{Exec: e.ID, Repeated: cancelFinally(s, e, c.Reason)}, nil
	case c.Force:
		forceCancel(s, e, c.Reason, state.Ending{})
		return command.Result{Exec: e.ID}, nil
	case e.Canceling() && e.Function.Repeats+1 >= MaxCancellations:
		return command.Result{}, command.Reject(command.Exhausted, "execution ", e.ID.String(), " has ignored ", command.Itoa(MaxCancellations), " cancellations; use `pawl execution cancel --force`")
	}
	beginCancel(s, e, c.Reason, state.Ending{})
	return command.Result{Exec: e.ID}, nil
}

// beginCancel cancels an execution that has not ended. It terminates one that has nothing to compensate.
func beginCancel(s *state.State, e *state.Execution, reason string, how state.Ending) {
	if how.Asked {
		e = inheritFinal(s, e)
	}
	if e.Function == nil || e.ParkedTask != 0 || e.NextSerial == 1 {
		r := flow.Enter(s, e)
		how.Canceled = true
		flow.End(s, r, types.Terminated, state.CancelText(reason), how)
		flow.Leave(s, r)
		return
	}
	if deferCancel(s, e, reason) {
		return
	}
	e = s.Executions.Mut(e)
	e.Updated = s.Now
	if e.Canceling() {
		e.Function.Repeats++
		e.Function.Interrupted = false
	}
	if e.Cancellation().NewestIsCaught {
		s.ChangeCancellation(e, func(x *state.Cancellation) { x.NewestIsCaught = false })
	}
	e.Function.CancelBelow, e.Function.CancelReason = e.NextSerial, command.Truncate(reason)
	dispatch.AdmitStopping(s, e)
	interruptCallsSoon(s, e)
}

// CancelMore does one quantum of state.ItemCancel.
func CancelMore(s *state.State, e *state.Execution, i state.Item) (again bool) {
	switch {
	case e.Status.Terminal(), i.Done == cancelCalls && !e.Canceling():
		return false
	case !e.Canceling(), i.Done == cancelAgain && acceptsRepeatedCancel(e) && e.Function.Repeats+1 < MaxCancellations:
		beginCancel(s, e, i.Reason, state.Ending{Asked: true})
		return false
	case e.Sweep != state.SweepNone: // the counters are not valid yet
		if !e.Faulted {
			s.Push(i)
		}
		return !e.Faulted
	}
	r := flow.Enter(s, e)
	if !r.E.Compensating() && announceCancellation(s, r) {
		i.Serial = 0
	}
	repeated := i.Done == cancelCalls && acceptsRepeatedCancel(r.E) && r.E.Function.Repeats > 0
	next, done := WalkRecords(s, r.E, i.Serial, func(t *state.Task) {
		if r.E.Compensating() {
			flow.StopStep(s, r, t)
		} else {
			interruptCall(s, r, t, repeated)
		}
	})
	flow.Leave(s, r)
	if !done {
		i.Serial = next
		s.Push(i)
	} else if e, _ = s.Executions.Get(e.ID); (e.Compensating() || e.Stopping()) && flow.MayRun(s, e) {
		flow.ContinueHeldRun(s, e) // takes back the tasks that the flow was holding
	}
	return !done
}

// rearmCancellation lets a cancellation interrupt the next call if the function drops every call that it has
// interrupted so far. The function would otherwise never learn of the cancellation, for example if a race was
// already decided when its loser was interrupted.
func rearmCancellation(s *state.State, e *state.Execution, drops []string) {
	if !e.Function.Interrupted || len(drops) == 0 || e.Function.Protocol2 || e.Stopping() {
		return
	}
	left := state.MaxRetryScan
	for id := range s.Bad.From(types.TaskID{Exec: e.ID}) {
		if id.Exec != e.ID {
			break
		}
		t := s.TaskAt(e, id.Serial)
		interrupted := t.Status == types.TaskStatusCanceled && !t.Retried && (t.Entry != 0 || !t.PassedOn)
		if left--; left < 0 || interrupted && !slices.Contains(drops, t.Ref) {
			return
		}
	}
	e.Function.Interrupted = false
}

// cancelOrphan lets a function, or a child with compensations, compensate after its parent has stopped waiting for it,
// and reports whether it does. The parent's cleanup does not wait for that. Only the termination of an ancestor skips it,
// unless e is a method that must finish.
func cancelOrphan(s *state.State, e *state.Execution, reason string) bool {
	compensates := s.HasCompensations(e) || e.Compensating() || flow.Drains(s, e) ||
		e.Function != nil && s.Since(OrphanedFunctionsAreCanceled) && !unclaimedRun(e)
	if !compensates || parentWasTerminated(s, e) && !flow.MustFinish(s, e) {
		return false
	}
	flow.ReleaseParent(s, s.Executions.Mut(e))
	if e, _ = s.Executions.Get(e.ID); !e.Canceling() {
		beginCancel(s, e, reason, state.Ending{Asked: true})
	}
	return true
}

// WalkRecords gives f the records of an execution from a serial on that are not
// hidden, up to a quantum of them. It tells where to go on, or that all have been seen.
func WalkRecords(s *state.State, e *state.Execution, from uint32, f func(t *state.Task)) (next uint32, done bool) {
	var list []*state.Task
	done = true
	for id, t := range s.Tasks.From(types.TaskID{Exec: e.ID, Serial: from}) {
		if id.Exec != e.ID {
			break
		}
		if len(list) == state.Quantum || len(list) > 0 && len(list) >= s.Scratch.Steps {
			next, done = id.Serial, false
			break
		}
		if !s.Hides(e, id.Serial) {
			list = append(list, t)
		}
	}
	for i, t := range list {
		if i > 0 && s.Scratch.Steps <= 0 {
			return t.ID.Serial, false
		}
		s.Spend(1)
		if t, ok := s.Tasks.Get(t.ID); ok { // f may have changed or removed it
			f(t)
		}
	}
	return next, done
}

func parentWasTerminated(s *state.State, e *state.Execution) bool {
	p, ok := s.Executions.Get(e.Parent.Exec)
	return ok && p.TerminatesChildren
}

// acceptsRepeatedCancel reports whether a further cancellation of e interrupts its calls again.
func acceptsRepeatedCancel(e *state.Execution) bool {
	return e.Function != nil && e.Function.Protocol2 && !e.Stopping() && !e.Compensating()
}

// unclaimedRun reports whether e is a function without a parent that no worker has ever run. Its schedule terminates
// it, because canceled runs would accumulate while the workers are down.
func unclaimedRun(e *state.Execution) bool {
	return e.Parent == types.TaskID{} && e.Begun == 0 && (e.NextSerial <= 2 || e.Method != nil && e.NextSerial == 3) // its own task, and an entity's state
}
