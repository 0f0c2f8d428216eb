package view

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
	"github.com/pawlhq/pawl/fsm/types"
)

// ScheduleInfo is a schedule as readers see it.
type ScheduleInfo struct {
	Name     string
	Created  types.Millis
	Updated  types.Millis
	Source   []byte // as registered
	Parsed   *def.Schedule
	Paused   bool
	Reason   string               // why it is paused
	Next     []command.Occurrence // the times that are planned; more may come
	Buffered bool                 // a run waits for the end of the one before
	Runs     []state.ScheduleRun  // the last ones, newest first
	Missed   command.Missed
}

// Unplanned is a schedule that asks for its next times, which command.PlanSchedule tells it.
type Unplanned struct {
	Schedule *def.Schedule
	Revision uint64
	After    types.Millis // the times asked for come after it
	Planned  types.Millis // times after this one, up to After, are passed over
	Room     int          // how many are asked for
}

// Planned is a schedule with the times that it was told.
type Planned struct {
	Schedule *def.Schedule
	Revision uint64
	Next     []command.Occurrence // after the instant that was asked for
	Room     int                  // how many it may know after that
	Over     bool                 // no time comes after them
}

// Schedule gives one schedule.
func (v View) Schedule(name string) (ScheduleInfo, bool) {
	x, ok := StateOf(v).Schedules.Get(name)
	if !ok {
		return ScheduleInfo{}, false
	}
	return scheduleInfo(x), true
}

// Schedules gives the schedules after a name, ascending.
//
//go:noinline
func (v View) Schedules(after string) iter.Seq[ScheduleInfo] {
	return func(yield func(ScheduleInfo) bool) {
		for name, x := range StateOf(v).Schedules.From(after) {
			if name != after && !yield(scheduleInfo(x)) {
				return
			}
		}
	}
}

// StaysPaused reports whether a schedule remains paused after a document that does not pause it is registered.
func (v View) StaysPaused(next *def.Schedule) bool {
	x, ok := StateOf(v).Schedules.Get(next.Name)
	return ok && x.Paused && !next.Paused && !trigger.ResumesSchedule(StateOf(v), x, next)
}

// SchedulesFull reports whether all schedules wait for room.
//
//go:noinline
func (v View) SchedulesFull() bool { return StateOf(v).SchedulesFull }

// SchedulesHeld reports whether somebody keeps all schedules from starting anything.
//
//go:noinline
func (v View) SchedulesHeld() bool { return StateOf(v).SchedulesHeld }

// Unplanned gives the schedules that ask for their next times.
//
//go:noinline
func (v View) Unplanned() iter.Seq[Unplanned] {
	return func(yield func(Unplanned) bool) {
		for k := range StateOf(v).Awaits.All() {
			x, ok := StateOf(v).Schedules.Get(k.Name)
			if !k.Exec.IsZero() || !ok || !yield(unplanned(x, StateOf(v).Now)) {
				return
			}
		}
	}
}

// NextRun returns the next run time of a schedule, or 0 if it is unknown, paused or has no more runs. The leader plans the
// run times in a later log entry than a change to the schedule. Until then, NextRun calculates the time with upcoming,
// which returns up to n run times after a given time.
func (v View) NextRun(name string, upcoming func(v View, s *def.Schedule, after types.Millis, n int) ([]command.Occurrence, error)) types.Millis {
	x, ok := StateOf(v).Schedules.Get(name)
	if !ok || x.Paused {
		return 0
	}
	next := x.Next
	if len(next) == 0 && !x.Over {
		next, _ = upcoming(v, x.Parsed, unplanned(x, v.Time()).After, 1) // The planner reports an unknown time zone.
	}
	if len(next) == 0 {
		return 0
	}
	return next[0].At
}

// Planned gives the schedules that were told what comes after an instant, for whoever looks
// whether that still holds.
//
//go:noinline
func (v View) Planned(after types.Millis) iter.Seq[Planned] {
	return func(yield func(Planned) bool) {
		for _, x := range StateOf(v).Schedules.All() {
			n := trigger.CountPlannedUntil(x, after)
			if x.Paused || !x.Over && x.Planned <= after || n == command.MaxPlanned {
				continue
			}
			if !yield(Planned{Schedule: x.Parsed, Revision: x.Revision, Next: x.Next[n:], Room: command.MaxPlanned - n, Over: x.Over}) {
				return
			}
		}
	}
}

// Zone gives the newest rules of a time zone that the cluster has planned by.
//
//go:noinline
func (v View) Zone(name string) (command.ZoneRules, bool) {
	return StateOf(v).Zones.Get(name)
}

func scheduleInfo(x *state.Schedule) ScheduleInfo {
	i := ScheduleInfo{Name: x.Parsed.Name, Created: x.Created, Updated: x.Updated, Source: x.Source.Raw, Parsed: x.Parsed,
		Paused: x.Paused, Reason: x.Reason, Next: x.Next, Buffered: x.Buffered.At != 0, Missed: x.Missed}
	for n := len(x.Runs) - 1; n >= 0; n-- {
		i.Runs = append(i.Runs, x.Runs[n])
	}
	return i
}

func unplanned(x *state.Schedule, now types.Millis) Unplanned {
	u := Unplanned{Schedule: x.Parsed, Revision: x.Revision, After: x.Planned, Planned: x.Planned, Room: command.MaxPlanned - len(x.Next)}
	if x.Parsed.Catchup != def.CatchupAll { // what an outage took is not made up for
		u.After = max(u.After, now)
	}
	return u
}
