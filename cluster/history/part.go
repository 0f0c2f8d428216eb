package history

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/pawlhq/pawl/cluster/wire"
)

// Every part starts with one of these prefixes, which have the same length. A new format needs a new prefix.
const (
	partFormat        = "pawl ended executions 1\n"
	chunkedPartFormat = "pawl ended executions 2\n" // some executions have chunks
)

// ErrPart means that data is not a part, or is a corrupt part.
var ErrPart = errors.New("a part of the history is damaged")

// Part holds the executions that a range of the log archived, for another node or a backup.
type Part struct {
	Range Range // as encoded in Data; empty if there is nothing to export
	Data  []byte
	// Chunks provides the chunks of large executions, which are not in Data. ReadPart leaves it nil.
	Chunks  ChunkSource
	chunked chunkSets
}

// HasChunks reports whether Import needs Chunks.
func (p Part) HasChunks() bool { return len(p.chunked) > 0 }

// ReadPart returns the part whose Data these bytes are, and verifies the checksum of each of its blocks. If
// only blocks are damaged it returns the part as well as the error, and Import takes the intact ones.
func ReadPart(data []byte) (Part, error) {
	span, rows, _, err := readPart(data)
	p := Part{Range: span, Data: data}
	for i := range rows {
		if _, bad := rows[i].verify(func(name []byte) string { return string(name) }); bad != nil {
			return p, bad
		}
		p.chunked = append(p.chunked, rows[i].chunked...)
	}
	return p, err
}

// verify checks the rows of a block that came from elsewhere, and returns its head.
func (r *row) verify(intern func([]byte) string) (head, error) {
	h, ok := decodeHead(r.from, r.head, intern)
	if !ok {
		return h, fmt.Errorf("%w: the header of the block after log index %d cannot be read", ErrPart, r.from)
	}
	if err := checkBlock(r.from, r.block); h.number > 0 && err != nil {
		return h, fmt.Errorf("%w: %w", ErrPart, err)
	}
	return h, nil
}

// source is a block to export, in a file or in memory.
type source struct {
	span  Range
	block *block
	items []*item
}

// Export returns about most bytes, and at least one block, from the first index of the range that the store
// covers. A part with an empty range means that the store has nothing. The part ends before a damaged block;
// if the first block is damaged, the error is a *HoleError.
func (s *Store) Export(r Range, most int) (Part, error) { return s.export(r, most, nil) }

// ExportLive is Export without the executions that have expired or have a tombstone as of an index. The
// part is complete only for readers at that index or later. It verifies the chunks first, because a backup
// cannot omit a block that it has started to write.
func (s *Store) ExportLive(r Range, most int, at uint64, expired Expired) (Part, error) {
	return s.export(r, most, func(one *record) bool { return s.isLive(one, max(at, one.Left), expired) })
}

// export omits the executions that keep rejects. keep may be nil.
func (s *Store) export(r Range, most int, keep func(*record) bool) (Part, error) {
	var rows []row
	var all Range
	var chunked chunkSets
	size := 0
	for _, from := range s.sources(r) {
		span := from.span.and(r)
		if all.Empty() {
			all = Range{span.From, span.From}
		}
		if span.From != all.To || len(rows) > 0 && size >= most {
			break
		}
		made, err := s.exported(from, span, keep)
		if len(rows) > 0 && errors.As(err, new(*HoleError)) {
			break
		}
		if err != nil {
			return Part{}, err
		}
		all.To = span.To
		size += len(made.head) + len(made.terms) + made.bytes()
		rows, chunked = append(rows, made), append(chunked, made.chunked...)
	}
	if all.Empty() {
		return Part{}, nil
	}
	format := partFormat
	if len(chunked) > 0 {
		format = chunkedPartFormat
	}
	data := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte(format), all.From), all.To)
	data = binary.AppendUvarint(slices.Grow(data, size-chunked.bytes()+64*len(rows)), uint64(len(rows)))
	for _, r := range rows {
		data = binary.BigEndian.AppendUint64(data, r.from)
		data = appendBytes(appendBytes(appendBytes(data, r.head), r.terms), r.block)
	}
	tombstones := s.tombstonesWithin(all)
	data = binary.AppendUvarint(data, uint64(len(tombstones)))
	for _, b := range tombstones {
		data = append(data, b.key()...)
	}
	return Part{all, appendChecksum(data, 0), s.Chunk, chunked}, nil
}

func (s *Store) sources(r Range) (all []source) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at, _ := searchBlocks(s.blocks, r.From)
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

// exported returns the rows of the executions that a source has within a range.
func (s *Store) exported(from source, span Range, keep func(*record) bool) (row, error) {
	if from.block != nil {
		r, _, err := s.rowsOf(from.block, span, keep)
		if err == nil && keep != nil {
			err = s.verifyChunks(from.block, r.chunked, func(int) error { from.block.file.releasePages(); return nil })
		}
		return r, err
	}
	p := batchWrite{of: &batch{}, span: span}
	for _, i := range from.items {
		if span.has(i.left) && (keep == nil || keep(i.get())) {
			p.items = append(p.items, i)
		}
	}
	p.encode()
	return p.row, nil
}

// rowsOf reads and verifies a block, and returns the rows of its executions within a range that keep,
// unless it is nil, accepts.
func (s *Store) rowsOf(b *block, span Range, keep func(*record) bool) (r row, h head, err error) {
	r.from = b.span.From
	d := &decoded{}
	if b.number > 0 {
		err = s.readRow(b, blockRows, func(value []byte) (err error) {
			r.block = slices.Clone(value)
			d, err = decodeRecords(r.from, value)
			return err
		})
	}
	if err == nil && len(r.block) > 0 {
		err = s.readStoredRow(b, termRows, func(f *file, stored []byte) error {
			terms, _ := f.plaintext(termRows, r.from, stored) // narrowed replaces a damaged filter
			r.terms = slices.Clone(terms)
			return nil
		})
	}
	if err != nil {
		return row{}, head{}, err
	}
	r, h = r.narrowed(d.records, span, b.keys, keep)
	return r, h, nil
}

// narrowed returns the rows of those executions of a block that are within a range and that keep, unless it
// is nil, accepts. The filter of terms stays, and may match more than the block has.
func (r row) narrowed(all []record, span Range, keys []uint32, keep func(*record) bool) (row, head) {
	before := len(all)
	records := slices.DeleteFunc(all, func(one record) bool { return !span.has(one.Left) || keep != nil && !keep(&one) })
	some := row{from: span.From, chunked: chunkSetsOf(records...)}
	if len(records) > 0 {
		terms, ok := stripChecksum(r.terms, r.from)
		if !ok {
			terms = nil // an empty filter matches everything
		}
		some.terms, some.block = appendChecksum(slices.Clone(terms), span.From), r.block
		if len(records) < before || span.From != r.from {
			some.block = encodeRecords(span.From, records)
		}
	} else {
		keys = nil
	}
	h := headOf(span, records, keys, len(some.block)+len(some.terms))
	some.head = h.encode()
	return some, h
}

func readPart(data []byte) (span Range, rows []row, tombstones []tombstone, err error) {
	data, ok := stripChecksum(data, 0)
	chunked := bytes.HasPrefix(data, []byte(chunkedPartFormat))
	if !ok || !chunked && !bytes.HasPrefix(data, []byte(partFormat)) {
		return Range{}, nil, nil, ErrPart
	}
	c := &wire.Reader{Rest: data[len(partFormat):]}
	span = Range{c.Fixed(), c.Fixed()}
	rows = make([]row, c.Count())
	for i := range rows {
		rows[i] = row{from: c.Fixed(), head: c.Bytes(), terms: c.Bytes(), block: c.Bytes()}
		if !chunked {
			continue
		}
		if d, err := decodeRecords(rows[i].from, rows[i].block); err == nil { // row.verify reports a damaged block
			rows[i].chunked = chunkSetsOf(d.records...)
		}
	}
	tombstones = make([]tombstone, c.Count())
	for i := range tombstones {
		if tombstones[i], ok = parseTombstone(c.Take(tombstoneBytes)); !ok {
			c.Fail()
		}
	}
	if c.Err != nil || len(c.Rest) > 0 || span.Empty() {
		return Range{}, nil, nil, ErrPart
	}
	return span, rows, tombstones, nil
}

// Import fills the holes that a part covers; all else stays as it is. It skips damaged blocks, and returns
// an ErrPart for them after it has taken the others.
func (s *Store) Import(p Part) error {
	_, rows, tombstones, err := readPart(p.Data)
	if err != nil {
		return err
	}
	through := s.Through() // later tombstones come from the log, or belong to an abandoned log
	tombstones = slices.DeleteFunc(tombstones, func(b tombstone) bool { return b.at > through })
	s.upkeep.Lock()
	defer s.upkeep.Unlock()
	var blocks []*block
	var wanted []row
	var damage error
	for _, r := range rows {
		h, err := r.verify(s.internLocked)
		if err != nil {
			damage = err
			continue
		}
		for _, hole := range s.holes(h.span) {
			some, has := r, h
			if hole != h.span {
				d := &decoded{}
				if h.number > 0 {
					if d, err = decodeRecords(r.from, r.block); err != nil {
						return errors.Join(ErrPart, err)
					}
				}
				some, has = r.narrowed(d.records, hole, h.keys, nil)
			}
			blocks, wanted = append(blocks, &block{head: has}), append(wanted, some)
		}
	}
	if len(blocks) == 0 {
		return damage
	}
	return cmp.Or(s.backfill(blocks, wanted, tombstones, p.Chunks), damage)
}

// backfill stores blocks that cover holes, with their rows and tombstones. The caller holds upkeep.
func (s *Store) backfill(blocks []*block, wanted []row, tombstones []tombstone, chunks ChunkSource) error {
	f, err := s.backfillFile(blocks[0].span.From)
	if err != nil {
		return err
	}
	for _, r := range wanted {
		if len(r.chunked) > 0 && chunks == nil {
			return fmt.Errorf("%w: its chunks are missing", ErrPart)
		}
		if err := f.putChunks(r.chunked, chunks, func() error { return nil }); err != nil {
			return err
		}
	}
	err = f.update(func(tx *bbolt.Tx) error {
		for i := range wanted {
			if err := wanted[i].put(f, tx); err != nil {
				return err
			}
		}
		return putCovered(f, tx, nil, tombstones)
	})
	if err != nil {
		return err
	}
	return s.publish(f, blocks, wanted, tombstones)
}

// backfillFile returns the file for a backfilled block: the file of the preceding blocks, or a new one if that
// is full.
func (s *Store) backfillFile(from uint64) (*file, error) {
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

// publish makes backfilled blocks and their tombstones visible to readers.
func (s *Store) publish(f *file, blocks []*block, rows []row, tombstones []tombstone) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f.gone {
		return f.damaged("it was discarded while a history part was being imported")
	}
	for i, b := range blocks {
		b.file = f
		f.wrote(b.number, int64(rows[i].bytes()), b.newestLeft())
		s.insert(b)
	}
	for _, b := range tombstones {
		s.addTombstone(b)
	}
	s.updateHoles()
	s.invalidateTargets(blocks)
	return nil
}

func (s *Store) internLocked(name []byte) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.intern(name)
}
