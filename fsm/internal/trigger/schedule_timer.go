package trigger

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// PlanSchedule stores the next times of a schedule, which the leader has computed, and sets its timer. It rejects the
// times if the schedule has changed since they were computed.
func PlanSchedule(s *state.State, c *command.PlanSchedule) (command.Result, *command.Rejection) {
	x, ok := s.Schedules.Get(c.Name)
	if !ok {
		return command.Result{}, noSchedule(c.Name)
	}
	stay := x.Next
	if c.After > 0 {
		stay = stay[:CountPlannedUntil(x, c.After)]
	}
	switch {
	case x.Revision != c.Revision || x.Paused || x.Over && c.After == 0 || len(stay)+len(c.Times) > command.MaxPlanned || c.After > 0 && c.After < s.Now:
		return command.Result{}, command.Reject(command.Conflict, "schedule ", command.Quote(c.Name), " has changed")
	case c.After == 0 && len(c.Times) > 0 && c.Times[0].At <= x.Planned:
		return command.Result{}, command.BadField("times", "must be later than the times already planned")
	}
	x = s.Schedules.Mut(x)
	x.Revision++
	x.Over = c.Last
	x.Next = slices.Concat(stay, c.Times)
	if n := len(c.Times); n > 0 {
		x.Planned = c.Times[n-1].At
	} else if c.After > 0 {
		x.Planned = c.After
	}
	miss(s, x, c.Missed)
	learnZones(s, c.Zones)
	armSchedule(s, x)
	return command.Result{}, nil
}

// learnZones keeps the rules that are newer than those that are known.
func learnZones(s *state.State, zones []command.ZoneRules) {
	for _, z := range zones {
		if old, _ := s.Zones.Get(z.Name); old.Release < z.Release {
			s.Zones.Put(z.Name, z)
		}
	}
}

// planAnew lets a schedule that has changed ask for its times again, from now on. Those
// that have come and not yet run stay, unless it is paused.
func planAnew(s *state.State, x *state.Schedule) {
	x.Revision++
	x.Planned, x.Over = s.Now, false
	come := 0
	if !x.Paused {
		come = CountPlannedUntil(x, s.Now)
	}
	x.Next = x.Next[:come:come]
	if x.Paused && x.Buffered.At != 0 {
		x.Buffered = command.Occurrence{}
		s.Awaits.Drop(state.AwaitKey{Exec: x.Last, Name: x.Parsed.Name})
	}
	armSchedule(s, x)
}

// armSchedule sets the timer of a schedule to its next time, and lets it ask for more
// when few are left.
func armSchedule(s *state.State, x *state.Schedule) {
	if x.Due.At != 0 {
		s.Due.Drop(x.Due)
		x.Due = state.DueKey{}
	}
	if len(x.Next) > 0 && !stands(s, x) {
		x.Due = dispatch.NextDue(s, RunTime(x, x.Next[0]))
		s.Due.Put(x.Due, state.Owner{Kind: dispatch.OwnerSchedule, Limit: x.Parsed.Name})
	}
	short := state.AwaitKey{Name: x.Parsed.Name}
	if x.Paused || x.Over || len(x.Next) >= MinPlanned {
		s.Awaits.Drop(short)
		return
	}
	s.Awaits.Put(short, state.None{})
	s.Out.Unplanned = true
}

// FireSchedule runs a schedule for the time that has come. Of several, as after an
// outage, its policy says which.
func FireSchedule(s *state.State, name string) {
	x, ok := s.Schedules.Get(name)
	if !ok {
		return
	}
	x = s.Schedules.Mut(x)
	x.Due = state.DueKey{} // whose row is gone
	if HoldsSchedules(s) {
		return
	}
	come := 0
	for come < len(x.Next) && RunTime(x, x.Next[come]) <= s.Now {
		come++
	}
	if come > 0 {
		o, passed := x.Next[0], x.Next[1:come]
		switch x.Parsed.Catchup {
		case def.CatchupAll:
			come, passed = 1, nil
		case def.CatchupLatest:
			o, passed = x.Next[come-1], x.Next[:come-1]
		}
		for _, p := range passed {
			miss(s, x, command.Missed{Count: 1, Last: p.At})
		}
		x.Next = x.Next[come:]
		x = meet(s, x, o)
	}
	armSchedule(s, x)
}

func miss(s *state.State, x *state.Schedule, m command.Missed) {
	if s.Since(command.Version4) {
		x.Missed = command.Missed{Count: x.Missed.Count + m.Count, Last: max(x.Missed.Last, m.Last)}
	}
}

// FaultSchedule pauses a schedule whose timer faulted.
func FaultSchedule(s *state.State, name string) {
	x, ok := s.Schedules.Get(name)
	if !ok {
		return
	}
	x = s.Schedules.Mut(x)
	x.Due = state.DueKey{}
	x.Paused, x.Reason = true, s.Wording("an internal error paused this schedule; resume it to try again",
		"the machine caught a fault in this schedule: resume it to try again")
	planAnew(s, x)
	s.Emit(command.Event{Kind: command.SchedulePaused, Ref: name, Reason: x.Reason})
}

// CountPlannedUntil counts the planned times up to an instant.
func CountPlannedUntil(x *state.Schedule, at types.Millis) int {
	n := 0
	for n < len(x.Next) && x.Next[n].At <= at {
		n++
	}
	return n
}

// RunTime returns the time at which a schedule runs for an occurrence, including its jitter.
func RunTime(x *state.Schedule, o command.Occurrence) types.Millis {
	if x.Parsed.Jitter == 0 {
		return o.At
	}
	return o.At + types.Millis(state.Splitmix64(store.HashRow([]byte(x.Parsed.Name)).Lo^uint64(o.At))%uint64(1000*x.Parsed.Jitter+1))
}
