package state

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/effects"
)

// Limits on the work of one entry, in units. A unit is a task that is created, ended, moved or deleted, or 64 KiB of
// produced payload.
const (
	// MaxSteps bounds what the flow does for one command; the rest goes to the agenda.
	MaxSteps = 4096
	// MaxEntrySteps bounds all commands of an entry together.
	MaxEntrySteps = 16384
	// Quantum is what one agenda item may spend before the next has its turn.
	Quantum = 1024
	// PayloadUnit is the number of bytes that count as one unit.
	PayloadUnit = 64 << 10
)

// CompileUnit is the number of bytes of a definition that count as one unit.
const CompileUnit = 1 << 10

// LeavingUnit is the number of archived bytes that count as one unit of work.
const LeavingUnit = 4 << 10

// TasksReadPerUnit is the number of tasks that one unit of work reads without changing them.
const TasksReadPerUnit = 16

// Spend takes units from the budget of commands.
func (s *State) Spend(units int) { s.Scratch.Steps -= units }

// entryOutputIsBounded is the State version from which an entry defers its remaining work after MaxEntryOutput.
const entryOutputIsBounded = command.Version13

// MaxEntryOutput bounds the bytes that the templates of one entry produce. A node can spill only between entries,
// and a fork can copy a large payload into each branch.
const MaxEntryOutput = 32 << 20

// EntryIsFull reports whether the current entry must defer its remaining work because of MaxEntryOutput.
func (s *State) EntryIsFull() bool {
	return s.Scratch.Produced > MaxEntryOutput && s.Since(entryOutputIsBounded)
}

// MaxInline bounds how deep heads are made inside heads; definitions are not deeper.
const MaxInline = 64

// MaxWaitWalk bounds the executions that are looked at for one that waits for itself.
const MaxWaitWalk = 1024

// MaxToldSteps limits the expression steps for all onStateChange events of one change of a task's status.
const MaxToldSteps = 4096

// MaxScannedVersions bounds the work of one command.
const MaxScannedVersions = 100 // the highest versions that are searched for a setting or a worker

// MaxRetryScan bounds the failures that a retry looks through for one to try again. An
// execution with more of them is taken to have one.
const MaxRetryScan = 1 << 14

// MaxPlanRows limits the tasks that one plan reads. It covers 10,000 items with 25 attempts each.
const MaxPlanRows = 1 << 18

// UnknownIsNotSafe is the State version from which an analysis of effects reads more than MaxRetryScan calls if its
// answer depends on them. Earlier versions assume that unread calls are harmless.
const UnknownIsNotSafe = command.Version18

// MaxExtraRows limits the extra rows of one entry. It covers several functions of the maximum size, so a repair that is
// refused at this limit can be sent again on its own. Extra rows do not count against the work budget, because
// flow.LeftEffects would then return unknown for the children of a large function.
const MaxExtraRows = 8 * MaxFunctionTasks

// ScanLimit returns the number of rows that an analysis of effects may read now.
func (s *State) ScanLimit() effects.Limit {
	limit := effects.Limit{Rows: MaxRetryScan}
	if s.Since(UnknownIsNotSafe) {
		limit.Extra = max(0, MaxExtraRows-s.Scratch.ExtraRows)
	}
	return limit
}

// MayNeedExtraRows reports whether e is a function that may have more than MaxRetryScan tasks.
func (s *State) MayNeedExtraRows(e *Execution) bool {
	return e.Function != nil && e.NextSerial > MaxRetryScan && s.Since(UnknownIsNotSafe)
}
