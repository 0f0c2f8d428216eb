package build

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// State records the functions and steps of the workers without a build, so that a stopped program keeps its names. Workers
// with a common function belong to one program, and its newer code replaces the older code.

const (
	// ProgramRefresh is the interval at which a node records the program of a connected worker again.
	ProgramRefresh types.Millis = 24 * 3_600_000
	// ProgramAbsence is the age of a record that proves that its program has no worker.
	ProgramAbsence = 2 * ProgramRefresh
)

// FunctionName returns the name of a function's queue without the version.
func FunctionName(queue string) string {
	name, _, _ := def.ParseFunctionQueue(queue)
	return name
}

// ProgramHas reports whether a program declares a step, or any version of a function.
func ProgramHas(p *command.Program, n state.CodeName) bool {
	if n.Step {
		_, found := slices.BinarySearch(p.Steps, n.Name)
		return found
	}
	return slices.ContainsFunc(p.Functions, func(queue string) bool { return FunctionName(queue) == n.Name })
}

// CommonFunction returns the name of a function that two programs declare, or "".
func CommonFunction(a, b *command.Program) string {
	for _, queue := range a.Functions {
		if name := FunctionName(queue); a.InDomain == b.InDomain && a.Application == b.Application && ProgramHas(b, state.CodeName{Name: name}) {
			return name
		}
	}
	return ""
}

// Follows reports whether next has appeared after the last record of old, or has stayed while old was absent.
func Follows(next, old *state.RecordedProgram) bool {
	return next.First > old.Last || next.Seen > old.Seen+ProgramAbsence
}

// ProgramHistory summarizes the recorded programs by name, so that finding the replaced ones takes linear time.
type ProgramHistory struct {
	// newest has the highest First and Seen of the programs that declare a name.
	newest map[programName]state.RecordedProgram
}

type programName struct {
	state.CodeName
	inDomain    bool
	application string
}

// identifyingNames returns the functions of a program, or its steps if it has none. A poll names only some steps of its
// worker, so it identifies nothing.
func identifyingNames(p *command.Program) (names []programName) {
	for _, queue := range p.Functions {
		names = append(names, programName{state.CodeName{Name: FunctionName(queue)}, p.InDomain, p.Application})
	}
	if len(p.Functions) == 0 && !p.Polls {
		for _, step := range p.Steps {
			names = append(names, programName{state.CodeName{Name: step, Step: true}, p.InDomain, p.Application})
		}
	}
	return names
}

// ReadProgramHistory reads all recorded programs.
func ReadProgramHistory(s *state.State) ProgramHistory {
	h := ProgramHistory{newest: map[programName]state.RecordedProgram{}}
	for _, p := range s.Programs.All() {
		for _, n := range identifyingNames(&p.Program) {
			h.newest[n] = state.RecordedProgram{First: max(h.newest[n].First, p.First), Seen: max(h.newest[n].Seen, p.Seen)}
		}
	}
	return h
}

// IsReplaced reports whether a later program has a function of p. If p has only steps, one of them must be in a later
// program without functions.
func (h ProgramHistory) IsReplaced(p *state.RecordedProgram) bool {
	return slices.ContainsFunc(identifyingNames(&p.Program), func(n programName) bool {
		newest := h.newest[n]
		return Follows(&newest, p)
	})
}

// CurrentPrograms returns the recorded programs that have no domain, and that no other program or name has replaced.
func CurrentPrograms(s *state.State) (list []state.RecordedProgram) {
	history := ReadProgramHistory(s)
	for _, p := range s.Programs.All() {
		if !p.InDomain && !history.IsReplaced(&p) && !HasBeenNamed(s, &p.Program) {
			list = append(list, p)
		}
	}
	return list
}

// IdentityOf returns the functions of a program, or its steps if it has none.
func IdentityOf(p *command.Program) (names []state.CodeName) {
	all := *p
	all.Polls = false
	for _, n := range identifyingNames(&all) {
		names = append(names, n.CodeName)
	}
	return names
}

// HasBeenNamed reports whether a named application has adopted an unnamed program.
func HasBeenNamed(s *state.State, p *command.Program) bool {
	if p.Application != "" || !s.HasNamedApplications() {
		return false
	}
	recorded, _ := s.Programs.Get(p.ID())
	return recorded.AdoptedBy != ""
}

// BelongsTo reports whether a program has the name of an application. An unnamed program belongs to it if the application
// owns one of its functions, or one of its steps if it has no function.
func BelongsTo(s *state.State, p *command.Program, app string) bool {
	if p.Application != "" {
		return p.Application == app
	}
	names := p.Functions
	if len(names) == 0 {
		names = p.Steps
	}
	return slices.ContainsFunc(names, func(queue string) bool { return QueueOwner(s, queue) == app })
}

// OtherProgramHas reports whether a current program that does not belong to an application declares a step. app may be "".
func OtherProgramHas(s *state.State, app, step string) bool {
	var history *ProgramHistory // Most steps have no such program, so it is read only when needed.
	for _, p := range s.Programs.All() {
		if p.InDomain || !ProgramHas(&p.Program, state.CodeName{Name: step, Step: true}) || app != "" && BelongsTo(s, &p.Program, app) || HasBeenNamed(s, &p.Program) {
			continue
		}
		if history == nil {
			history = new(ReadProgramHistory(s))
		}
		if !history.IsReplaced(&p) {
			return true
		}
	}
	return false
}
