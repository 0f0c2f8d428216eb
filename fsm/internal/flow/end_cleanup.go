package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/types"
)

// BeginCleanup sweeps what an execution that has ended left open.
func BeginCleanup(s *state.State, e *state.Execution) {
	e.Revival, e.CutTo = nil, 0
	if _, _, kept := s.FirstInboxRow(e.ID, state.InboxMessages, AnyName()); kept && !s.Since(state.MessagesOutliveEnd) || e.OpenAll > 0 || e.Ending > 0 || HasHeldRows(s, e) || PendingCount(s, e.ID) > 0 {
		e.Sweep = state.SweepClosing
		s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemClose, Exec: e.ID})
		return
	}
	swept(s, e)
}

// CloseRecords is the sweep behind an end: open records leave their queues, timers and
// leases, and running children are told to end. A record at fault is left for when a
// person resumes the execution. It reports whether it is through.
func CloseRecords(s *state.State, e *state.Execution, from uint32) (next uint32, done bool) {
	if s.Callbacks.CloseRequests(s, e) {
		return from, false
	}
	DropHeld(s, e)
	if !s.Since(state.MessagesOutliveEnd) {
		DropMessages(s, e)
	}
	var open []*state.Task
	for id, t := range s.Tasks.From(types.TaskID{Exec: e.ID, Serial: from}) {
		if id.Exec != e.ID || e.OpenAll == uint32(len(open)) {
			break
		}
		if len(open) == state.Quantum || s.Scratch.Steps <= 0 {
			next = id.Serial
			break
		}
		s.Scratch.Steps--
		if t.Open() {
			s.Scratch.Steps -= tellCost(s, e, t)
			open = append(open, t)
		}
	}
	for _, t := range open {
		_, fault := s.Guarded(func() *command.Rejection {
			cancel(s, s.Executions.Mut(e), t)
			return nil
		})
		if fault && !e.Faulted {
			QuarantineItem(s, state.Item{Kind: state.ItemClose, Exec: e.ID})
		}
	}
	switch {
	case HasHeldRows(s, e) || next != 0:
		return next, false
	case e.OpenAll > 0:
		return next, e.Faulted
	case e.Ending == 0:
		swept(s, e)
	}
	return 0, true
}

// cancel stores what readers have seen since the execution ended.
func cancel(s *state.State, e *state.Execution, t *state.Task) {
	t = s.Tasks.Mut(t)
	RevokeLease(s, e, t)
	RetireTask(s, t)
	t.Status, t.End, t.Updated = types.TaskStatusCanceled, e.EndTime, e.EndTime
	s.Bad.Put(t.ID, state.None{})
	e.OpenAll = state.AddCount(e.OpenAll, -1)
	if t.Loop == 0 {
		e.Open = state.AddCount(e.Open, -1)
	} else if l, ok := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: t.Loop}); ok {
		l = s.Tasks.Mut(l)
		l.Loops.Open = state.AddCount(l.Loops.Open, -1)
	}
	EmitTask(s, command.TaskCanceled, t)
	if s.HasCompensations(e) {
		build.RetainForAttempt(s, e, t)
	}
	recordCompensation(s, e, t)
	NoteOutcome(s, e, t, false)
	if t.Child.IsZero() {
		return
	}
	if i, runs := endBelow(s, e, t, parentReason(e)); runs {
		s.Push(i)
	}
}

// endBelow is the item that ends the child of a record that is over, if that runs. The
// sweep of its own execution waits for it.
func endBelow(s *state.State, e *state.Execution, t *state.Task, reason string) (i state.Item, runs bool) {
	c, ok := s.Executions.Get(t.Child)
	if !ok || c.Status.Terminal() || c.Parent != t.ID {
		return state.Item{}, false
	}
	e.Ending++
	s.Executions.Mut(c).Counted = true // whatever ends it gives back
	return state.Item{Kind: state.ItemEnd, Exec: c.ID, Reason: reason}, true
}

func parentReason(e *state.Execution) string {
	if e.Reason != "" {
		return command.Join("Parent workflow has been terminated with reason: ", e.Reason)
	}
	return command.Join("Parent workflow has been terminated with status ", e.Status.String())
}

// swept tells the parent's sweep, if it waits, that nothing of this execution is left to do.
func swept(s *state.State, e *state.Execution) {
	if e.HasStagedCalls() { // function.FlushOutbox continues the cleanup.
		e.Sweep = state.SweepClosing
		return
	}
	cleanedUp := e.Sweep != state.SweepNone
	if e.Sweep = state.SweepNone; cleanedUp {
		ReportFailedCompensations(s, e)
	}
	LeaveEntityQueue(s, e)
	uncountChild(s, e)
	dispatch.StartRetentionAge(s, e)
	switch {
	case e.Gone:
		BeginPurge(s, e)
	case e.IsReplayJob():
		s.SetDormant(e, max(1, s.Now+build.ReplayJobStay-s.StayTime()))
	case ArchivesEarly(s, e):
		s.SetDormant(e, max(1, s.Now-max(0, s.StayTime()-state.LongStay)))
	case dispatch.ExpiresSoon(s, e):
		dispatch.ArchiveAtHalfAge(s, e)
	case s.Since(command.Version3) && e.IdempotencyKey != "":
		RestartStay(s, e)
	case s.Since(command.Version3):
		s.SetDormant(e, s.Now)
	}
	ReleaseParent(s, e)
}

// ReleaseParent tells the cleanup of a parent that has ended not to wait for e any longer.
func ReleaseParent(s *state.State, e *state.Execution) {
	if !e.Counted {
		return
	}
	e.Counted = false
	if p, ok := s.Executions.Get(e.Parent.Exec); ok && p.Ending > 0 {
		p = s.Executions.Mut(p)
		p.Ending--
		if p.Ending == 0 && p.OpenAll == 0 && p.Status.Terminal() && p.Sweep == state.SweepClosing && PendingCount(s, p.ID) == 0 {
			swept(s, p)
		}
	}
}

// ArchivesEarly reports whether an execution is archived soon after state.LongStay even if few executions have finished.
// Otherwise every snapshot would contain its large payloads.
func ArchivesEarly(s *state.State, e *state.Execution) bool {
	return s.Since(state.LargeAreArchived) && (e.Bulky || max(e.Input.Size(), e.Output.Size()) > state.LargePayload || stream.Size(s, e.ID) > state.LargePayload)
}

// RestartStay restarts the stay of an execution, so that it lasts for state.LongStay even if many have finished.
func RestartStay(s *state.State, e *state.Execution) {
	since := s.Now
	if s.Since(state.EarlyEviction) {
		since += min(s.StayTime(), state.LongStay) - command.MinStay
	}
	s.SetDormant(e, since)
}

// BeginPurge queues the deletion of all rows of an execution. The caller must be allowed to change e.
func BeginPurge(s *state.State, e *state.Execution) {
	e.Sweep = state.SweepPurging
	uncountChild(s, e)
	s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemPurge, Exec: e.ID})
}
