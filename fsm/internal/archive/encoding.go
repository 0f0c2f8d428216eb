package archive

import (
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
)

// RemainsFields encodes or decodes the rows of an archived execution. It defines a stored format.
func RemainsFields(r *state.Remains, f *store.Codec) {
	store.Optional(f, 1, &r.Execution, (*state.Execution).Fields)
	for _, table := range archivedTables {
		if table.Fields(r, f, table.Tag); table.Tag == QueuesTag-1 {
			store.List(f, QueuesTag, &r.Queues, (*state.NamedQueue).Fields)
		}
	}
}

// QueuesTag is the field number of Remains.Queues. It lies between those of two tables, and field numbers must ascend.
const QueuesTag = 6

// recordFields encodes or decodes a repeated field with one element per record.
func recordFields[R any](f *store.Codec, tag int, list *[]*R, fields func(*R, *store.Codec)) {
	store.Each(f, tag, list, func(f *store.Codec, tag int, r **R) {
		if f.Reading() {
			*r = new(R)
		}
		f.Message(tag, func(f *store.Codec) { fields(*r, f) })
	})
}

// EncodeRemains returns the encoding of r. It fails if a payload cannot be read.
func EncodeRemains(r *state.Remains) (_ []byte, err error) {
	defer CatchLost(&err)
	f := store.Write(nil)
	RemainsFields(r, &f)
	return f.Written(), nil
}

// CollectRows replaces r with the data of an execution. It shares the records with State, which is safe because they do
// not change after archiving. If r.Bytes exceeds limit, r is incomplete.
func CollectRows(s *state.State, r *state.Remains, e *state.Execution, limit int) {
	few := min(e.NextSerial, 64) // a guess: a loop may have dropped most of its tasks
	*r = state.Remains{Tasks: make([]*state.Task, 0, few), Latest: make([]state.LatestRow, 0, few), Queues: make([]state.NamedQueue, 0, min(few, 4))}
	r.CountsProgress = s.Since(state.ProgressIsSized)
	setExecution(r, e)
	for _, table := range archivedTables {
		table.Read(s, e, r, RowPosition{}, limit)
	}
	for _, t := range r.Tasks {
		nameQueue(s, r, t.Queue)
	}
}

// nameQueue records the name of a queue, because its id may differ in the State that reads the record.
func nameQueue(s *state.State, r *state.Remains, id state.QueueID) {
	for i := len(r.Queues) - 1; i >= 0; i-- {
		if r.Queues[i].ID == id {
			return
		}
	}
	if q, ok := s.Queues.Get(id); ok {
		r.Queues = append(r.Queues, state.NamedQueue{ID: id, Name: q.Name, Limit: q.Limit, Build: q.Build})
	}
}

// WithAllRows returns l with all its records, unless they exceed ChunkAbove.
func WithAllRows(l *state.Left) *state.Left {
	if !l.Unread {
		return l
	}
	own := *l
	CollectRows(l.From.(*state.State), &own.Remains, l.Execution, l.ChunkAbove)
	return &own
}

// setExecution stores the archived form of e in r, and adds its estimated size.
func setExecution(r *state.Remains, e *state.Execution) {
	r.Execution = asKept(e)
	r.Bytes += state.RowOverhead + e.Payloads(state.ForReading).Size(state.InEstimate)
}

// asKept returns a copy of e in its archived form.
func asKept(e *state.Execution) *state.Execution {
	own := *e
	own.Meta, own.Dormant = store.Meta{}, 0
	own.RetainFrom, own.CopyIndex, own.KeyShared = 0, 0, false
	return &own
}
