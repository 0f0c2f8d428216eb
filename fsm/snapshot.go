package fsm

import (
	"cmp"
	"iter"

	"github.com/pawlhq/pawl/fsm/store"
)

// Table is one table of a View: its rows in key order, canonically encoded. A row is
// good only until the next is asked for.
type Table struct {
	ID   TableID
	Rows iter.Seq[[]byte]
}

// Tables gives the View's rows, tables in the order of their numbers. Load makes an
// equal State of them.
//
//go:noinline
func (v View) Tables() iter.Seq[Table] {
	if v.of == nil {
		return func(func(Table) bool) {}
	}
	return stateOf(v).encodedTables(store.Stored)
}

// encodedTables returns the rows of all tables in one of their encodings.
func (s *State) encodedTables(form store.Form) iter.Seq[Table] {
	return func(yield func(Table) bool) {
		if !yield(Table{tableMeta, s.metaRow()}) {
			return
		}
		for id, rows := range s.Rows(form) {
			if id >= tableZones && bare(rows) {
				continue
			}
			if !yield(Table{id, rows}) {
				return
			}
		}
	}
}

// bare reports whether a table has no rows.
func bare(rows iter.Seq[[]byte]) bool {
	for range rows {
		return false
	}
	return true
}

func (s *State) metaRow() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		f := store.Write([]byte{byte(tableMeta)})
		s.scalars.fields(&f)
		yield(f.Written())
	}
}

// Loading is what the caller of Load lends to it.
type Loading = store.Loading

// Load makes a State of the rows that Tables gave. Rows of a table must come in key
// order and tables in the order of their numbers. It refuses rows that do not decode,
// and a State whose digest is not want.
//
//go:noinline
func Load(tables iter.Seq2[TableID, iter.Seq[[]byte]], want Digest, with Loading) (Machine, error) {
	s, err := loadState(tables, want, with)
	if err != nil {
		return nil, err
	}
	return &machine{s}, nil
}

func loadState(tables iter.Seq2[TableID, iter.Seq[[]byte]], want Digest, with Loading) (*State, error) {
	s := blankState(0)
	for id, rows := range tables {
		if err := s.load(id, rows, with); err != nil {
			return nil, err
		}
	}
	if err := cmp.Or(s.deriveSuccessors(), s.deriveFragments()); err != nil {
		return nil, err
	}
	s.deriveLookups()
	if s.Digest() != want {
		return nil, ErrCorrupt
	}
	s.deriveOpen()
	return s, nil
}

func (s *State) load(id TableID, rows iter.Seq[[]byte], with Loading) error {
	if id != tableMeta {
		return s.Load(id, rows, with)
	}
	for row := range rows {
		if err := store.ReadRow(tableMeta, row, s.scalars.fields); err != nil {
			return err
		}
	}
	return nil
}

// deriveLookups makes what a snapshot does not hold.
func (s *State) deriveLookups() {
	for id, q := range s.queues.All() {
		s.queueIDs[q.name] = id
	}
	for id, p := range s.plans.All() {
		if p.over != 0 {
			s.planIDs[successorHash(p.over, p.source.raw)] = id
			continue
		}
		s.planIDs[store.HashRow(p.source.raw)] = id
	}
	s.requestIDs = requestIndex{make(map[uint32]uint32, min(s.remembered(), maxRequests)), map[RequestID]uint32{}}
	for last, list := range s.answers.All() {
		for n, id := range list.numbered(last) {
			s.requestIDs.add(id, n)
		}
	}
	for n, m := range s.published.All() {
		if !m.own {
			s.publishedIDs[publishedName(m.event, m.id)] = n
		}
	}
}
