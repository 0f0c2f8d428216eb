package fsm

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/store"
)

// orphanedFunctionsAreCanceled is the State version from which a function compensates when its parent or its
// schedule abandons it. Earlier versions terminate it.
const orphanedFunctionsAreCanceled = Version12

// maxCancellations limits the cancellation records of a function.
const maxCancellations = 100

// The values of item.done for itemCancel, other than 0.
const (
	cancelCalls = 1 // interrupt the calls or steps from item.serial on
	cancelAgain = 2 // cancel the execution, even if it has been canceled before
)

// CancelExecution asks a function, or a JSON execution with compensations, to stop. It interrupts the open calls or
// steps, except for attempts that a worker is running, and the execution then runs its compensations. Any other
// execution is terminated, and its failure workflow starts.
type CancelExecution struct {
	Exec   ExecID
	Reason string
	// Force stops the execution's functions even if they are stalled or ignore the request.
	Force bool
	// Tool names the definition if an MCP client cancels its own call. Such a cancellation is never delivered twice.
	Tool string
}

func (c *CancelExecution) fields(f *store.Codec) {
	execID(f, 1, &c.Exec)
	store.Str(f, 2, &c.Reason)
	f.Flag(3, &c.Force)
	store.Str(f, 90, &c.Tool)
}

func (c *CancelExecution) validate() *Rejection {
	return first(checkExec("execution", c.Exec), checkText("reason", c.Reason), checkName("tool", c.Tool, false))
}

func (s *State) doCancelExecution(c *CancelExecution) (Result, *Rejection) {
	e, ok := s.find(c.Exec)
	switch {
	case !s.since(selectedFeature(c).Since):
		return Result{}, selectedFeature(c).Unavailable()
	case !ok, c.Tool != "" && !s.isCallOfTool(e, c.Tool):
		return Result{}, noExecution(c.Exec)
	case c.Tool != "" && (e.status.Terminal() || e.canceling()):
		return Result{Exec: e.id, Repeated: true}, nil
	case e.status == Terminated, !e.status.Terminal() && e.canceling() && !c.Force && !e.acceptsRepeatedCancel():
		return Result{Exec: e.id, Repeated: true}, nil
	case e.status.Terminal():
		return Result{}, reject(Conflict, "cannot cancel execution ", e.id.String(), ": it is ", e.status.String())
	case e.sweep != sweepNone && !e.revivalQueued():
		return Result{}, busy(e)
	case c.Force:
		s.forceCancel(e, c.Reason, ending{})
		return Result{Exec: e.id}, nil
	case e.canceling() && e.function.repeats+1 >= maxCancellations:
		return Result{}, reject(Exhausted, "execution ", e.id.String(), " has ignored ", itoa(maxCancellations), " cancellations; use `pawl execution cancel --force`")
	}
	s.beginCancel(e, c.Reason, ending{})
	return Result{Exec: e.id}, nil
}

// canceling reports whether e is a function that was asked to stop, or a JSON execution that is compensating.
func (e *execution) canceling() bool {
	return e.function != nil && e.function.cancelBelow != 0 || e.stopping() || e.compensating()
}

// acceptsRepeatedCancel reports whether a further cancellation of e interrupts its calls again.
func (e *execution) acceptsRepeatedCancel() bool {
	return e.function != nil && e.function.protocol2 && !e.stopping() && !e.compensating()
}

// canceled reports whether e is still running although it was asked to stop.
func (e *execution) canceled() bool {
	return !e.status.Terminal() && (e.function != nil && e.function.cancelBelow != 0 || e.compensating() && e.saga.canceled)
}

// unclaimedRun reports whether e is a function without a parent that no worker has ever run. Its schedule terminates
// it, because canceled runs would accumulate while the workers are down.
func (e *execution) unclaimedRun() bool {
	return e.parent == TaskID{} && e.begun == 0 && (e.nextSerial <= 2 || e.method != nil && e.nextSerial == 3) // its own task, and an entity's state
}

// mustBeReplaced reports whether a child has started to undo its steps. A retry of its parent then starts a new child.
func (s *State) mustBeReplaced(child *execution) bool {
	return child.compensating() || child.compensated() || s.isMethod(child) && child.status.Terminal() && child.status != Completed ||
		child.canceling() && child.status != Completed && s.since(orphanedFunctionsAreCanceled) || child.hasReleasedKey()
}

// cancelReason returns the reason that a canceling execution gives to its tasks and children.
func (e *execution) cancelReason() string {
	switch x := e.function; {
	case e.stopping():
		return cancelText(x.stop.reason)
	case x != nil && x.cancelBelow == 0 && x.protocol2:
		return "the function is ending and has interrupted the call"
	case x != nil:
		return cancelText(x.cancelReason)
	case e.saga.canceled:
		return e.saga.reason
	}
	return cut(join("execution ", e.id.String(), " is compensating: ", e.saga.reason))
}

func cancelText(reason string) string { return cmp.Or(reason, "the execution was canceled") }

// beginCancel cancels an execution that has not ended. It terminates one that has nothing to compensate.
func (s *State) beginCancel(e *execution, reason string, how ending) {
	if e.function == nil || e.parkedTask != 0 || e.nextSerial == 1 {
		r := s.enter(e)
		how.canceled = true
		s.end(r, Terminated, cancelText(reason), how)
		s.leave(r)
		return
	}
	if s.deferCancel(e, reason) {
		return
	}
	e = s.executions.Mut(e)
	e.updated = s.now
	if e.canceling() {
		e.function.repeats++
		e.function.interrupted = false
	}
	e.function.cancelBelow, e.function.cancelReason = e.nextSerial, cut(reason)
	s.admitStopping(e)
	s.interruptCallsSoon(e)
}

// cancelMore does one quantum of itemCancel.
func (s *State) cancelMore(e *execution, i item) (again bool) {
	switch {
	case e.status.Terminal(), i.done == cancelCalls && !e.canceling():
		return false
	case !e.canceling(), i.done == cancelAgain && e.acceptsRepeatedCancel() && e.function.repeats+1 < maxCancellations:
		s.beginCancel(e, i.reason, ending{asked: true})
		return false
	case e.sweep != sweepNone: // the counters are not valid yet
		if !e.faulted {
			s.push(i)
		}
		return !e.faulted
	}
	r := s.enter(e)
	if !r.e.compensating() && s.announceCancellation(r) {
		i.serial = 0
	}
	repeated := i.done == cancelCalls && r.e.acceptsRepeatedCancel() && r.e.function.repeats > 0
	next, done := s.walkRecords(r.e, i.serial, func(t *task) {
		if r.e.compensating() {
			s.stopStep(r, t)
		} else {
			s.interruptCall(r, t, repeated)
		}
	})
	s.leave(r)
	if !done {
		i.serial = next
		s.push(i)
	} else if e, _ = s.executions.Get(e.id); (e.compensating() || e.stopping()) && s.mayRun(e) {
		s.goOn(e) // takes back the tasks that the flow was holding
	}
	return !done
}

// interrupt ends an open attempt because its execution is canceled.
func (s *State) interrupt(r *run, t *task) *task {
	t = s.endTask(r, t, TaskStatusCanceled, r.e.cancelReason())
	s.emitTask(TaskCanceled, t)
	return t
}

// interruptReleased interrupts an attempt that a cancellation has spared because it was running, once its worker
// returns it to the queue. Otherwise a step that polls would delay the cancellation indefinitely.
func (s *State) interruptReleased(t *task) {
	if e := s.execOf(t); s.mustInterrupt(e, t) || e.stopped(t) && !e.uncounted() {
		r := s.enter(e)
		s.interrupt(r, t)
		s.leave(r)
	}
}

// rearmCancellation lets a cancellation interrupt the next call if the function drops every call that it has
// interrupted so far. The function would otherwise never learn of the cancellation, for example if a race was
// already decided when its loser was interrupted.
func (s *State) rearmCancellation(e *execution, drops []string) {
	if !e.function.interrupted || len(drops) == 0 || e.function.protocol2 || e.stopping() {
		return
	}
	left := maxRetryScan
	for id := range s.bad.From(TaskID{Exec: e.id}) {
		if id.Exec != e.id {
			break
		}
		t := s.taskAt(e, id.Serial)
		interrupted := t.status == TaskStatusCanceled && !t.retried && (t.entry != 0 || !t.passedOn)
		if left--; left < 0 || interrupted && !slices.Contains(drops, t.ref) {
			return
		}
	}
	e.function.interrupted = false
}

// cancelChild cancels the running child of a call, and reports whether there is one.
func (s *State) cancelChild(t *task, reason string) bool {
	c, runs := s.runsBelow(t)
	if runs {
		s.scratch.soon = append(s.scratch.soon, item{kind: itemCancel, exec: c.id, reason: reason})
	}
	return runs
}

// childOutcome returns the status of a call whose child has ended with a status. A terminated child is a
// failure, unless the function's own cancellation has terminated it.
func (s *State) childOutcome(e *execution, t *task, status TaskStatus) TaskStatus {
	if status == TaskStatusCanceled && e.isCall(t) && !s.interruptible(e, t) {
		return TaskStatusFailedTerminal
	}
	return status
}
