package deploy

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// ContinueOpenSweep handles state.ItemOpenSweep. It applies changed policies, task types and builds to open work within
// the entry's budget, and reports whether work remains.
func ContinueOpenSweep(s *state.State, i state.Item) (again bool) {
	w := *s.OpenSweep
	for w.Phase != dispatch.PhaseDone {
		if s.Scratch.Steps <= 0 {
			s.OpenSweep = &w
			s.Push(i)
			return true
		}
		var done bool
		switch w.Phase {
		case dispatch.PhaseLeases:
			done = sweepLeases(s, &w)
		case dispatch.PhaseExecutions:
			done = sweepExecutions(s, &w)
		default:
			done = sweepTasks(s, &w)
		}
		if done {
			dispatch.EndRecount(s, w.Phase)
			w = state.OpenSweep{Phase: w.Phase + 1, Index: w.Index, Builds: w.Builds}
		}
	}
	s.OpenSweep = nil
	return false
}

func sweepTasks(s *state.State, w *state.OpenSweep) (done bool) {
	if w.Builds {
		sweepBuilds(s, w)
		return false
	}
	if w.Task.IsZero() && w.Index == s.Index {
		dispatch.RevisitAll(s, unindexedTasks(s))
	}
	var batch []types.TaskID
	size, from := dispatch.BatchSize(s), state.OpenKey{TaskType: w.Name, Task: w.Task}
	for k := range s.OpenTasks.From(from) {
		if len(batch) == size {
			break
		}
		if k != from {
			batch, w.Name, w.Task = append(batch, k.Task), k.TaskType, k.Task
		}
	}
	dispatch.RevisitAll(s, batch)
	return len(batch) < size
}

// unindexedTasks returns the open tasks that the current entry has created. They enter OpenTasks at its end.
func unindexedTasks(s *state.State) (ids []types.TaskID) {
	for _, changed := range s.Tasks.Dirty() {
		t, ok := s.Tasks.Get(changed.ID)
		if ok && t.Open() && !s.OpenTasks.Has(state.OpenKey{TaskType: state.ShownType(s.NodeOf(s.ExecOf(t), t.Node)), Task: t.ID}) {
			ids = append(ids, t.ID)
		}
	}
	slices.SortFunc(ids, types.TaskID.Compare) // the order and the repeats of Dirty depend on the node's Views
	return slices.Compact(ids)
}

// sweepLeases revisits one batch of leased tasks, so that changed policies count them. It reports whether the phase is
// complete.
func sweepLeases(s *state.State, w *state.OpenSweep) (done bool) {
	if len(dispatch.RecountingPolicies(s, dispatch.PhaseLeases)) == 0 {
		return true
	}
	var batch []types.TaskID
	size := dispatch.BatchSize(s)
	for k := range s.Leases.From(w.Lease) {
		if len(batch) == size {
			break
		}
		if k != w.Lease {
			batch, w.Lease = append(batch, k.Task), k
		}
	}
	dispatch.RevisitAll(s, batch)
	return len(batch) < size
}

// sweepExecutions moves a batch of one workflow's executions to the limits of its current policy, oldest first.
func sweepExecutions(s *state.State, w *state.OpenSweep) (done bool) {
	k, sc, found := firstPendingScope(s)
	if !found {
		return true
	}
	if w.Name != k.Name {
		w.Name, w.At, w.Task = k.Name, 0, types.TaskID{}
	}
	var batch []types.ExecID
	size := dispatch.BatchSize(s)
	for row := range s.ByType.Before(state.TypeKey{Name: k.Name, Created: w.At, Exec: w.Task.Exec}) {
		if row.Name != k.Name || len(batch) == size {
			break
		}
		batch, w.At, w.Task.Exec = append(batch, row.Exec), row.Created, row.Exec
	}
	s.Spend(1 + len(batch))
	for _, id := range batch {
		if _, fault := s.Guarded(func() *command.Rejection { dispatch.ReassignStartLimit(s, id); return nil }); fault {
			dispatch.Quarantine(s, id)
		}
	}
	switch sc.Pending = false; {
	case len(batch) == size:
	case len(sc.Policies) == 0:
		s.Scopes.Drop(k)
	default:
		s.Scopes.Put(k, sc)
	}
	return false
}

func firstPendingScope(s *state.State) (state.ScopeKey, state.Scope, bool) {
	for k, sc := range s.Scopes.From(state.ScopeKey{Workflow: true}) {
		if sc.Pending {
			return k, sc, true
		}
	}
	return state.ScopeKey{}, state.Scope{}, false
}
