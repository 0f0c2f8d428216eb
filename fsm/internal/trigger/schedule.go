package trigger

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// Limits of schedules.
const (
	// MaxSchedules bounds the schedules.
	MaxSchedules = 100_000
	// MinPlanned is the number of planned times below which a schedule requests more.
	MinPlanned = 4
	// MaxRecordedRuns is how many of its runs a schedule remembers.
	MaxRecordedRuns = 10
)

// PutSchedule creates or replaces a schedule, and requests its next times from the leader.
func PutSchedule(s *state.State, c *command.PutSchedule) (command.Result, *command.Rejection) {
	parsed, problems := def.ParseSchedule(c.Source)
	if parsed == nil {
		return command.Result{}, command.Invalid(problems)
	}
	if parsed.Newer && !s.Since(command.Version2) {
		return command.Result{}, command.BadField("cronExpression", "uses a syntax that is unavailable until all nodes are upgraded")
	}
	if rej := command.CheckName("name", parsed.Name, true); rej != nil {
		return command.Result{}, rej
	}
	x, known := s.Schedules.Get(parsed.Name)
	switch {
	case !known && padded(s, parsed.Name):
		return command.Result{}, command.BadField("name", paddedText)
	case !known && s.Schedules.Len() >= MaxSchedules:
		return command.Result{}, state.RegistryFull(MaxSchedules, "schedules")
	case !known:
		x = s.Schedules.Insert(&state.Schedule{Parsed: parsed, Created: s.Now})
	case s.SameDocument(def.ShapeSchedule, x.Source.Raw, parsed.Source) && (x.Paused || !parsed.Paused):
		return command.Result{Repeated: true}, nil
	default:
		x = s.Schedules.Mut(x)
	}
	if ResumesSchedule(s, x, parsed) {
		x.Paused, x.Reason = false, ""
	}
	x.Source, x.Parsed, x.Updated = state.RawData(parsed.Source), parsed, s.Now
	if parsed.Paused {
		x.Paused, x.Reason = true, command.Truncate(parsed.PausedReason)
	}
	planAnew(s, x)
	s.Emit(command.Event{Kind: command.SchedulePut, Ref: parsed.Name})
	return command.Result{}, nil
}

// documentResumesSchedule is the version from which a document can undo the pause that a document set.
const documentResumesSchedule = command.Version8

// ResumesSchedule reports whether a new document says "paused": false where the previous one said true.
func ResumesSchedule(s *state.State, x *state.Schedule, next *def.Schedule) bool {
	paused, given := expr.Get(next.Source, "paused")
	return s.Since(documentResumesSchedule) && x.Parsed.Paused && given && !next.Paused && expr.KindOf(paused) != expr.Null
}

// DeleteSchedule deletes a schedule and its timer. Executions that it has started continue.
func DeleteSchedule(s *state.State, c *command.DeleteSchedule) (command.Result, *command.Rejection) {
	x, ok := s.Schedules.Get(c.Name)
	if !ok {
		return command.Result{}, noSchedule(c.Name)
	}
	x = s.Schedules.Mut(x)
	x.Paused = true
	planAnew(s, x) // and so nothing waits for it any more
	s.Schedules.Remove(x)
	s.Emit(command.Event{Kind: command.ScheduleDeleted, Ref: c.Name})
	return command.Result{}, nil
}

// PauseSchedule pauses a schedule, and discards its planned times and its buffered run.
func PauseSchedule(s *state.State, c *command.PauseSchedule) (command.Result, *command.Rejection) {
	x, ok := s.Schedules.Get(c.Name)
	if !ok {
		return command.Result{}, noSchedule(c.Name)
	}
	x = s.Schedules.Mut(x)
	x.Paused, x.Reason = true, command.Truncate(c.Reason)
	planAnew(s, x)
	s.Emit(command.Event{Kind: command.SchedulePaused, Ref: c.Name, Reason: x.Reason})
	return command.Result{}, nil
}

// ResumeSchedule resumes a paused schedule. It does not catch up on the times that passed during the pause.
func ResumeSchedule(s *state.State, c *command.ResumeSchedule) (command.Result, *command.Rejection) {
	x, ok := s.Schedules.Get(c.Name)
	switch {
	case !ok:
		return command.Result{}, noSchedule(c.Name)
	case !x.Paused:
		return command.Result{}, command.Reject(command.Conflict, "schedule ", command.Quote(c.Name), " is not paused").
			InConductor("Schedule '", c.Name, "' is not paused")
	}
	x = s.Schedules.Mut(x)
	x.Paused, x.Reason = false, ""
	planAnew(s, x)
	s.Emit(command.Event{Kind: command.ScheduleResumed, Ref: c.Name})
	return command.Result{}, nil
}

func noSchedule(name string) *command.Rejection {
	return state.NotFound("schedule ", command.Quote(name), " not found").
		InConductor("Schedule '", name, "' not found")
}
