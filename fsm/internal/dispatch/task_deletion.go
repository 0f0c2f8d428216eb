package dispatch

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
)

// DiscardTask deletes a task, together with its logs, its fragment and its row in the list of stalled tasks.
func DiscardTask(s *state.State, t *state.Task) {
	releaseChild(s, t)
	stream.DropLogs(s, t.ID)
	s.UnlistStall(t)
	if f, ok := s.Fragments.Get(t.ID); ok {
		unindexCall(s, f)
		s.Fragments.Remove(f)
	}
	s.Tasks.Remove(t)
}

// releaseChild makes the child of a task that is being removed eligible for archiving, because the parent can no
// longer continue it.
func releaseChild(s *state.State, t *state.Task) {
	if t.Child.IsZero() || !s.Since(command.FinishedAreArchived) {
		return
	}
	c, ok := s.Executions.Get(t.Child)
	if !ok || c.Gone || c.Parent != t.ID || !c.Status.Terminal() || c.Sweep != state.SweepNone {
		return
	}
	t, _ = s.Tasks.Get(t.ID)                                       // the caller may have changed it since it listed it
	held := c.Dormant == 0 || !t.Retried && !t.Status.Successful() // or a retry of the parent needs it
	if s.Since(ageFromEnd) && held && !c.Loaded() && !s.ExecOf(t).Loaded() {
		c = s.Executions.Mut(c)
		if StartRetentionAge(s, c); ExpiresSoon(s, c) {
			ArchiveAtHalfAge(s, c)
		}
	}
	if c.Dormant == 0 {
		s.SetDormant(s.Executions.Mut(c), s.Now)
	}
}
