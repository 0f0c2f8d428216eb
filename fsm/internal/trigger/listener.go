package trigger

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// MaxListeners bounds the listeners: each change is noted for every one of them.
const MaxListeners = 100

// PutListener creates or replaces a listener. A sink can have only one listener.
func PutListener(s *state.State, c *command.PutListener) (command.Result, *command.Rejection) {
	parsed, problems := def.ParseListener(c.Source)
	if parsed == nil {
		return command.Result{}, command.Invalid(problems)
	}
	for _, l := range s.Listeners.All() {
		if l.Parsed.Sink == parsed.Sink && l.Parsed.Name != parsed.Name {
			return command.Result{}, command.Reject(command.AlreadyExists, "listener ", command.Quote(l.Parsed.Name), " already uses the sink ", parsed.Sink, "; a sink can have only one listener")
		}
	}
	old, known := s.Listeners.Get(parsed.Name)
	switch {
	case known:
		l := s.Listeners.Mut(old)
		l.Parsed, l.Updated = parsed, s.Now
	case s.Listeners.Len() >= MaxListeners:
		return command.Result{}, state.RegistryFull(MaxListeners, "listeners")
	default:
		s.Listeners.Insert(&state.Listener{Created: s.Now, Updated: s.Now, Parsed: parsed})
	}
	s.Emit(command.Event{Kind: command.ListenerPut, Ref: parsed.Name})
	return command.Result{}, nil
}

// DeleteListener deletes a listener. Its undelivered notices stay in the outbox until ForgetNotices deletes them.
func DeleteListener(s *state.State, c *command.DeleteListener) (command.Result, *command.Rejection) {
	l, ok := s.Listeners.Get(c.Name)
	if !ok {
		return command.Result{}, state.NotFound("listener ", command.Quote(c.Name), " not found")
	}
	s.Listeners.Remove(l)
	s.Out.Noted = true // what it was not told is to be dropped
	s.Emit(command.Event{Kind: command.ListenerDeleted, Ref: c.Name})
	return command.Result{}, nil
}
