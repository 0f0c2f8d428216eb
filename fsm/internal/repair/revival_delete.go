package repair

import (
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/types"
)

// deleteHidden takes a quantum of the hidden records away. What counted them does so no
// longer, and children that run below them are told to end.
func deleteHidden(s *state.State, e *state.Execution) (more bool) {
	partly := e.Revival.Partial()
	var gone []*state.Task
	to := e.HideTo
	if partly {
		gone, to, more = lastFollowing(s, e)
	} else {
		gone, more = LastRecords(s, e, e.HideFrom, e.HideTo)
	}
	for _, t := range gone {
		function.AbandonRequest(s, e, t)
		if e.Revival.Call != nil {
			UndoCall(s, e, t)
		} else if partly {
			askAgain(s, e, t)
		}
		if partly || e.HideFrom > 1 { // else nothing is left that could have counted it
			function.ReopenJoinsAndLoops(s, e, t)
		}
		if old, ok := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: t.RetriedOf}); ok && t.RetriedOf != 0 {
			s.Tasks.Mut(old).Retried = false
		}
		if c, runs := flow.RunningChild(s, t); runs && !c.Canceling() {
			s.Push(state.Item{Kind: state.ItemOrphan, Exec: c.ID, Reason: "Parent workflow has been run again without it"})
		}
		flow.RemoveTask(s, e, t)
	}
	if e.HideTo = to; more || stream.DeleteArguments(s, e) {
		return true
	}
	e.HideFrom, e.HideTo = 0, 0
	if last, ok := flow.LastTask(s, e); ok && partly {
		e.Revival.Undone, e.NextSeq = nil, last.Seq+1
	}
	return false
}

// LastRecords lists up to a quantum of the records from one serial on and below another,
// newest first, as far as there are steps for them, and reports whether there are more.
func LastRecords(s *state.State, e *state.Execution, from, to uint32) (list []*state.Task, more bool) {
	cost := 0
	for id, t := range s.Tasks.Before(types.TaskID{Exec: e.ID, Serial: to}) {
		if id.Exec != e.ID || id.Serial < from {
			break
		}
		if len(list) > 0 && cost >= min(state.Quantum, s.Scratch.Steps) {
			return list, true
		}
		list = append(list, t)
		cost += 1 + stream.LogLines(s, id) + LoadCost(s, t)
	}
	return list, false
}

// LoadCost returns the additional work of removing a task. A spilled task is loaded with its smaller payloads, and
// stays in memory until the entry ends.
func LoadCost(s *state.State, t *state.Task) int {
	if !s.Since(state.ArchivesInChunks) {
		return 0
	}
	return (min(t.Input.Size(), state.LargePayload) + min(t.Output.Size(), state.LargePayload)) / state.LeavingUnit
}
