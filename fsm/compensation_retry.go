package fsm

import "github.com/pawlhq/pawl/fsm/def"

// compensationsOutlastOutages is the State version from which compensations wait for an open circuit breaker, and
// have their own default retries.
const compensationsOutlastOutages = Version13

// isUndoTask reports whether t is an attempt of a compensation, including one that a protocol 1 worker has called.
func (s *State) isUndoTask(e *execution, t *task) bool {
	return e.isCompensation(t) || e.isCall(t) && s.callOf(t).call.compensation
}

// isUndoWork reports whether t is a compensation, or a task of a sub-workflow that is one.
func (s *State) isUndoWork(e *execution, t *task) bool {
	return s.since(compensationsOutlastOutages) && (e.undoes || s.isUndoTask(e, t))
}

// retrySettings returns the task type that decides the retries of t. A sub-workflow keeps its ordinary defaults,
// because each of its attempts repeats the steps that have already succeeded.
func (s *State) retrySettings(e *execution, t *task, n *def.Node) *def.TaskType {
	tt := s.typeOfTask(t, n)
	if t.status.Retriable() && n.Retries < 0 && n.Kind.Leased() && s.since(compensationsOutlastOutages) && s.isUndoTask(e, t) {
		return tt.ForCompensation()
	}
	return tt
}
