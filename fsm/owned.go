package fsm

import "github.com/pawlhq/pawl/fsm/store"

// ownedTable declares the lifecycle of a table whose rows belong to an execution and remain after it has finished.
// Archiving, loading, sizing, spilling, purging and verification iterate over these declarations.
type ownedTable struct {
	name    string // of the field in tables
	archive *archiving
	spill   func(*State, store.Packing) // sets the table's Packer or Shedder
	purge   purging
	verify  func(*State) error // checks the invariants of all rows
}

// archiving declares how the rows of a table move between State and the archive.
type archiving struct {
	tag       int // the permanent field number in remains
	placement partPlacement
	// read adds the rows from a position on to r, until r.bytes exceeds limit. It returns the position of the first
	// row that it did not add, or the zero position if it added all.
	read func(s *State, e *execution, r *remains, from rowPosition, limit int) (next rowPosition)
	// put inserts the rows of r into State, and rebuilds their indexes.
	put    func(s *State, e *execution, r *remains)
	rows   func(r *remains) rowList
	fields func(r *remains, f *store.Codec, tag int)
}

// partPlacement specifies which parts of a RecallExecution contain the rows of a table.
type partPlacement uint8

const (
	anyPart  partPlacement = 1 + iota // the rows are split by size, and loading one costs a unit of work
	lastPart                          // the rows need all tasks to be loaded first
)

// purging declares how the rows of a table are deleted when their execution is deleted or archived.
type purging struct {
	phase purgePhase
	// delete reports whether rows may be left, which is allowed only for inBatches.
	delete func(s *State, e *execution) (more bool)
}

type purgePhase uint8

const (
	withTask      purgePhase = 1 + iota // removeTask deletes the rows, so delete is nil
	inBatches                           // delete stays within the work budget, and is called until no row is left
	withExecution                       // delete is called once, and may change e; the number of rows must be small
)

// ownedTables declares every table that an execution owns. The rows have no field names, so the compiler rejects an
// omitted column. TestEveryTableOfAnExecutionIsDeclared reports an omitted table.
//
// Add new tables at the end. The order determines the archive format, and the work that each entry spends on a purge.
var ownedTables = [...]ownedTable{
	{
		"tasks",
		&archiving{2, anyPart, readTasks, putTasks,
			func(r *remains) rowList { return listOfRecords(&r.tasks) },
			func(r *remains, f *store.Codec, tag int) { recordFields(f, tag, &r.tasks, (*task).Fields) }},
		(*State).packTasks,
		purging{inBatches, (*State).purgeTasks},
		verifiedWithExecution,
	},
	{
		"fragments",
		&archiving{3, lastPart, readFragments, putFragments,
			func(r *remains) rowList { return listOfRecords(&r.fragments) },
			func(r *remains, f *store.Codec, tag int) { recordFields(f, tag, &r.fragments, (*fragment).Fields) }},
		(*State).packCalls,
		purging{withTask, nil},
		(*State).verifyFragments,
	},
	{
		"latest",
		&archiving{4, lastPart, readLatest, putLatest,
			func(r *remains) rowList { return listOfValues(&r.latest) },
			func(r *remains, f *store.Codec, tag int) { store.Each(f, tag, &r.latest, store.Num) }},
		notSpilled,
		purging{withTask, nil},
		(*State).verifyLatest,
	},
	{
		"logs",
		&archiving{5, anyPart, readLogs, putLogs,
			func(r *remains) rowList { return listOfValues(&r.logs) },
			func(r *remains, f *store.Codec, tag int) { store.List(f, tag, &r.logs, (*loggedLine).fields) }},
		func(s *State, p store.Packing) { s.logs.Shedder = shedderOf(p, (*logged).payloads) },
		purging{withTask, nil},
		(*State).verifyLogs,
	},
	{
		"inbox",
		&archiving{7, anyPart, readMessages, putMessages,
			func(r *remains) rowList { return listOfValues(&r.messages) },
			func(r *remains, f *store.Codec, tag int) { store.List(f, tag, &r.messages, (*inboxRow).fields) }},
		func(s *State, p store.Packing) { s.inbox.Shedder = shedderOf(p, (*message).payloads) },
		purging{withExecution, func(s *State, e *execution) bool { s.dropMessages(e); return false }},
		(*State).verifyInbox,
	},
	{
		"pages",
		&archiving{8, anyPart, readPages, putPages,
			func(r *remains) rowList { return listOfRecords(&r.pages) },
			func(r *remains, f *store.Codec, tag int) { recordFields(f, tag, &r.pages, (*streamPage).Fields) }},
		func(s *State, p store.Packing) { s.pages.Packer = pagePacker(p) },
		purging{inBatches, func(s *State, e *execution) bool { return s.purgeStream(e.id) }},
		(*State).verifyStreams,
	},
	{
		"compensations",
		&archiving{9, anyPart, readCompensations, putCompensations,
			func(r *remains) rowList { return listOfValues(&r.compensations) },
			func(r *remains, f *store.Codec, tag int) {
				store.List(f, tag, &r.compensations, (*compensationRow).fields)
			}},
		func(s *State, p store.Packing) {
			s.compensations.Shedder = shedderOf(p, (*recordedCompensation).payloads)
		},
		purging{inBatches, (*State).deleteCompensations},
		(*State).verifyCompensations,
	},
	{
		"held",
		notArchived(), // The rows are postponed work, and an execution with such work is not archived.
		notSpilled,
		// purgeTasks has already deleted all lists except those of faults.
		purging{withExecution, func(s *State, e *execution) bool { s.takeFaults(e); return false }},
		verifiedWithExecution,
	},
}

// archivedTables has the archive column of each owned table that is archived.
var archivedTables = func() (list []*archiving) {
	for _, t := range ownedTables {
		if t.archive != nil {
			list = append(list, t.archive)
		}
	}
	return list
}()

// notArchived declares that archiving discards the rows.
func notArchived() *archiving { return nil }

// notSpilled declares that the rows have no payloads.
func notSpilled(*State, store.Packing) {}

// verifiedWithExecution declares that verifyExecution checks the rows.
func verifiedWithExecution(*State) error { return nil }
