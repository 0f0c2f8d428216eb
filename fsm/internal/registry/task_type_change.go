package registry

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// Tasks read their type whenever they need it, so most changes need no work. Timers and retry delays are the
// exception, because they are computed in advance. After a change to their settings, the OpenSweep
// computes them again.

// taskTypeChangesReachOpenWork is the State version from which a changed task type moves timers and retry delays.
const taskTypeChangesReachOpenWork = command.Version11

// typeVariants holds the settings of one task type name for each kind of step, because their defaults differ.
type typeVariants [5]*def.TaskType

// TypeVariantsOf returns the current settings of a task type for each kind of step.
func TypeVariantsOf(s *state.State, name string) (v typeVariants) {
	for i, n := range [len(v)]def.Node{{Type: "SIMPLE"}, {Type: def.StepType}, {Type: def.FunctionType}, {Kind: def.Call}, {}} {
		n.Name = name
		v[i] = s.TypeOf(&n)
	}
	return v
}

// RetimeOpenTasks starts the OpenSweep if the change of a task type can move a timer or a retry.
// It also runs for the first recorded change of an older type, whose earlier changes left timers as they were.
func RetimeOpenTasks(s *state.State, name string, before typeVariants, firstRecorded bool) {
	if !s.Since(taskTypeChangesReachOpenWork) {
		return
	}
	needed := firstRecorded || s.HasBuilds() // the options of a build may differ from both variants
	for i, after := range TypeVariantsOf(s, name) {
		needed = needed || timeoutsDiffer(before[i], after) || retryMayBeSooner(before[i], after)
	}
	if needed && s.Tasks.Len() > 0 {
		s.BeginSweep()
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

// KeepResponseTimeout records the response timeout of a new lease.
func KeepResponseTimeout(s *state.State, t *state.Task, tt *def.TaskType) {
	if s.Since(taskTypeChangesReachOpenWork) {
		t.Response = storedResponseTimeout(tt.ResponseTimeout)
	}
}

func storedResponseTimeout(seconds int64) uint32 {
	if seconds <= 0 || seconds >= state.NoResponseTimeout {
		return state.NoResponseTimeout
	}
	return uint32(seconds)
}

// ExtendResponseTimeout lets a lease keep a longer response timeout, even if a later change shortens it again.
func ExtendResponseTimeout(s *state.State, t *state.Task, tt *def.TaskType) {
	seconds := t.ResponseTimeout(tt)
	if t.Response == 0 && seconds > 0 {
		// The lease is older than taskTypeChangesReachOpenWork. Its timer still shows the timeout of its worker.
		seconds = max(seconds, int64(t.Due.At-t.Start+999)/1000)
	}
	if stored := storedResponseTimeout(seconds); stored != t.Response {
		s.Tasks.Mut(t).Response = stored
	}
}

// TimersAreExact reports whether no timer of a step may be later than the deadlines of its current task type.
func TimersAreExact(s *state.State, n *def.Node) bool {
	if n.Embedded != nil {
		return true
	}
	return TaskTypeHasRevisions(s, n.Name) && !s.Sweeping()
}

// TaskTypeHasRevisions reports whether a task type was changed since DocumentsHaveRevisions.
func TaskTypeHasRevisions(s *state.State, taskType string) bool {
	n, _ := s.NewestRevision(state.DocumentTaskType, taskType)
	return n > 0
}
