package build

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// An outside call is a task of a JSON workflow, or a remote call from another application. It runs on the current
// build, so a canary cannot test it.

// outsideCallsAreRecorded is the State version from which a build records that it has received an outside call.
const outsideCallsAreRecorded = command.Version19

// RecordOutsideCall marks a build if a task that is queued for it belongs to an execution outside its application.
func RecordOutsideCall(s *state.State, e *state.Execution, name string) {
	if name == "" || name == e.Build() || e.IsReplayJob() || !s.Since(outsideCallsAreRecorded) {
		return
	}
	if b, ok := s.Builds.Get(name); ok && !b.HasOutsideCalls && ApplicationOf(OfExecution(s, e)) != ApplicationOf(name) {
		b.HasOutsideCalls = true
		s.Builds.Put(name, b)
	}
}

// MissesOutsideCalls implements View.MissesOutsideCalls.
func MissesOutsideCalls(s *state.State, name string) bool {
	a, _ := s.Applications.Get(ApplicationOf(name))
	current, _ := s.Builds.Get(a.Current)
	code := CodeOf(s, name)
	return name != a.Current && len(code.Steps) > 0 && (len(code.Functions) == 0 || current.HasOutsideCalls)
}
