package verify

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
)

// verifySchedules checks that each schedule has its timer, and asks or waits as it says.
func verifySchedules(s *state.State) error {
	rows, letGo := 0, false
	for _, i := range s.Agenda.All() {
		letGo = letGo || i.Kind == trigger.ItemReleaseSchedules
	}
	for name, x := range s.Schedules.All() {
		short := !x.Paused && !x.Over && len(x.Next) < trigger.MinPlanned
		o, armed := s.Due.Get(x.Due)
		switch {
		case x.Parsed.Name != name || len(x.Next) > command.MaxPlanned || len(x.Runs) > trigger.MaxRecordedRuns:
			return state.InvariantError("schedule ", name, ": has another name, or too many times or runs")
		case armed != (len(x.Next) > 0) && !(!armed && (trigger.HoldsSchedules(s) || letGo) && trigger.RunTime(x, x.Next[0]) <= s.Now) || armed && (o.Kind != dispatch.OwnerSchedule || o.Limit != name || x.Due.At != trigger.RunTime(x, x.Next[0])):
			return state.InvariantError("schedule ", name, ": its timer does not match its next time")
		case s.Awaits.Has(state.AwaitKey{Name: name}) != short:
			return state.InvariantError("schedule ", name, ": asks for times and has them, or does not and has too few")
		case s.Awaits.Has(state.AwaitKey{Exec: x.Last, Name: name}) != (x.Buffered.At != 0) && !x.Last.IsZero():
			return state.InvariantError("schedule ", name, ": waits for the run before without a run of its own")
		}
		for i, o := range x.Next {
			if i > 0 && o.At <= x.Next[i-1].At {
				return state.InvariantError("schedule ", name, ": its times do not ascend")
			}
		}
		if short {
			rows++
		}
		if x.Buffered.At != 0 {
			rows++
		}
	}
	if rows != s.Awaits.Len() {
		return state.InvariantError("a row of what schedules wait for has no schedule")
	}
	return nil
}

// verifyPublished checks that a payload is kept for as long as something is to be done
// with it.
func verifyPublished(s *state.State) error {
	left := map[uint64]uint32{}
	for _, i := range s.Agenda.All() {
		if i.Kind == state.ItemDeliver {
			left[i.Message]++
		}
	}
	for k := range s.Handled.From(state.HandledKey{List: state.HandledAsked}) {
		left[k.Message]++
	}
	for n, m := range s.Published.All() {
		name := command.Join("message ", m.ID, " to ", m.Event)
		switch {
		case m.Left != left[n]:
			return state.InvariantError(name, ": left is ", command.Itoa(int64(m.Left)), ", recounted ", command.Itoa(int64(left[n])))
		case m.Left > 0 != (m.Payload.Kind != state.DataNone) || m.Own && m.Left == 0:
			return state.InvariantError(name, ": is kept without a reason, or cannot be acted on")
		case n > s.NextMessage:
			return state.InvariantError(name, ": is numbered beyond the next")
		}
	}
	return nil
}

// verifyReceivers checks that handlers are found by their events, and nothing else is.
func verifyReceivers(s *state.State) error {
	handlers := 0
	for k, x := range s.Receivers.All() {
		if k.List == state.ReceiveHandler {
			handlers++
			if !s.Receivers.Has(state.ReceiverKey{List: state.ReceiveEvent, Event: x.Handler.Event, Name: k.Name}) {
				return state.InvariantError("event handler ", k.Name, " is not found by its event")
			}
		}
	}
	if trigger.CountReceivers(s, state.ReceiveEvent) != handlers {
		return state.InvariantError("events have rows without an event handler")
	}
	return nil
}

// verifyHook checks that a record that waits for a delivery is found by one.
func verifyHook(s *state.State, t *state.Task) error {
	l, failure := state.SubscriptionOf(t.Input.Bytes())
	if failure == "" && l.Paths != "" && !s.Hooks.Has(l.Key(t.ID)) {
		return state.InvariantError(t.ID.String(), ": waits for a webhook and is not found by one")
	}
	return nil
}

// verifyTriggers checks that each declared trigger has a function, and that its document has the expected name.
func verifyTriggers(s *state.State) error {
	for k, t := range s.Triggers.All() {
		if _, ok := build.LookupDefinition(s, k.Function, 0); !ok || command.DefinitionName(t.Source.Raw) != k.DocumentName() {
			return state.InvariantError("trigger ", k.DocumentName(), ": has no function, or declares a document with another name")
		}
	}
	return nil
}
