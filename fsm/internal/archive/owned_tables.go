package archive

import (
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/store"
)

// ownedTable declares the lifecycle of a table whose rows belong to an execution and remain after it has finished.
// Archiving, loading, sizing, spilling, purging and verification iterate over these declarations.
type ownedTable struct {
	Name    string // of the field in state.Tables
	Archive *Archiving
	spill   func(*state.State, store.Packing) // sets the table's Packer or Shedder
	Purge   purging
	Verify  func(*state.State) error // checks the invariants of all rows
}

// Archiving declares how the rows of a table move between State and the archive.
type Archiving struct {
	Tag       int // the permanent field number in state.Remains
	Placement partPlacement
	// Read adds the rows from a position on to r, until r.Bytes exceeds limit. It returns the position of the first
	// row that it did not add, or the zero position if it added all.
	Read func(s *state.State, e *state.Execution, r *state.Remains, from RowPosition, limit int) (next RowPosition)
	// put inserts the rows of r into State, and rebuilds their indexes.
	put    func(s *state.State, e *state.Execution, r *state.Remains)
	Rows   func(r *state.Remains) rowList
	Fields func(r *state.Remains, f *store.Codec, tag int)
}

// partPlacement specifies which parts of a RecallExecution contain the rows of a table.
type partPlacement uint8

const (
	anyPart  partPlacement = 1 + iota // the rows are split by size, and loading one costs a unit of work
	lastPart                          // the rows need all tasks to be loaded first
)

// purging declares how the rows of a table are deleted when their execution is deleted or archived.
type purging struct {
	Phase purgePhase
	// Delete reports whether rows may be left, which is allowed only for inBatches.
	Delete func(s *state.State, e *state.Execution) (more bool)
}

type purgePhase uint8

const (
	WithTask      purgePhase = 1 + iota // flow.RemoveTask deletes the rows, so Delete is nil
	inBatches                           // Delete stays within the work budget, and is called until no row is left
	withExecution                       // Delete is called once, and may change e; the number of rows must be small
)

// OwnedTables declares every table that an execution owns. The rows have no field names, so the compiler rejects an
// omitted column. TestEveryTableOfAnExecutionIsDeclared reports an omitted table.
//
// Add new tables at the end. The order determines the archive format, and the work that each entry spends on a purge.
var OwnedTables = [...]ownedTable{
	{
		"Tasks",
		&Archiving{2, anyPart, readTasks, putTasks,
			func(r *state.Remains) rowList { return listOfRecords(&r.Tasks) },
			func(r *state.Remains, f *store.Codec, tag int) { recordFields(f, tag, &r.Tasks, (*state.Task).Fields) }},
		packTasks,
		purging{inBatches, purgeTasks},
		verifiedWithExecution,
	},
	{
		"Fragments",
		&Archiving{3, lastPart, readFragments, putFragments,
			func(r *state.Remains) rowList { return listOfRecords(&r.Fragments) },
			func(r *state.Remains, f *store.Codec, tag int) {
				recordFields(f, tag, &r.Fragments, (*state.Fragment).Fields)
			}},
		packCalls,
		purging{WithTask, nil},
		verifyFragments,
	},
	{
		"Latest",
		&Archiving{4, lastPart, readLatest, putLatest,
			func(r *state.Remains) rowList { return listOfValues(&r.Latest) },
			func(r *state.Remains, f *store.Codec, tag int) { store.Each(f, tag, &r.Latest, store.Num) }},
		notSpilled,
		purging{WithTask, nil},
		verifyLatest,
	},
	{
		"Logs",
		&Archiving{5, anyPart, readLogs, putLogs,
			func(r *state.Remains) rowList { return listOfValues(&r.Logs) },
			func(r *state.Remains, f *store.Codec, tag int) {
				store.List(f, tag, &r.Logs, (*state.LoggedLine).Fields)
			}},
		func(s *state.State, p store.Packing) { s.Logs.Shedder = shedderOf(p, (*state.Logged).Payloads) },
		purging{WithTask, nil},
		stream.VerifyLogs,
	},
	{
		"Inbox",
		&Archiving{7, anyPart, readMessages, putMessages,
			func(r *state.Remains) rowList { return listOfValues(&r.Messages) },
			func(r *state.Remains, f *store.Codec, tag int) {
				store.List(f, tag, &r.Messages, (*state.InboxRow).Fields)
			}},
		func(s *state.State, p store.Packing) { s.Inbox.Shedder = shedderOf(p, (*state.Message).Payloads) },
		purging{withExecution, func(s *state.State, e *state.Execution) bool { flow.DropMessages(s, e); return false }},
		function.VerifyInbox,
	},
	{
		"Pages",
		&Archiving{8, anyPart, readPages, putPages,
			func(r *state.Remains) rowList { return listOfRecords(&r.Pages) },
			func(r *state.Remains, f *store.Codec, tag int) {
				recordFields(f, tag, &r.Pages, (*state.StreamPage).Fields)
			}},
		func(s *state.State, p store.Packing) { s.Pages.Packer = pagePacker(p) },
		purging{inBatches, func(s *state.State, e *state.Execution) bool { return stream.Purge(s, e.ID) }},
		stream.VerifyChunks,
	},
	{
		"Compensations",
		&Archiving{9, anyPart, readCompensations, putCompensations,
			func(r *state.Remains) rowList { return listOfValues(&r.Compensations) },
			func(r *state.Remains, f *store.Codec, tag int) {
				store.List(f, tag, &r.Compensations, (*state.CompensationRow).Fields)
			}},
		func(s *state.State, p store.Packing) {
			s.Compensations.Shedder = shedderOf(p, (*state.RecordedCompensation).Payloads)
		},
		purging{inBatches, flow.DeleteCompensations},
		verifyCompensations,
	},
	{
		"Held",
		notArchived(), // The rows are postponed work, and an execution with such work is not archived.
		notSpilled,
		// purgeTasks has already deleted all lists except those of faults.
		purging{withExecution, func(s *state.State, e *state.Execution) bool { flow.TakeFaults(s, e); return false }},
		verifiedWithExecution,
	},
}

// archivedTables has the archive column of each owned table that is archived.
var archivedTables = func() (list []*Archiving) {
	for _, t := range OwnedTables {
		if t.Archive != nil {
			list = append(list, t.Archive)
		}
	}
	return list
}()

// notArchived declares that archiving discards the rows.
func notArchived() *Archiving { return nil }

// notSpilled declares that the rows have no payloads.
func notSpilled(*state.State, store.Packing) {}

// verifiedWithExecution declares that verify.verifyExecution checks the rows.
func verifiedWithExecution(*state.State) error { return nil }
