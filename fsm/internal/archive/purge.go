package archive

import (
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/repair"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// Purge is one quantum of taking an execution's records away, newest first, since a
// record's fragment belongs to an older one.
func Purge(s *state.State, e *state.Execution, i state.Item) (again bool) {
	if e.Sweep != state.SweepPurging {
		return false
	}
	if purgeTables(s, e, inBatches) {
		s.Push(i)
		return true
	}
	if function.ReportToParentOrWait(s, e, i) {
		return true
	}
	e, _ = s.Executions.Get(i.Exec) // The steps above may have replaced the record.
	e = s.Executions.Mut(e)
	purgeTables(s, e, withExecution)
	dispatch.DisarmExecution(s, e)
	registry.ReleasePlan(s, e.Plan)
	e, _ = s.Executions.Get(i.Exec)
	s.Executions.Remove(e)
	return false
}

// purgeTables deletes the execution's rows from the tables of one phase. It stops at the first table that has rows left.
func purgeTables(s *state.State, e *state.Execution, phase purgePhase) (more bool) {
	for _, table := range &OwnedTables {
		if table.Purge.Phase == phase && table.Purge.Delete(s, e) {
			return true
		}
	}
	return false
}

// purgeTasks deletes a batch of tasks, and a batch of the held rows that refer to tasks.
func purgeTasks(s *state.State, e *state.Execution) (more bool) {
	flow.DropHeld(s, e)
	return removeLast(s, e, 0) || flow.HasHeldRows(s, e)
}

// removeLast takes away up to a quantum of the records from a serial on, newest first,
// since a record's fragment belongs to an older one. It reports whether more are left.
func removeLast(s *state.State, e *state.Execution, from uint32) (more bool) {
	gone, more := repair.LastRecords(s, e, from, 1<<32-1)
	for _, t := range gone {
		s.Spend(repair.LoadCost(s, t))
		flow.RemoveTask(s, e, t)
	}
	return more
}
