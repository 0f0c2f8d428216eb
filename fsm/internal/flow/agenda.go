package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// RunSoon does what a command or item has left to do at once: children begin, parents
// hear, sweeps start. What the budget does not cover goes to the agenda.
func RunSoon(s *state.State) {
	for n := 0; n < len(s.Scratch.Soon); n++ {
		i := s.Scratch.Soon[n]
		if s.Scratch.Steps <= 0 {
			s.Push(i)
			continue
		}
		s.Callbacks.RunItem(s, i)
	}
	s.Scratch.Soon = s.Scratch.Soon[:0]
}

// BeginRevival lets the sweep of a revival follow a verb on an execution that has not ended.
func BeginRevival(s *state.State, e *state.Execution, v *state.Revival) {
	v.Next, v.End = 1, e.NextSerial
	e.Sweep, e.Revival = state.SweepReviving, v
	s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemRevive, Exec: e.ID})
}

// QuarantineItem pauses the execution whose item faulted, and keeps what it takes to
// do the item's work when a person resumes the execution.
func QuarantineItem(s *state.State, i state.Item) {
	if i.Kind == state.ItemDeliver {
		SettlePublished(s, i.Message, 1)
		return
	}
	if i.Kind == state.ItemOpenSweep { // the next change starts it again
		s.OpenSweep = nil
	}
	if i.Kind == state.ItemResolveParked { // the remaining calls stay parked
		s.ParkedResolution = nil
	}
	id := i.Exec
	e, ok := s.Executions.Get(i.Exec)
	switch {
	case !ok || i.Kind == state.ItemAdvance || i.Kind == state.ItemJoined: // the resumed execution finds what it waits for
	case i.Kind == state.ItemReport:
		id = e.Parent.Exec // where the report acts
	case i.Kind == state.ItemFailure:
		noFailureWorkflow(s, e)
		return
	case i.Kind == state.ItemExpand, i.Kind == state.ItemAct:
		s.Held.Put(state.HeldKey{Exec: i.Exec, List: state.HeldExpand, Serial: i.Serial}, state.None{})
	default:
		s.Held.Put(state.HeldKey{Exec: i.Exec, List: state.HeldItem, Serial: uint32(i.Kind)}, state.None{})
	}
	dispatch.Quarantine(s, id)
}

// RedoFaultedWork takes up what faults had kept an execution from, now that it is resumed. What
// only begins with the resumed run itself needs nothing: it was held.
func RedoFaultedWork(s *state.State, e *state.Execution) {
	if !e.Faulted {
		return
	}
	for _, k := range TakeFaults(s, e) {
		if k.List == state.HeldItem {
			s.Scratch.Soon = append(s.Scratch.Soon, itemAgain(s, e, state.ItemKind(k.Serial)))
		} else if t, ok := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: k.Serial}); ok && t.Open() {
			dispatch.RequeueTask(s, s.Tasks.Mut(t))
		}
	}
	for id := range s.Waits.From(types.TaskID{Exec: e.ID}) {
		if id.Exec != e.ID {
			return
		}
		t, _ := s.Tasks.Get(id)
		if c, ok := s.Executions.Get(t.Child); ok && c.Parent != t.ID {
			s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemJoined, Exec: e.ID, Serial: id.Serial})
		} else if ok && c.Status.Terminal() {
			s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemReport, Exec: c.ID})
			if c.Sweep == state.SweepPurging {
				s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemPurge, Exec: c.ID})
			}
		}
	}
}

// itemAgain is an item that faulted, from its beginning.
func itemAgain(s *state.State, e *state.Execution, kind state.ItemKind) state.Item {
	i := state.Item{Kind: kind, Exec: e.ID}
	switch kind {
	case state.ItemEnd:
		if p, ok := s.Executions.Get(e.Parent.Exec); ok {
			i.Reason = parentReason(p)
		}
	case state.ItemOrphan:
		i.Reason = "Parent workflow has gone on without it"
	}
	return i
}

// TakeFaults takes back what waits for an execution to be resumed, or to end.
func TakeFaults(s *state.State, e *state.Execution) (taken []state.HeldKey) {
	if !e.Faulted {
		return nil
	}
	e.Faulted = false
	for {
		rows := HeldRows(s, e, state.HeldItem, state.HeldAside, MaxHeld)
		if len(rows) == 0 {
			return taken
		}
		s.Spend(len(rows))
		for _, k := range rows {
			s.Held.Drop(k)
		}
		taken = append(taken, rows...)
	}
}

// InternalError rejects a command that broke an invariant and was rolled back.
func InternalError() *command.Rejection {
	return command.Reject(command.Faulted, "an internal error occurred, and nothing was changed").
		InVersion7("the machine caught a fault of its own and changed nothing")
}
