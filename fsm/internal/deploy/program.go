package deploy

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// These limits bound the memory of the recorded programs, and the scans of their table.
const (
	// MaxPrograms limits the programs. Each step that a worker polls counts as one.
	MaxPrograms = 10_000
	// MaxFunctionPrograms limits the programs with functions, which each new lane of own steps reads.
	MaxFunctionPrograms = 500
	maxProgramBytes     = 4 << 20
)

// RecordProgram adds a program, or notes that it still has a worker.
func RecordProgram(s *state.State, c *command.RecordProgram) (command.Result, *command.Rejection) {
	build.RecordWorkerOf(s, &c.Program)
	id := c.ID()
	p, known := s.Programs.Get(id)
	if !known && !makeSpaceFor(s, &c.Program) {
		return command.Result{Ignored: true}, nil
	}
	if !known {
		p.Program, p.First = c.Program, s.Index
		p.Functions, p.Steps = slices.Clone(c.Functions), slices.Clone(c.Steps)
	}
	if known && c.Connects && build.ReadProgramHistory(s).IsReplaced(&p) {
		p.First = s.Index
	}
	p.Worker, p.Last, p.Seen = c.Worker, s.Index, s.Now
	s.Programs.Put(id, p)
	if len(p.Functions) > 0 {
		s.Spend(s.Queues.Len() / state.TasksReadPerUnit)
		refreshOtherStreams(s, &p)
		dispatch.UpdateSuccessors(s)
	}
	return command.Result{Repeated: known}, nil
}

// streamsConnectWithin is the time in which a starting worker opens all its streams.
const streamsConnectWithin types.Millis = 5_000

// refreshOtherStreams keeps the programs of a worker's streams from replacing each other. Each stream lists all functions
// of its worker, but only some of its steps.
func refreshOtherStreams(s *state.State, recorded *state.RecordedProgram) {
	var others []state.RecordedProgram
	for _, p := range s.Programs.All() {
		if len(p.Functions) == 0 {
			break
		}
		isOtherStream := p.Worker == recorded.Worker && slices.Equal(p.Functions, recorded.Functions) &&
			!slices.ContainsFunc(p.Steps, func(step string) bool { return slices.Contains(recorded.Steps, step) })
		if isOtherStream && s.Now-p.Seen < streamsConnectWithin {
			others = append(others, p)
		}
	}
	for _, p := range others {
		p.Last = s.Index
		s.Programs.Put(p.ID(), p)
	}
}

// makeSpaceFor reports whether another program fits. At a limit, it deletes the replaced program that was seen longest ago.
func makeSpaceFor(s *state.State, added *command.Program) bool {
	s.Spend(s.Programs.Len() / state.TasksReadPerUnit)
	size, withFunctions := programBytes(added), 0
	for _, p := range s.Programs.All() {
		size, withFunctions = size+programBytes(&p.Program), withFunctions+min(len(p.Functions), 1)
	}
	tooManyFunctions := len(added.Functions) > 0 && withFunctions >= MaxFunctionPrograms
	if size <= maxProgramBytes && s.Programs.Len() < MaxPrograms && !tooManyFunctions {
		return true
	}
	var oldest state.RecordedProgram
	history := build.ReadProgramHistory(s)
	for _, p := range s.Programs.All() {
		frees := size-programBytes(&p.Program) <= maxProgramBytes && (len(p.Functions) > 0 || !tooManyFunctions)
		if frees && (oldest.Last == 0 || p.Last < oldest.Last) && history.IsReplaced(&p) {
			oldest = p
		}
	}
	return oldest.Last != 0 && s.Programs.Drop(oldest.ID())
}

func programBytes(p *command.Program) (n int) {
	for _, names := range [...][]string{p.Functions, p.Steps} {
		for _, name := range names {
			n += len(name)
		}
	}
	return n
}

// ProgramStatus says whether a node must record the program of a connected worker.
type ProgramStatus struct {
	// Due means that the record is missing or old, or that State must learn of this worker.
	Due bool
	// Contested means that another program has one of its functions, or has replaced it. The order of their records
	// decides which one is current.
	Contested bool
	// Replaced means that another program counts as its newer code.
	Replaced bool
}

// StatusOfProgram implements View.ProgramStatus.
func StatusOfProgram(s *state.State, p *command.Program, now types.Millis) (status ProgramStatus) {
	row, known := s.Programs.Get(p.ID())
	if !known || p.Polls {
		return ProgramStatus{Due: !known && s.Since(command.RecordedOwners) || known && now-row.Seen >= build.ProgramRefresh}
	}
	status = ProgramStatus{Due: now-row.Seen >= build.ProgramRefresh || build.NeedsWorkerOf(s, p), Replaced: build.ReadProgramHistory(s).IsReplaced(&row)}
	for id, other := range s.Programs.All() {
		if status.Contested = status.Replaced || id != p.ID() && build.CommonFunction(p, &other.Program) != ""; status.Contested || len(other.Functions) == 0 {
			break
		}
	}
	return status
}

// CollectPrograms deletes obsolete programs in the first entry of each collection interval. A program that nothing has
// replaced stays, because it still owns its names.
func CollectPrograms(s *state.State) {
	if s.Programs.Len() == 0 || s.Now/collectionInterval == (s.Now-s.Scratch.Elapsed)/collectionInterval {
		return
	}
	history, declared := build.ReadProgramHistory(s), map[string]bool{}
	var absent []state.RecordedProgram
	for _, p := range s.Programs.All() {
		if s.Now-p.Seen >= BuildRetention {
			absent = append(absent, p)
		} else if !p.InDomain {
			for _, step := range p.Steps {
				declared[step] = true
			}
		}
	}
	for _, p := range absent {
		moved := len(p.Functions) == 0 && !slices.ContainsFunc(p.Steps, func(step string) bool { return !declared[step] && build.QueueOwner(s, step) == "" })
		adopted := slices.ContainsFunc(p.Functions, func(queue string) bool { return build.QueueOwner(s, queue) != "" }) || build.HasBeenNamed(s, &p.Program)
		if (p.InDomain || moved || adopted || history.IsReplaced(&p)) && !hasOpenExecution(s, &p) {
			s.Programs.Drop(p.ID())
		}
	}
}

// hasOpenExecution reports whether an execution that the program may have run is still open.
func hasOpenExecution(s *state.State, p *state.RecordedProgram) bool {
	for _, queue := range p.Functions {
		for _, status := range [...]types.Status{types.Running, types.Paused} {
			from := state.StatusKey{Status: status, Name: build.FunctionName(queue), Created: p.Seen + build.ProgramAbsence, Exec: state.NewestExec}
			for k := range s.ByStatus.From(from) {
				if k.Status == status && k.Name == from.Name {
					return true
				}
				break
			}
		}
	}
	return false
}
