package trigger

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// MaxHandlers bounds the event handlers.
const MaxHandlers = 10_000

// PutHandler creates or replaces an event handler, and indexes it by its event.
func PutHandler(s *state.State, c *command.PutHandler) (command.Result, *command.Rejection) {
	h, problems := def.ParseEventHandler(c.Source)
	if h != nil && !s.Since(command.Version2) && len(h.Newer) > 0 {
		h, problems = nil, h.Newer
	}
	if h == nil {
		return command.Result{}, command.Invalid(problems)
	}
	if rej := command.FirstRejection(command.CheckName("name", h.Name, true), command.CheckName("event", h.Event, true)); rej != nil {
		return command.Result{}, rej
	}
	key := state.ReceiverKey{List: state.ReceiveHandler, Name: h.Name}
	old, known := s.Receivers.Get(key)
	switch {
	case !known && padded(s, h.Name):
		return command.Result{}, command.BadField("name", paddedText)
	case known && c.When == command.PutNew:
		return command.Result{}, command.Reject(command.AlreadyExists, "event handler ", command.Quote(h.Name), " already exists").
			InConductor("EventHandler with name ", h.Name, " already exists!")
	case !known && c.When == command.PutReplace:
		return command.Result{}, noHandler(h.Name)
	case known && s.SameDocument(def.ShapeEventHandler, old.Source.Raw, h.Source):
		return command.Result{Repeated: true}, nil
	case known:
		s.Receivers.Drop(state.ReceiverKey{List: state.ReceiveEvent, Event: old.Handler.Event, Name: h.Name})
	case CountReceivers(s, state.ReceiveHandler) >= MaxHandlers:
		return command.Result{}, state.RegistryFull(MaxHandlers, "event handlers")
	}
	putReceiver(s, key, state.Receiver{Source: state.RawData(h.Source), Created: old.Created, Handler: h})
	s.Receivers.Put(state.ReceiverKey{List: state.ReceiveEvent, Event: h.Event, Name: h.Name}, state.Receiver{})
	return command.Result{}, nil
}

// DeleteHandler deletes an event handler.
func DeleteHandler(s *state.State, c *command.DeleteHandler) (command.Result, *command.Rejection) {
	key := state.ReceiverKey{List: state.ReceiveHandler, Name: c.Name}
	old, known := s.Receivers.Get(key)
	if !known {
		return command.Result{}, noHandler(c.Name)
	}
	s.Receivers.Drop(key)
	s.Receivers.Drop(state.ReceiverKey{List: state.ReceiveEvent, Event: old.Handler.Event, Name: c.Name})
	s.Emit(command.Event{Kind: command.ReceiverDeleted, Ref: c.Name})
	return command.Result{}, nil
}

func noHandler(name string) *command.Rejection {
	return state.NotFound("event handler ", command.Quote(name), " not found").
		InConductor("EventHandler with name ", name, " not found!")
}

// putReceiver registers what keeps the time at which its name was first used.
func putReceiver(s *state.State, k state.ReceiverKey, x state.Receiver) {
	if x.Created == 0 {
		x.Created = s.Now
	}
	x.Updated, x.Revision = s.Now, s.Index
	s.Receivers.Put(k, x)
	s.Emit(command.Event{Kind: command.ReceiverPut, Ref: k.Name})
}

// CountReceivers counts the rows of a list.
func CountReceivers(s *state.State, list state.ReceiverList) int {
	t := s.Receivers
	return t.Rank(state.ReceiverKey{List: list + 1}) - t.Rank(state.ReceiverKey{List: list})
}

// paddedText is the reason for rejecting a name with a leading or trailing space, which is invisible in lists.
const paddedText = "must not begin or end with a space"

// padded reports whether a new name has leading or trailing spaces. State version 1 accepted such names, and existing
// objects keep them.
func padded(s *state.State, name string) bool {
	return s.Since(command.Version2) && name != "" && command.TrimBlanks(name) != name
}
