package dispatch

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// MoveStatus changes an execution's status together with its row and its part of a quota.
func MoveStatus(s *state.State, e *state.Execution, status types.Status) {
	s.Callbacks.Unarchive(s, e)
	switch was := e.Status; {
	case status.Terminal() && !was.Terminal():
		DropParked(s, e)
		releaseQuota(s, e)
		endPendingRevival(s, e, true)
	case was.Terminal() && !status.Terminal():
		s.SetDormant(e, 0)
		catchUpWithPromotions(s, e)
		_ = JoinEntityQueue(s, e) // function.beginMethod reports an invalid key
		s.Link(e, func(l *state.Links) { l.SupersededBy = types.ExecID{} })
		if !s.Since(UniformAdmission) {
			regainQuota(s, e)
		}
	}
	name := s.PlanOf(e).Name
	s.ByStatus.Drop(state.StatusKey{Status: e.Status, Name: name, Created: e.Created, Exec: e.ID})
	e.Status = status
	build.IndexExecution(s, e)
	if !e.IsReplayJob() {
		s.ByStatus.Put(state.StatusKey{Status: e.Status, Name: name, Created: e.Created, Exec: e.ID}, state.None{})
	}
}

// Quarantine pauses an execution whose own step faulted: the entry goes on, nothing is
// skipped silently, and a person resumes it. One that has ended stays so, and waits for
// that with its sweep.
func Quarantine(s *state.State, id types.ExecID) {
	s.Emit(command.Event{Kind: command.ExecutionFaulted, Exec: id})
	e, ok := s.Executions.Get(id)
	if !ok {
		return
	}
	e = s.Executions.Mut(e)
	e.Faulted, e.Advancing = true, false
	if e.Status.Terminal() {
		return
	}
	e.Reason = s.Wording("an internal error paused this execution; resume it to try again",
		"the machine caught a fault in this execution: resume it to try again")
	if e.Status == types.Running {
		MoveStatus(s, e, types.Paused)
	}
}

// IndexExecution adds the rows by which an execution is found. They are changed in the
// step that changes the execution, so a search is never behind a write.
func IndexExecution(s *state.State, e *state.Execution) {
	if e.IsReplayJob() {
		return
	}
	name := s.PlanOf(e).Name
	s.ByTime.Put(state.TimeKey{Created: e.Created, Exec: e.ID}, state.None{})
	s.ByType.Put(state.TypeKey{Name: name, Created: e.Created, Exec: e.ID}, state.None{})
	s.ByStatus.Put(state.StatusKey{Status: e.Status, Name: name, Created: e.Created, Exec: e.ID}, state.None{})
	if e.Corr != "" {
		s.ByCorrelation.Put(state.CorrelationKey{Corr: e.Corr, Exec: e.ID}, state.None{})
	}
	if !e.Parent.IsZero() {
		s.ByParent.Put(state.ParentKey{Parent: e.Parent.Exec, Exec: e.ID}, state.None{})
	}
}

// UnindexExecution takes the rows away again.
func UnindexExecution(s *state.State, e *state.Execution) {
	name := s.PlanOf(e).Name
	s.ByTime.Drop(state.TimeKey{Created: e.Created, Exec: e.ID})
	s.ByType.Drop(state.TypeKey{Name: name, Created: e.Created, Exec: e.ID})
	s.ByStatus.Drop(state.StatusKey{Status: e.Status, Name: name, Created: e.Created, Exec: e.ID})
	if e.Corr != "" {
		s.ByCorrelation.Drop(state.CorrelationKey{Corr: e.Corr, Exec: e.ID})
	}
	if !e.Parent.IsZero() {
		s.ByParent.Drop(state.ParentKey{Parent: e.Parent.Exec, Exec: e.ID})
	}
}
