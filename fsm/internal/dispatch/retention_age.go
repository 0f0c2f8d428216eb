package dispatch

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// ageFromEnd is the State version from which the age of a finished execution counts from its end. In earlier versions,
// the age counts from archiving.
const ageFromEnd = command.Version8

// NextRetentionTime returns the current time, made unique so that a retention rule by count can order any two
// executions.
func NextRetentionTime(s *state.State) types.Micros {
	s.LeftAt = max(s.Now.Micros(), s.LeftAt+1)
	return s.LeftAt
}

// StartRetentionAge starts the age of an execution that has finished.
func StartRetentionAge(s *state.State, e *state.Execution) {
	if s.Since(ageFromEnd) {
		e.RetainFrom = NextRetentionTime(s)
	}
}

// ExpiresSoon reports whether the age of a finished execution would be half over before its stay in State is.
func ExpiresSoon(s *state.State, e *state.Execution) bool {
	if !s.Since(ageFromEnd) || s.Retention.Len() == 0 {
		return false
	}
	age := s.RetentionOf(s.PlanOf(e).Name, e.Status).Age
	return age != 0 && age/2 < s.StayTime()
}

// ArchiveAtHalfAge schedules the archiving of an execution for half of its retention age. Only archived executions
// expire or are exported.
func ArchiveAtHalfAge(s *state.State, e *state.Execution) {
	stay := max(command.MinStay, s.RetentionOf(s.PlanOf(e).Name, e.Status).Age/2)
	s.SetDormant(e, max(1, s.Now+stay-s.StayTime()))
}
