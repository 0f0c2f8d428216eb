package trigger

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// meet runs a schedule for one of its times, unless the run before has not ended and the
// schedule minds.
func meet(s *state.State, x *state.Schedule, o command.Occurrence) *state.Schedule {
	open := s.OpenRuns(x)
	if len(open) == 0 {
		return startScheduled(s, x, o)
	}
	switch x.Parsed.Overlap {
	case def.OverlapSkip:
		skipRun(s, x, o, open[0])
		return x
	case def.OverlapBuffer:
		if x.Buffered.At != 0 {
			skipRun(s, x, o, open[0])
			return x
		}
		x.Buffered = o
		awaitRun(s, x, open[0])
		return x
	case def.OverlapCancel:
		for _, id := range open {
			if before, ok := s.Find(id); ok && !before.Status.Terminal() {
				function.EndChild(s, before, command.Join("Schedule '", x.Parsed.Name, "' has started its next run"))
			}
		}
	}
	return startScheduled(s, x, o)
}

func skipRun(s *state.State, x *state.Schedule, o command.Occurrence, running types.ExecID) {
	miss(s, x, command.Missed{Count: 1, Last: o.At})
	r := newScheduleRun(s, x, o)
	r.State, r.Reason = state.RunSkipped, command.Join(s.Wording("A previous run is still running: ", "The run before has not ended: "), running.String())
	noteRun(s, x, r)
}

// awaitRun makes the buffered run of a schedule wait for the end of an execution.
func awaitRun(s *state.State, x *state.Schedule, id types.ExecID) {
	x.Last = id
	s.Awaits.Put(state.AwaitKey{Exec: id, Name: x.Parsed.Name}, state.None{})
}

// NotifySchedules is the lifecycle rule that wakes the schedules whose buffered run waits for the end of the execution.
func NotifySchedules(s *state.State, c *state.Change) { tellAwaiting(s, c.E.ID) }

// tellAwaiting lets schedules go on that wait for the end of an execution.
func tellAwaiting(s *state.State, id types.ExecID) {
	if k, ok := awaiting(s, id); ok {
		s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemBuffered, Exec: k.Exec})
	}
}

func awaiting(s *state.State, id types.ExecID) (k state.AwaitKey, ok bool) {
	for k := range s.Awaits.From(state.AwaitKey{Exec: id}) {
		return k, k.Exec == id
	}
	return k, false
}

// RunBuffered starts the run that waited for the end of the one before.
func RunBuffered(s *state.State, i state.Item) (again bool) {
	k, ok := awaiting(s, i.Exec)
	if e, found := s.Find(i.Exec); !ok || HoldsSchedules(s) || found && !e.Status.Terminal() { // it goes on, and will end again
		return false
	}
	s.Awaits.Drop(k)
	x, _ := s.Schedules.Get(k.Name)
	x = s.Schedules.Mut(x)
	if open := s.OpenRuns(x); len(open) > 0 {
		awaitRun(s, x, open[0])
	} else {
		o := x.Buffered
		x.Buffered = command.Occurrence{}
		startScheduled(s, x, o)
	}
	if _, more := awaiting(s, i.Exec); more { // several schedules may have met the same execution, by its key
		s.Push(i)
		return true
	}
	return false
}
