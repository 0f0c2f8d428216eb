package fsm

import "github.com/pawlhq/pawl/fsm/store"

// itemLetGo arms schedules whose times came while all were held; its cursor is the last one.
const itemLetGo itemKind = 41

// HoldSchedules keeps all schedules from starting anything, also those that are registered
// meanwhile, or lets them go on. Times that come while they are held are treated as those
// of an outage. RunSchedule works all the same.
type HoldSchedules struct {
	Hold bool
	// Full is set by the leader, while nodes have no room for new executions. What a person
	// holds stands beside it.
	Full bool
}

func (c *HoldSchedules) auditAction() string {
	if c.Hold {
		return "schedule.pause_all"
	}
	return "schedule.resume_all"
}

func (c *HoldSchedules) fields(f *store.Codec) {
	f.Flag(1, &c.Hold)
	f.Flag(2, &c.Full)
}
func (*HoldSchedules) validate() *Rejection { return nil }

func (s *State) doHoldSchedules(c *HoldSchedules) (Result, *Rejection) {
	by := &s.schedulesHeld
	if c.Full {
		by = &s.schedulesFull
	}
	if *by == c.Hold {
		return Result{Repeated: true}, nil
	}
	if *by = c.Hold; !s.holdsSchedules() {
		s.scratch.soon = append(s.scratch.soon, item{kind: itemLetGo})
	}
	return Result{}, nil
}

func (s *State) holdsSchedules() bool { return s.schedulesHeld || s.schedulesFull }

// letGo arms schedules again, and lets those start what waited for the end of a run.
func (s *State) letGo(i item) (again bool) {
	for name, x := range s.schedules.From(i.cursor) {
		if name == i.cursor {
			continue
		}
		if s.scratch.steps <= 0 {
			s.push(i)
			return true
		}
		s.spend(1)
		i.cursor = name
		if len(x.next) > 0 && x.due.at == 0 {
			s.armSchedule(s.schedules.Mut(x))
		}
		if x.buffered.At != 0 {
			s.tellAwaiting(x.last)
		}
	}
	return false
}

// SchedulesFull reports whether all schedules wait for room.
//
//go:noinline
func (v View) SchedulesFull() bool { return stateOf(v).schedulesFull }

// SchedulesHeld reports whether somebody keeps all schedules from starting anything.
//
//go:noinline
func (v View) SchedulesHeld() bool { return stateOf(v).schedulesHeld }
