package trigger

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// ItemReleaseSchedules is the agenda item of ReleaseSchedules. Its cursor is the name of the last schedule that it has
// processed.
const ItemReleaseSchedules state.ItemKind = 41

// HoldSchedules sets or clears a hold on all schedules. They run again when no hold remains.
func HoldSchedules(s *state.State, c *command.HoldSchedules) (command.Result, *command.Rejection) {
	by := &s.SchedulesHeld
	if c.Full {
		by = &s.SchedulesFull
	}
	if *by == c.Hold {
		return command.Result{Repeated: true}, nil
	}
	if *by = c.Hold; !HoldsSchedules(s) {
		s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: ItemReleaseSchedules})
	}
	return command.Result{}, nil
}

// HoldsSchedules reports whether any hold on all schedules is set.
func HoldsSchedules(s *state.State) bool { return s.SchedulesHeld || s.SchedulesFull }

// ReleaseSchedules restores the timers and wakes the buffered runs of one batch of schedules after a hold. It reports
// whether schedules remain.
func ReleaseSchedules(s *state.State, i state.Item) (again bool) {
	for name, x := range s.Schedules.From(i.Cursor) {
		if name == i.Cursor {
			continue
		}
		if s.Scratch.Steps <= 0 {
			s.Push(i)
			return true
		}
		s.Spend(1)
		i.Cursor = name
		if len(x.Next) > 0 && x.Due.At == 0 {
			armSchedule(s, s.Schedules.Mut(x))
		}
		if x.Buffered.At != 0 {
			tellAwaiting(s, x.Last)
		}
	}
	return false
}

// stands reports whether a schedule's next time has come while all schedules are held.
func stands(s *state.State, x *state.Schedule) bool {
	return HoldsSchedules(s) && RunTime(x, x.Next[0]) <= s.Now
}
