package dispatch

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A finished execution that runs again needs a permit before it gets new attempts. Its revival is suspended after
// the recount, when its counters are valid, and has no agenda item until WakeRevival. A tree is admitted from the top
// down, because the work of a child also counts against the limit of its parent.

// AdmitRevival reports whether a pending revival may continue.
func AdmitRevival(s *state.State, e *state.Execution) bool {
	if !e.NeverQueues() {
		if e.Status == types.Paused || e.QuotaState == state.QuotaWaits {
			return false
		}
		if p := unadmittedParent(s, e); p != nil {
			s.Executions.Mut(p).Revival.Child = e.ID
			return false
		}
	}
	if e.QuotaState != state.QuotaHolds && !s.HasNoTasks(e) && !Admit(s, e) { // function.MakeFirstTask admits an execution without tasks
		s.Emit(command.Event{Kind: command.ExecutionParked, Exec: e.ID})
		return false
	}
	endPendingRevival(s, e, e.Canceling())
	return true
}

// unadmittedParent returns the parent that was revived together with e, if that parent may still have to wait.
func unadmittedParent(s *state.State, e *state.Execution) *state.Execution {
	t, ok := s.FindTask(e.Parent)
	if !ok || t.Child != e.ID || !t.Open() {
		return nil
	}
	p := s.ExecOf(t)
	if !p.RevivalPending() || !p.Revival.Child.IsZero() && p.Revival.Child != e.ID {
		return nil
	}
	if p.RevivalQueued() || startLimitOf(s, p) != "" || unadmittedParent(s, p) != nil {
		return p
	}
	return nil
}

// AwaitsParent reports whether the admission of its parent will wake e.
func AwaitsParent(s *state.State, e *state.Execution) bool {
	p := s.ParentOf(e)
	return p != nil && p.RevivalPending() && p.Revival.Child == e.ID
}

// endPendingRevival runs when e is admitted or stops. The child that waits for e continues or stops with it.
func endPendingRevival(s *state.State, e *state.Execution, stops bool) {
	if !e.RevivalPending() {
		return
	}
	v := e.Revival
	if c, ok := s.Find(v.Child); ok && c.RevivalQueued() {
		i := state.Item{Kind: state.ItemAdmit, Exec: c.ID}
		if stops {
			i.Kind, i.Reason = state.ItemOrphan, "the parent execution was stopped while it was queued"
		}
		s.Scratch.Soon = append(s.Scratch.Soon, i)
	}
	v.Pending, v.Queued, v.Child = false, false, types.ExecID{}
}

// WakeRevival lets a suspended revival call AdmitRevival again.
func WakeRevival(s *state.State, e *state.Execution) {
	if e.RevivalQueued() {
		s.Executions.Mut(e).Revival.Queued = false
		s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemRevive, Exec: e.ID})
	}
}

// RefusedWhileQueued rejects an operation that would change the tasks of a suspended revival.
func RefusedWhileQueued(e *state.Execution, operation string) *command.Rejection {
	if !e.RevivalQueued() {
		return nil
	}
	return command.Reject(command.Conflict, "cannot ", operation, ": execution ", e.ID.String(), " is queued to run again; `pawl execution why` shows the limit")
}
