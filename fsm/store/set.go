package store

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/table"
)

// TableID numbers the tables of a set, in the order in which they are stored. A number is
// for ever.
type TableID uint8

// MaxTables bounds the numbers.
const MaxTables = 128

// Set is tables that belong together.
type Set struct {
	log *Log // nil in a view
	of  *Set // what a view or a fork is of
	all [MaxTables]stored
}

// stored is a table, whatever its rows are.
type stored interface {
	// undo reverts the newest change.
	undo()
	commit()
	settle()
	pack(Step) (more bool)
	scrub(step Step, restart bool) (more bool)
	// encode yields each row. The buffer of f holds the number of the table, which is the first byte of every row.
	encode(f *Codec, yield func([]byte) bool)
	load(rows iter.Seq[[]byte], with Loading) error
	// Blank gives a row without content, and its fields, for tests to fill.
	Blank() (any, func(f *Codec))
}

// NewSet gives a set without tables, whose changes the log notes.
// A log serves only one set.
func NewSet(log *Log) *Set {
	log.set = &Set{log: log}
	return log.set
}

// View gives a set without tables, for views of those of s. No savepoint may be open.
func (s *Set) View() *Set { return &Set{of: s} }

// Fork gives a set without tables, for tables that begin as those of s, a view, and whose
// changes the log notes.
func (s *Set) Fork(log *Log) *Set {
	log.mark++ // that of no record which was unpacked
	log.set = &Set{log: log, of: s}
	return log.set
}

// AddRows puts a table of that number into the set, or the view of it, and its address to at.
func AddRows[K comparable, V any](s *Set, id TableID, at **Rows[K, V], compare func(a, b K) int, fields func(f *Codec, k *K, v *V)) {
	var t *rows[K, V]
	if s.log == nil {
		of := s.of.all[id].(*rows[K, V])
		if of.viewed == nil {
			of.viewed = &rows[K, V]{id: id, fields: fields}
			of.viewed.shown.Tree = *table.View(of.tree)
		}
		t = of.viewed
	} else {
		t = &rows[K, V]{id: id, log: s.log, fields: fields}
		t.tree = table.Init(&t.shown.Tree, compare)
		t.shown.Put, t.shown.Drop, t.shown.owner = t.put, t.drop, t
		if s.of != nil {
			table.Fork(t.tree, &s.of.all[id].(*rows[K, V]).shown.Tree)
		}
	}
	s.all[id], *at = t, &t.shown
}

// AddRecords is AddRows for records.
func AddRecords[K comparable, R any, P Record[K, R]](s *Set, id TableID, at **Records[K, R, P], compare func(a, b K) int) {
	var t *records[K, R, P]
	if s.log == nil {
		t = s.of.all[id].(*records[K, R, P]).view()
	} else {
		t = &records[K, R, P]{id: id, log: s.log, tree: table.New[K, cell[P]](compare)}
		t.shown = Records[K, R, P]{rows: table.Read(t.tree), owner: t, remembers: s.of == nil}
		t.shown.RecordChanges = RecordChanges[P]{Mut: t.Mut, Insert: t.Insert, Remove: t.Remove, Derive: t.Derive, Dirty: t.Dirty, Gone: t.Gone}
		if s.of != nil {
			of := &s.of.all[id].(*records[K, R, P]).shown
			table.Fork(t.tree, of.rows)
			t.shown.SetLocal = of.SetLocal
		}
	}
	s.all[id], *at = t, &t.shown
}

// Commit forgets how to undo what was done so far, so that the next command finds the room for its
// old values in the processor's cache. No savepoint may be open.
func (s *Set) Commit() {
	for id, ok := s.log.undoable.take(); ok; id, ok = s.log.undoable.take() {
		s.all[id].commit()
		s.log.changed.add(id)
	}
	s.log.ops = shrink(s.log.ops)
	s.log.mark++
}

// Settle closes an entry: it commits, and hashes what the entry has changed.
func (s *Set) Settle() {
	s.Commit()
	for id, ok := s.log.changed.take(); ok; id, ok = s.log.changed.take() {
		s.all[id].settle()
	}
}

// Begin opens an entry.
func (s *Set) Begin() { s.log.mark++ }

// Rows gives the rows of each table, encoded, tables in the order of their numbers. A row is
// good only until the next is asked for.
func (s *Set) Rows(form Form) iter.Seq2[TableID, iter.Seq[[]byte]] {
	return func(yield func(TableID, iter.Seq[[]byte]) bool) {
		for id, t := range s.all {
			rows := func(yield func([]byte) bool) { t.encode(&Codec{form: form, b: []byte{byte(id)}}, yield) }
			if t != nil && !yield(TableID(id), rows) {
				return
			}
		}
	}
}

// Load fills a table with the rows that Rows gave.
func (s *Set) Load(id TableID, rows iter.Seq[[]byte], with Loading) error {
	if id >= MaxTables || s.all[id] == nil {
		return ErrVersion
	}
	return s.all[id].load(rows, with)
}

// Blank gives for each table a row without content, and its fields, for tests to fill.
func (s *Set) Blank() iter.Seq2[any, func(f *Codec)] {
	return func(yield func(any, func(f *Codec)) bool) {
		for _, t := range s.all {
			if t != nil && !yield(t.Blank()) {
				return
			}
		}
	}
}

// ReadRow reads a row that must be of table id.
func ReadRow(id TableID, row []byte, fields func(f *Codec)) error {
	return new(Codec).row(id, row, fields)
}

// row is ReadRow with a Codec that serves for many.
func (f *Codec) row(id TableID, row []byte, fields func(f *Codec)) error {
	if len(row) == 0 || TableID(row[0]) != id {
		return ErrCorrupt
	}
	f.reset(row[1:])
	fields(f)
	return f.End()
}
