package fsm

import (
	"math"

	"github.com/pawlhq/pawl/fsm/def"
)

// Tasks read their type whenever they need it, so most changes need no work. Timers and retry delays are the
// exception, because they are computed in advance. After a change to their settings, the openSweep
// computes them again.

// taskTypeChangesReachOpenWork is the State version from which a changed task type moves timers and retry delays.
const taskTypeChangesReachOpenWork = Version11

// noResponseTimeout is the value of task.response for a lease that was granted without a response timeout.
const noResponseTimeout = math.MaxUint32

// typeVariants holds the settings of one task type name for each kind of step, because their defaults differ.
type typeVariants [5]*def.TaskType

func (s *State) typeVariants(name string) (v typeVariants) {
	for i, n := range [len(v)]def.Node{{Type: "SIMPLE"}, {Type: def.StepType}, {Type: def.FunctionType}, {Kind: def.Call}, {}} {
		n.Name = name
		v[i] = s.typeOf(&n)
	}
	return v
}

// retimeOpenTasks starts the openSweep if the change of a task type can move a timer or a retry.
// It also runs for the first recorded change of an older type, whose earlier changes left timers as they were.
func (s *State) retimeOpenTasks(name string, before typeVariants, firstRecorded bool) {
	if !s.since(taskTypeChangesReachOpenWork) {
		return
	}
	needed := firstRecorded || s.hasBuilds() // the options of a build may differ from both variants
	for i, after := range s.typeVariants(name) {
		needed = needed || timeoutsDiffer(before[i], after) || retryMayBeSooner(before[i], after)
	}
	if needed && s.tasks.Len() > 0 {
		s.beginSweep()
	}
}

// timeoutsDiffer reports whether open tasks must be visited for their timeouts. A timer that fires too early is
// armed again, so a longer limit needs no visit, except for the response timeout that a lease keeps.
func timeoutsDiffer(before, after *def.TaskType) bool {
	if before.ResponseTimeout != after.ResponseTimeout && before.ResponseTimeout != 0 || tighter(before.ProgressTimeout, after.ProgressTimeout) {
		return true
	}
	if after.TimeoutPolicy == def.AlertOnly {
		return false
	}
	if before.TimeoutPolicy == def.AlertOnly {
		before = &def.TaskType{}
	}
	return tighter(before.Timeout, after.Timeout) || tighter(before.PollTimeout, after.PollTimeout) || tighter(before.TotalTimeout, after.TotalTimeout)
}

func retryMayBeSooner(before, after *def.TaskType) bool {
	return after.RetryDelay < before.RetryDelay || after.RetryLogic != before.RetryLogic || after.BackoffScale < before.BackoffScale ||
		after.BackoffJitter < before.BackoffJitter || tighter(int64(before.MaxRetryDelay), int64(after.MaxRetryDelay))
}

// tighter compares two limits for which 0 means no limit.
func tighter(before, after int64) bool { return after > 0 && (before <= 0 || after < before) }

// retime applies the current settings of its type to an open task. It returns the task, whose timer the caller arms.
func (s *State) retime(t *task) *task {
	e := s.execOf(t)
	n := s.nodeOf(e, t.node)
	switch {
	case n.Embedded != nil || e.over(t) || t.job != jobNone:
	case t.place == placeLeased:
		s.extendResponseTimeout(t, s.typeOfTask(t, n))
	case t.inRetryDelay():
		s.shortenRetryDelay(e, t, s.typeOfTask(t, n))
	}
	t, _ = s.tasks.Get(t.id)
	return t
}

// responseTimeout returns the response timeout of a leased task in seconds, or 0 for none. It never gets shorter
// during a lease, because the worker renews the lease at the interval that it received with the task.
func (t *task) responseTimeout(tt *def.TaskType) int64 {
	if t.response == noResponseTimeout || tt.ResponseTimeout <= 0 {
		return 0
	}
	return max(tt.ResponseTimeout, int64(t.response))
}

// keepResponseTimeout records the response timeout of a new lease.
func (s *State) keepResponseTimeout(t *task, tt *def.TaskType) {
	if s.since(taskTypeChangesReachOpenWork) {
		t.response = storedResponseTimeout(tt.ResponseTimeout)
	}
}

func storedResponseTimeout(seconds int64) uint32 {
	if seconds <= 0 || seconds >= noResponseTimeout {
		return noResponseTimeout
	}
	return uint32(seconds)
}

// extendResponseTimeout lets a lease keep a longer response timeout, even if a later change shortens it again.
func (s *State) extendResponseTimeout(t *task, tt *def.TaskType) {
	seconds := t.responseTimeout(tt)
	if t.response == 0 && seconds > 0 {
		// The lease is older than taskTypeChangesReachOpenWork. Its timer still shows the timeout of its worker.
		seconds = max(seconds, int64(t.due.at-t.start+999)/1000)
	}
	if stored := storedResponseTimeout(seconds); stored != t.response {
		s.tasks.Mut(t).response = stored
	}
}

// shortenRetryDelay moves an attempt to the time that its type would give it now, if that is sooner.
func (s *State) shortenRetryDelay(e *execution, t *task, tt *def.TaskType) {
	old, ok := s.tasks.Get(TaskID{Exec: e.id, Serial: t.retriedOf})
	if !ok || old.firstScheduled != t.firstScheduled { // an operator's retry waits for the step's startDelay instead
		return
	}
	delay, jitter := s.retryDelay(e, old, t.id, tt)
	ready := max(s.now, addSeconds(t.scheduled, delay)+jitter)
	if ready >= t.ready {
		return
	}
	t = s.tasks.Mut(t)
	// The poll timeout counts from the end of the delay, so the delay includes the time that has passed.
	t.callback = min(int64(t.startDelay), max(delay, int64(s.now-t.scheduled+999)/1000))
	t.ready, t.startDelay = ready, int32(t.callback) //nolint:gosec // at most the former startDelay
}

// timersAreExact reports whether no timer of a step may be later than the deadlines of its current task type.
func (s *State) timersAreExact(n *def.Node) bool {
	if n.Embedded != nil {
		return true
	}
	return s.hasRevisions(n.Name) && !s.sweeping()
}

// hasRevisions reports whether a task type was changed since DocumentsHaveRevisions.
func (s *State) hasRevisions(taskType string) bool {
	n, _ := s.newestRevision(DocumentTaskType, taskType)
	return n > 0
}
