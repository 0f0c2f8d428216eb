package archive

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
)

// partBytes is the approximate size of a part. A single larger record still forms one part.
const partBytes = command.MaxCommandBytes / 2

// MaxRecalled limits the payloads of a record that fits into an entry together with a part.
const MaxRecalled = command.MaxCommandBytes - partBytes - 64<<10

// SplitIntoParts divides the records of an execution into parts that fit the limits of a command and an entry.
func SplitIntoParts(r *state.Remains, counted state.PayloadUse) []*state.Remains {
	part := &state.Remains{Execution: r.Execution, Queues: r.Queues}
	all, size, count := []*state.Remains{part}, 0, 0
	eachRow(r, anyPart, func(table *Archiving, row archivedRow) {
		_, bytes := row.Overhead()
		bytes += row.Payloads(state.ForReading).Size(counted)
		if size += bytes; size > partBytes && count > 0 || count == state.Quantum {
			part = &state.Remains{Queues: r.Queues}
			all, size, count = append(all, part), bytes, 0
		}
		count++
		table.Rows(part).add(row)
	})
	eachRow(r, lastPart, func(table *Archiving, row archivedRow) { table.Rows(part).add(row) })
	return all
}

// SplitOversized divides each part that exceeds the size limit of a command because of its checkpoints or stall errors.
// All other parts keep their boundaries, because a load that began before state.ProgressIsSized resumes by part number.
func SplitOversized(parts []*state.Remains, shared [][]byte) (result []*state.Remains, err error) {
	defer CatchLost(&err)
	for i, part := range parts {
		limit, progress := command.MaxBytesOf(new(command.RecallExecution)), 0
		if i == 0 {
			limit -= store.Measure(command.BodyFields(&command.RecallExecution{Shared: shared}))
		}
		for _, t := range part.Tasks {
			progress += t.Payloads(state.ForReading).Size(state.InProgressSize)
		}
		if progress > partBytes && store.Measure(func(f *store.Codec) { RemainsFields(part, f) }) > limit {
			result = append(result, SplitIntoParts(part, state.InPart|state.InProgressSize)...)
		} else {
			result = append(result, part)
		}
	}
	return result, nil
}

// loadWork returns the units of work that loading a part costs.
func loadWork(r *state.Remains) (units int) {
	eachRow(r, anyPart, func(*Archiving, archivedRow) { units++ })
	return units
}

// eachRow visits the rows of the tables that have a placement.
func eachRow(r *state.Remains, placement partPlacement, visit func(*Archiving, archivedRow)) {
	for _, table := range archivedTables {
		if table.Placement != placement {
			continue
		}
		rows := table.Rows(r)
		for i := range rows.Len() {
			visit(table, rows.at(i))
		}
	}
}
