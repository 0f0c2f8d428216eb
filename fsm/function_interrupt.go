package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
)

// A cancellation, a stop, a drop and the function itself can interrupt a call. An attempt that no worker runs is
// canceled at once. A running attempt continues without retries, and a child is asked to stop.

// The names of cancellation records.
const (
	cancelRecord = "cancel"
	stopRecord   = "stop"
)

// LeaseNotice is the information that a worker gets about its task when it renews the lease.
type LeaseNotice struct {
	// CancelRequested means that the execution is being canceled or is compensating.
	CancelRequested bool
	// Dropped means that the function no longer waits for the result.
	Dropped bool
}

// leaseNotice returns the notice for a leased task.
func (s *State) leaseNotice(e *execution, t *task) LeaseNotice {
	switch {
	case !s.since(FunctionSagas), e.isCompensation(t):
		return LeaseNotice{}
	case !e.isCall(t):
		return LeaseNotice{CancelRequested: e.compensating()}
	}
	c := &s.callOf(t).call
	return LeaseNotice{CancelRequested: e.canceling() && !c.shielded && s.interruptible(e, t), Dropped: c.dropped}
}

// announceCancellation adds the record of a pending cancellation or stop to the journal of a protocol 2 function, and
// reports whether it did. The record precedes the results of the calls that are interrupted because of it.
func (s *State) announceCancellation(r *run) bool {
	x := r.e.function
	if x == nil || !x.protocol2 || x.stopAnnounced || x.stop == nil && (x.cancelBelow == 0 || x.interrupted) {
		return false
	}
	if fn, begun := s.functionTask(r.e); !begun || r.e.sweep != sweepNone || r.e.parkedTask != 0 || !fn.open() && !fn.status.Retriable() {
		return false
	}
	name := stopRecord
	if x.stopAnnounced = x.stop != nil; x.stop == nil {
		name, x.cancelBelow, x.interrupted = cancelRecord, r.e.nextSerial, true
	}
	t, _ := s.newCall(r, callInfo{kind: def.CallCancellation, name: name, after: x.entries}, s.unusedRef(r.e, def.CancellationRef), callOrigin{})
	t.reason = r.e.cancelReason()
	s.journal(r, s.completeImmediate(r, t, def.CallCancellation))
	x.cancelEntry, x.pinned = x.entries, true
	return true
}

// interruptCallsSoon schedules the interruption of the calls that a cancellation or a stop applies to.
func (s *State) interruptCallsSoon(e *execution) {
	s.scratch.soon = append(s.scratch.soon, item{kind: itemCancel, exec: e.id, done: cancelCalls})
}

// interruptsNewCall reports whether a new call is recorded as canceled instead of being started.
func (s *State) interruptsNewCall(e *execution, c *Call, report *AdvanceFunction) bool {
	switch x := e.function; {
	case c.Compensation:
		return false
	case c.Interrupted, x.stop != nil, s.resumesWorkerSaga(e):
		return true
	case x.protocol2:
		return report.Known < x.cancelEntry && !c.Shielded
	default:
		return x.cancelBelow != 0 && !x.interrupted && !slices.Contains(report.Drops, c.Ref)
	}
}

// interruptNewCall records the first attempt of a call as canceled.
func (s *State) interruptNewCall(r *run, t *task) *task {
	if x := r.e.function; x.protocol2 || x.stop != nil {
		s.fragments.Mut(s.callOf(t)).call.unstarted = true
	} else {
		x.interrupted = true
	}
	t = s.store(r, t)
	s.scope(r, t, 1)
	return s.interrupt(r, t)
}

// interruptible reports whether t is an attempt of a call that is being interrupted.
func (s *State) interruptible(e *execution, t *task) bool {
	if !e.isCall(t) {
		return false
	}
	switch x, c := e.function, &s.callOf(t).call; {
	case c.compensation:
		return false
	case c.detached() && x.protocol2:
		return x.stop != nil && (x.stop.forced || t.isInactive())
	default:
		return x.stop != nil || c.interrupted || c.dropped || t.node.fragment < x.cancelBelow && !c.shielded
	}
}

// leasedToWorker reports whether a worker is running the attempt.
func (t *task) leasedToWorker() bool { return t.place == placeLeased && t.job == jobNone }

// mustInterrupt reports whether t is an open attempt that no worker runs and that may not continue. A linked
// attempt ends with its original instead.
func (s *State) mustInterrupt(e *execution, t *task) bool {
	return t.open() && !t.leasedToWorker() && !t.isLinked() && s.interruptible(e, t) && !s.recoversOutcome(e, t)
}

// recoversOutcome reports whether t repeats an attempt whose lease was lost. A first cancellation lets it run, because
// the function can register a compensation only if it learns the outcome.
func (s *State) recoversOutcome(e *execution, t *task) bool {
	x, c := e.function, &s.callOf(t).call
	if !x.protocol2 || x.stop != nil || x.repeats > 0 || c.dropped || c.compensatedBy != "" || t.last != 0 && !t.returned || t.isInactive() {
		return false
	}
	before, ok := s.tasks.Get(TaskID{Exec: e.id, Serial: t.retriedOf})
	return ok && before.leaseExpired()
}

// interruptCall interrupts an attempt if necessary. With again, a child that is already canceled is canceled again.
func (s *State) interruptCall(r *run, t *task, again bool) {
	if !s.mustInterrupt(r.e, t) {
		return
	}
	x := r.e.function
	child, runs := s.runsBelow(t)
	switch {
	case runs && x.stop != nil && x.stop.forced && (x.stop.status != Failed || !s.mustFinish(child)):
		s.scratch.soon = append(s.scratch.soon, item{kind: itemForce, exec: child.id, reason: r.e.cancelReason()})
	case runs && again:
		s.scratch.soon = append(s.scratch.soon, item{kind: itemCancel, exec: child.id, reason: r.e.cancelReason(), done: cancelAgain})
	case runs:
		s.cancelChild(t, r.e.cancelReason())
	case (x.protocol2 || x.stop != nil) && child != nil && child.parent == t.id && (!t.isHeld() || child.status == Completed): // its result is still on the agenda
		s.scratch.soon = append(s.scratch.soon, item{kind: itemReport, exec: child.id})
	case x.stop != nil: // a paused execution would hold the result, and could not end
		t = s.interrupt(r, t)
		r.fin = withoutSerial(r.fin, t.id.Serial)
		s.finishCall(r, t)
	default:
		s.interrupt(r, t)
	}
}

// requestInterrupt applies one of the Interrupts of a report.
func (s *State) requestInterrupt(r *run, ref string) *Rejection {
	t, rej := s.callNamed(r.e, "interrupts", ref)
	if rej != nil {
		return rej
	}
	if t.isLinked() {
		t = s.originalOf(r.e, t)
	}
	s.interruptOnRequest(r, t)
	return nil
}

func (s *State) interruptOnRequest(r *run, t *task) {
	if f := s.callOf(t); !t.passedOn && !f.call.shielded && !f.call.interrupted {
		s.fragments.Mut(f).call.interrupted = true
		s.interruptCall(r, t, false)
	}
}

// dropEffect marks a call of a protocol 2 function as dropped, and reports whether its attempt stays open. A running
// attempt or child stays open, so that no compensation can overtake it.
func (s *State) dropEffect(r *run, t *task) (staysOpen bool) {
	f := s.callOf(t)
	switch {
	case f.call.dropped:
		return true
	case !r.e.function.protocol2 || !f.call.kind.HasEffect():
		return false
	case f.call.compensation:
		return true
	}
	s.noteUnconfirmed(r.e, t)
	r.e.function.droppedEffects = r.e.function.droppedEffects || f.call.branch.Known
	if t.status == TaskStatusCompleted {
		s.fragments.Mut(f).call.discarded = true
	}
	staysOpen = t.open() && (t.leasedToWorker() || f.call.detached() && !t.isInactive() || s.cancelChild(t, droppedReason))
	if staysOpen {
		s.fragments.Mut(f).call.dropped = true
		r.e.function.dropped++
	}
	return staysOpen
}

// finishDropped handles the end of an attempt that stayed open after its drop.
func (s *State) finishDropped(r *run, t *task) {
	t = s.tasks.Mut(t)
	t.passedOn, t.settled = true, true
	r.e.function.dropped = count(r.e.function.dropped, -1)
	s.noteOutcome(r.e, t, false)
	if fn, _ := s.functionTask(r.e); r.e.open == 1 { // it may be waiting to continue with new input
		s.wakeUnlessPaused(r, fn)
	}
}

// withdrawCancellation resets the state of a function that is retried or rerun.
func (x *functionState) withdrawCancellation() {
	x.cancelBelow, x.interrupted, x.cancelReason = 0, false, ""
	x.cancelEntry, x.repeats, x.dropped, x.stopped, x.stopAnnounced = 0, 0, 0, false, false
}

// reopenInterrupted reverts the interruption of a call for a retry or a rerun, and reports whether it has handled t.
// A rerun from a call that the function made in response to an interruption keeps that interruption.
func (s *State) reopenInterrupted(r *run, t *task) bool {
	if !r.e.isCall(t) {
		return false
	}
	f, rerun := s.callOf(t), r.e.revival.call
	if f.call.discarded { // the code may use the result this time
		f = s.fragments.Mut(f)
		f.call.discarded = false
		s.noteOutcome(r.e, t, t.entry != 0)
	}
	switch c := f.call; {
	case c.dropped:
		t = s.tasks.Mut(t)
		t.passedOn, t.settled = true, true
	case rerun != nil && t.entry != 0 && t.entry <= rerun.keptEntries:
		if x := r.e.function; c.kind == def.CallCancellation {
			x.cancelBelow, x.cancelReason, x.interrupted = f.id.Serial, t.reason, true
		}
		return false
	case c.kind == def.CallCancellation, c.unstarted:
		s.markUnusedValues(r.e, f)
		s.removeTask(r.e, t)
	case c.interrupted:
		if s.fragments.Mut(f).call.interrupted = false; t.status != TaskStatusCanceled || t.entry == 0 {
			return false
		}
		s.attemptAgain(r, t)
	default:
		return false
	}
	return true
}

// retriesDeleteUnusedValues is the State version from which markUnusedValues applies.
const retriesDeleteUnusedValues = Version17

// markUnusedValues marks the values after a deleted call as unstarted, so that the revival deletes them too. Only its
// position identifies a value, and the repeated call would be recorded after it. A value stays if a later call may
// have used it, or if more than a quantum of tasks follow it.
func (s *State) markUnusedValues(e *execution, deleted *fragment) {
	if !s.since(retriesDeleteUnusedValues) || e.revival.end-deleted.id.Serial > quantum {
		return
	}
	if next, ok := s.fragments.Get(TaskID{Exec: e.id, Serial: deleted.id.Serial + 1}); ok && next.call.unstarted {
		return // Its deletion marks the same values.
	}
	var unused []*fragment
	for id, f := range s.fragments.Before(TaskID{Exec: e.id, Serial: e.revival.end}) {
		c := &f.call
		if id.Exec != e.id || id.Serial <= deleted.id.Serial || !c.unstarted && c.kind != def.CallValue && c.kind != def.CallCancellation {
			break
		}
		if !c.unstarted && c.isPositionalValue() {
			unused = append(unused, f)
		}
	}
	s.spend(len(unused))
	for _, f := range unused {
		s.fragments.Mut(f).call.unstarted = true
	}
}

// isPositionalValue reports whether a replay finds this value by its position, unlike a guard or a decoded default.
func (c *callInfo) isPositionalValue() bool {
	return c.kind == def.CallValue && slices.Contains([]string{"now", "uuid", "random", "callback.id"}, c.name)
}

// entriesKeptByRerun returns the journal number up to which a rerun from the call keeps interruptions.
func (s *State) entriesKeptByRerun(c *callInfo) uint32 {
	if !s.since(FunctionSagas) || c.unstarted {
		return 0
	}
	return c.after
}
