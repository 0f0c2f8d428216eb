package apply

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// NewState returns an empty State of the newest version. Packages outside the state machine use fsm.NewMachine.
func NewState(incarnation uint8) *state.State {
	s := BlankState(incarnation)
	s.Version = command.Newest
	return s
}

// BlankState makes the State that the first entry of every log is applied to.
func BlankState(incarnation uint8) *state.State {
	s := EmptyState(incarnation, command.Version1)
	archive.ConfigurePacking(s, archive.DefaultPacking)
	return s
}

// EmptyState returns a State that does not pack its records. The zero View uses it directly.
func EmptyState(incarnation uint8, version command.Version) *state.State {
	s := state.NewState()
	s.Callbacks, s.CallPlans = &callbacks, map[state.CallPlanKey]*def.Plan{}
	watchSettled(s)
	s.Incarnation, s.Version = incarnation, version
	s.KeyLookups = &expr.MemberCache{}
	return s
}

// configureNamespace prepares the tables of a new namespace.
func configureNamespace(s *state.State) {
	watchSettled(s)
	archive.ConfigurePacking(s, archive.DefaultPacking)
}

// watchSettled sets the callbacks for the changed records of the current namespace. Finish settles each namespace while
// it is the current one.
func watchSettled(s *state.State) {
	s.Tasks.Settled, s.Executions.Settled = func(t *state.Task) { noteOpen(s, t) }, s.NoteEnd
}
