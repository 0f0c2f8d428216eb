package apply

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
)

func beginTerm(s *state.State, c *command.BeginTerm) (command.Result, *command.Rejection) {
	if !s.Since(dispatch.GraceIsBounded) {
		dispatch.BeginGrace(s, command.Outage{End: s.Now, Length: c.Gap})
	}
	s.Out.Begun = &command.TermBegun{Node: c.Node, Boot: c.Boot, SinceLastEntry: s.Scratch.Elapsed}
	s.Emit(command.Event{Kind: command.TermBegan})
	return command.Result{}, nil
}

func raiseIncarnation(s *state.State, c *command.RaiseIncarnation) (command.Result, *command.Rejection) {
	if c.To <= s.Incarnation {
		return command.Result{}, command.Reject(command.Conflict, "incarnation: must be above the current one")
	}
	s.Incarnation = c.To
	dispatch.ChangeKeyHistory(s, func(h *state.KeyHistory) { h.Restores = append(h.Restores, s.Now) })
	admin.ResetMembership(s)
	stream.ResetTracing(s)
	dispatch.HoldTimeLimitsForRestore(s)
	s.Emit(command.Event{Kind: command.IncarnationRaised})
	return command.Result{}, nil
}
