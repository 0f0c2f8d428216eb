package history

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/bbolt"

	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/fsm/types"
)

const (
	// flushAfter bounds how long an execution is in memory alone, so that a start has little to apply
	// again. A block is written then, and written anew while it grows.
	flushAfter = time.Second
	// flushBlocks is how many full ones are written sooner. They share the two syncs of a transaction,
	// for which those of the log may have to wait.
	flushBlocks = 4
)

// write is the goroutine that alone fills blocks and writes them, until closing.
func (s *Store) write() {
	defer close(s.ended)
	timer := time.NewTimer(flushAfter)
	defer timer.Stop()
	timer.Stop()
	for runs, open := false, true; open; {
		all := false
		select {
		case <-s.wake:
		case <-timer.C:
			runs, all = false, true
		case <-s.closing:
			open, all = false, s.dir != ""
		}
		s.form()
		err := s.giveUp()
		s.mu.Lock()
		done := len(s.batches) > flushBlocks || s.waiting >= waitingMost/2 || s.unsaved >= waitingBytes/2
		all = all || done && s.full(s.last()) || s.asked > s.synced() || s.batches[0].span.From < s.sealing
		waits := s.synced() < s.last().span.To
		s.mu.Unlock()
		if err == nil && (done || all) {
			err = s.flush(all)
		}
		if err != nil {
			s.fail(fmt.Errorf("write archived executions: %w", err))
			return
		}
		if waits && !all && !runs {
			timer.Reset(flushAfter)
			runs = true
		}
	}
}

// fail ends the writer: whoever adds next hears why.
func (s *Store) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failed = err
	s.tell()
}

// tell has those who wait for the writer look again. The caller holds mu.
func (s *Store) tell() {
	close(s.wrote)
	s.wrote = make(chan struct{})
}

// form makes the kept form of what was added: it takes time, and nobody waits for it.
func (s *Store) form() {
	for {
		s.mu.Lock()
		raw := s.raw
		s.raw = nil
		s.mu.Unlock()
		if len(raw) == 0 {
			return
		}
		for _, i := range raw {
			i.get()
		}
		s.mu.Lock()
		for _, i := range raw {
			n := weight(&i.kept.Kept) - i.size
			i.size += n
			i.in.bytes += n
			s.unsaved += n
		}
		s.mu.Unlock()
	}
}

// piece is what a transaction writes of a batch, as it was when the writer looked.
type piece struct {
	of         *batch
	span       Range
	items      []*item
	tombstones []tombstone
	row        row
	head       *head
	bytes      int // in memory
	disk       int // of the compressed block
}

// flush writes what memory has more than the disk: blocks that are done, or all.
func (s *Store) flush(all bool) error {
	for {
		pieces, err := s.pieces(all)
		if err != nil {
			return err
		}
		again := false
		for len(pieces) > 0 && !again {
			f := pieces[0].of.file
			n := 1
			for n < len(pieces) && pieces[n].of.file == f {
				n++
			}
			err := s.save(f, pieces[:n])
			if damaged := (*guard.Damaged)(nil); errors.As(err, &damaged) {
				err, again = s.setAside(f, err), true
			}
			if err != nil {
				return err
			}
			pieces = pieces[n:]
		}
		if !again {
			s.settle()
			return nil
		}
	}
}

// pieces says what is to be written, each to a file.
func (s *Store) pieces(all bool) ([]piece, error) {
	s.mu.Lock()
	var some []piece
	for _, b := range s.batches {
		if b.saved < b.span.To && (all || b != s.last()) {
			some = append(some, piece{of: b, span: b.span, items: b.items, tombstones: b.tombstones})
		}
	}
	s.mu.Unlock()
	for i := range some {
		p := &some[i]
		p.encode()
		if s.dir == "" && s.current == nil && len(p.items)+len(p.tombstones) == 0 {
			s.saved(p) // there is nothing to keep yet, so no file for it
			continue
		}
		if err := s.assign(p); err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(some, func(p piece) bool { return p.of.file == nil }), nil
}

// encode makes the rows of a piece; of a block that has only come to cover more, the head alone.
func (p *piece) encode() {
	had := p.of.stored
	if had.head != nil && had.items == len(p.items) {
		h := *had.head
		h.span = p.span
		p.head, p.bytes, p.disk = &h, had.bytes, had.disk
	} else {
		records := make([]record, len(p.items))
		for i, item := range p.items {
			records[i] = *item.get()
			p.bytes += weight(&records[i].Kept)
		}
		if len(records) > 0 {
			p.row.terms = sealed(termsOf(records), p.span.From)
			p.row.block = encodeRecords(p.span.From, records)
			p.disk = len(p.row.block)
		}
		h := headOf(p.span, records, keysOf(records), len(p.row.block)+len(p.row.terms))
		p.head = &h
	}
	p.row.from, p.row.head = p.span.From, p.head.encode()
}

// assign gives a batch its file: the current one, or the next when that is full or old.
func (s *Store) assign(p *piece) error {
	if p.of.file != nil || s.useCurrent(p) {
		return nil
	}
	s.mu.Lock()
	full := s.current
	s.mu.Unlock()
	if full != nil {
		full.rest()
	}
	_, err := s.makeFile(p.span.From, p.of)
	return err
}

func (s *Store) useCurrent(p *piece) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current == nil || s.current.full(p.head.newestLeft(), s.fileMost) {
		return false
	}
	p.of.file = s.current
	return true
}

func (f *file) full(left types.Micros, most int) bool {
	return f.number >= most || f.bytes >= fileBytes || f.began > 0 && left >= f.began+fileSpan
}

// wrote counts what a file was given.
func (f *file) wrote(number int, bytes int64, left types.Micros) {
	f.number += number
	f.bytes += bytes
	if f.began == 0 {
		f.began = left
	}
}

// makeFile makes a file for what begins behind an index. For a batch it is the writer's from now on.
func (s *Store) makeFile(first uint64, b *batch) (f *file, err error) {
	if s.dir == "" {
		f, err = openTemporary(first, s.guard)
	} else {
		f, err = s.createFile(first)
	}
	if err != nil {
		return nil, fmt.Errorf("create a file: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	at, _ := slices.BinarySearchFunc(s.files, first, func(f *file, first uint64) int { return cmp.Compare(f.first, first) })
	s.files = slices.Insert(slices.Clone(s.files), at, f)
	if b != nil {
		s.current, b.file = f, f
	}
	return f, nil
}

// save writes pieces to their file in one transaction.
func (s *Store) save(f *file, pieces []piece) error {
	err := f.update(func(tx *bbolt.Tx) error {
		for i := range pieces {
			p := &pieces[i]
			if err := p.row.put(tx); err != nil {
				return err
			}
			for _, b := range p.tombstones[p.of.stored.tombstones:] {
				if err := b.put(tx); err != nil {
					return err
				}
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	s.committed()
	for i := range pieces {
		s.saved(&pieces[i])
	}
	return nil
}

// saved notes that a piece is on the disk.
func (s *Store) saved(p *piece) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := p.of
	s.waiting -= len(p.items) - b.stored.items
	s.unsaved -= p.bytes - b.stored.bytes
	if b.file != nil {
		b.file.wrote(len(p.items)-b.stored.items, int64(p.disk-b.stored.disk), p.head.newestLeft())
	}
	b.saved = p.span.To
	b.stored = stored{head: p.head, items: len(p.items), tombstones: len(p.tombstones), bytes: p.bytes, disk: p.disk}
}

// settle lets memory go of blocks that are done, and tells those who wait.
func (s *Store) settle() {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := s.last()
	s.batches = slices.DeleteFunc(slices.Clone(s.batches), func(b *batch) bool {
		if b == last || b.saved < b.span.To {
			return false
		}
		if !b.span.Empty() {
			s.insert(&block{head: *b.stored.head, file: b.file})
		}
		return true
	})
	s.tell()
}

// insert adds a block in its place. Who reads the old slice is not disturbed. The caller holds mu.
func (s *Store) insert(b *block) {
	at, _ := place(s.blocks, b.span.From)
	if at == len(s.blocks) {
		s.blocks = append(s.blocks, b)
		return
	}
	s.blocks = slices.Insert(slices.Clone(s.blocks), at, b)
}
