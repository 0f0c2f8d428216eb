package history

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"

	"go.etcd.io/bbolt"
)

// partFormat begins every part, and is another once their form is.
const partFormat = "pawl ended executions 1\n"

// ErrPart is the error of bytes that are no part, or not as they were made.
var ErrPart = errors.New("a part of the history is damaged")

// Part is what left State over a range of the log, for another node or a backup.
type Part struct {
	Range Range // as Data says; empty when there is nothing to give
	Data  []byte
}

// ReadPart gives the part whose Data these bytes are.
func ReadPart(data []byte) (Part, error) {
	span, _, _, err := readPart(data)
	return Part{span, data}, err
}

// source is a block to export, in a file or in memory.
type source struct {
	span  Range
	block *block
	items []*item
}

// Export gives what the store has of a range, from the first index on that it covers: about as many
// bytes as wanted, but one block at least. A part without a range says that it has nothing.
func (s *Store) Export(r Range, most int) (Part, error) {
	var rows []row
	var all Range
	size := 0
	for _, from := range s.sources(r) {
		span := from.span.and(r)
		if all.Empty() {
			all = Range{span.From, span.From}
		}
		if span.From != all.To || len(rows) > 0 && size >= most {
			break
		}
		made, err := s.exported(from, span)
		if err != nil {
			return Part{}, err
		}
		all.To = span.To
		size += len(made.head) + len(made.terms) + len(made.block)
		rows = append(rows, made)
	}
	if all.Empty() {
		return Part{}, nil
	}
	data := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte(partFormat), all.From), all.To)
	data = binary.AppendUvarint(data, uint64(len(rows)))
	for _, r := range rows {
		data = binary.BigEndian.AppendUint64(data, r.from)
		data = appendBytes(appendBytes(appendBytes(data, r.head), r.terms), r.block)
	}
	backs := s.backsWithin(all)
	data = binary.AppendUvarint(data, uint64(len(backs)))
	for _, b := range backs {
		data = append(data, b.key()...)
	}
	return Part{all, sealed(data, 0)}, nil
}

func (s *Store) sources(r Range) (all []source) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at, _ := place(s.blocks, r.From)
	for _, b := range s.blocks[max(at-1, 0):] {
		if b.span.From >= r.To {
			break
		}
		all = append(all, source{span: b.span, block: b})
	}
	for _, b := range s.batches {
		all = append(all, source{span: b.span, items: b.items})
	}
	all = slices.DeleteFunc(all, func(from source) bool { return from.span.and(r).Empty() })
	slices.SortFunc(all, func(a, b source) int { return compareRanges(a.span, b.span) })
	return all
}

// exported gives the rows of what a block has within a range.
func (s *Store) exported(from source, span Range) (r row, err error) {
	if from.block == nil {
		p := piece{of: &batch{}, span: span}
		for _, i := range from.items {
			if span.has(i.left) {
				p.items = append(p.items, i)
			}
		}
		p.encode()
		return p.row, nil
	}
	r.from = from.span.From
	r.head = from.block.encode()
	if from.block.number > 0 {
		err = errors.Join(
			s.look(from.block, blockRows, func(value []byte) error { r.block = slices.Clone(value); return nil }),
			s.look(from.block, termRows, func(value []byte) error { r.terms = slices.Clone(value); return nil }))
	}
	if err != nil || from.span == span && len(r.block) > 0 {
		return r, err
	}
	r, _, err = r.cut(span, from.block.keys) // of what has expired meanwhile nothing is left
	return r, err
}

// cut gives what of a block is within a range. Its filter may have more than there is.
func (r row) cut(span Range, keys []uint32) (row, head, error) {
	some := row{from: span.From}
	var records []record
	if len(r.block) > 0 {
		d, err := decodeRecords(r.from, r.block)
		if err != nil {
			return row{}, head{}, errors.Join(ErrPart, err)
		}
		records = slices.DeleteFunc(d.records, func(r record) bool { return !span.has(r.Left) })
	}
	if len(records) > 0 {
		terms, ok := unsealed(r.terms, r.from)
		if !ok {
			terms = nil // it may have any
		}
		some.terms = sealed(slices.Clone(terms), span.From)
		some.block = encodeRecords(span.From, records)
	}
	h := headOf(span, records, keys, len(some.block)+len(some.terms))
	some.head = h.encode()
	return some, h, nil
}

// backsWithin gives the entries of a range with which executions came back, and those that ended
// what left State within it.
func (s *Store) backsWithin(r Range) (all []back) {
	s.falls()
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, falls := range s.backs {
		for _, f := range falls {
			if r.has(f.at) || f.what != nil && r.has(f.what.Left) {
				all = append(all, back{id, f.at})
			}
		}
	}
	slices.SortFunc(all, func(a, b back) int { return cmp.Or(a.exec.Compare(b.exec), cmp.Compare(a.at, b.at)) })
	return all // in order, so that the same part has the same bytes
}

func readPart(data []byte) (span Range, rows []row, backs []back, err error) {
	data, ok := unsealed(data, 0)
	if !ok || len(data) < len(partFormat) || string(data[:len(partFormat)]) != partFormat {
		return Range{}, nil, nil, ErrPart
	}
	c := &cursor{rest: data[len(partFormat):]}
	span = Range{c.fixed(), c.fixed()}
	rows = make([]row, c.count())
	for i := range rows {
		rows[i] = row{from: c.fixed(), head: c.bytes(), terms: c.bytes(), block: c.bytes()}
	}
	backs = make([]back, c.count())
	for i := range backs {
		backs[i], ok = backOf(c.take(backBytes))
		c.bad = c.bad || !ok
	}
	if c.bad || len(c.rest) > 0 || span.Empty() {
		return Range{}, nil, nil, ErrPart
	}
	return span, rows, backs, nil
}

// Import fills what a part has of the holes. What is there already stays as it is.
func (s *Store) Import(p Part) error {
	_, rows, backs, err := readPart(p.Data)
	if err != nil {
		return err
	}
	through := s.Through() // what comes behind is told by the log, or belongs to one that was left
	backs = slices.DeleteFunc(backs, func(b back) bool { return b.at > through })
	s.upkeep.Lock()
	defer s.upkeep.Unlock()
	var blocks []*block
	var wanted []row
	for _, r := range rows {
		h, ok := decodeHead(r.from, r.head, s.internLocked)
		if !ok {
			return ErrPart
		}
		for _, hole := range s.holes(h.span) {
			some, has := r, h
			if hole != h.span {
				if some, has, err = r.cut(hole, h.keys); err != nil {
					return err
				}
			}
			blocks, wanted = append(blocks, &block{head: has}), append(wanted, some)
		}
	}
	if len(blocks) == 0 {
		return nil
	}
	f, err := s.room(blocks[0].span.From)
	if err != nil {
		return err
	}
	err = f.update(func(tx *bbolt.Tx) error {
		for i := range wanted {
			if err := wanted[i].put(tx); err != nil {
				return err
			}
		}
		return putCovered(tx, nil, backs)
	})
	if err != nil {
		return err
	}
	return s.took(f, blocks, wanted, backs)
}

// room gives the file in which a hole is filled: that of the blocks before, while it has room.
func (s *Store) room(from uint64) (*file, error) {
	s.mu.Lock()
	for _, f := range slices.Backward(s.files) {
		if f.first > from {
			continue
		}
		if f.full(0, s.fileMost) {
			break
		}
		s.mu.Unlock()
		return f, nil
	}
	s.mu.Unlock()
	return s.makeFile(from, nil)
}

// took shows readers what came with a part.
func (s *Store) took(f *file, blocks []*block, rows []row, backs []back) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f.gone {
		return f.damaged("it was given up while it took a part")
	}
	for i, b := range blocks {
		b.file = f
		f.wrote(b.number, int64(len(rows[i].block)), b.newestLeft())
		s.insert(b)
	}
	for _, b := range backs {
		s.fell(b)
	}
	s.recount()
	s.seekAgain()
	return nil
}

// seekAgain has those sought that came back, as copies of them may have come or gone. The caller
// holds mu.
func (s *Store) seekAgain() {
	for _, falls := range s.backs {
		for _, f := range falls {
			f.sought, f.what = false, nil
		}
	}
}

func (s *Store) internLocked(name []byte) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.intern(name)
}
