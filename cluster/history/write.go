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
	// flushAfter bounds how long an execution is only in memory, so that a restart has little to replay. A partial
	// block is written after this time, and is rewritten as it grows.
	flushAfter = time.Second
	// flushBlocks is the number of full blocks that triggers an earlier write. They share the two syncs of one
	// transaction, which may delay the syncs of the log.
	flushBlocks = 4
	// flushBytes is the size after which a transaction takes no further block. Writing a block needs several copies of it.
	flushBytes = 2 << 20
)

// write is the only goroutine that fills and writes blocks. It runs until the store closes.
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
		s.encodePending()
		err := s.handleSuspects()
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

// fail records the error that stopped the writer. The next Add returns it.
func (s *Store) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failed = err
	s.notifyWaiters()
}

// notifyWaiters wakes the goroutines that wait for the writer. The caller holds mu.
func (s *Store) notifyWaiters() {
	close(s.wrote)
	s.wrote = make(chan struct{})
}

// encodePending encodes the newly added items. Encoding is slow, so it runs here and not in Add.
func (s *Store) encodePending() {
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

// batchWrite is the state of a batch that one transaction writes.
type batchWrite struct {
	of         *batch
	span       Range
	items      []*item
	tombstones []tombstone
	row        row
	head       *head
	bytes      int // in memory
	disk       int // of the compressed block
}

// flush writes the unsaved data of the completed batches or, if all is set, of every batch.
func (s *Store) flush(all bool) error {
	for through := s.Through(); ; {
		writes, more, err := s.prepareWrites(all, through)
		if err != nil {
			return err
		}
		again := false
		for len(writes) > 0 && !again {
			f := writes[0].of.file
			n := 1
			for n < len(writes) && writes[n].of.file == f {
				n++
			}
			err := s.save(f, writes[:n])
			if damaged := (*guard.Damaged)(nil); errors.As(err, &damaged) {
				err, again = s.setAside(f, err), true
			}
			if err != nil {
				return err
			}
			writes = writes[n:]
		}
		if !again {
			if s.releaseSaved(); !more {
				return nil
			}
		}
	}
}

// prepareWrites encodes the next batches that need writing, and assigns each to a file. It reports whether it has left
// out a batch with unsaved entries up to through.
func (s *Store) prepareWrites(all bool, through uint64) (some []batchWrite, more bool, err error) {
	s.mu.Lock()
	bytes := 0
	for _, b := range s.batches {
		if b.saved < b.span.To && (all || b != s.last()) {
			if bytes >= flushBytes {
				more = b.saved < through
				break
			}
			bytes += b.bytes
			some = append(some, batchWrite{of: b, span: b.span, items: b.items, tombstones: b.tombstones})
		}
	}
	s.mu.Unlock()
	for i := range some {
		p := &some[i]
		p.encode()
		if s.dir == "" && s.current == nil && len(p.items)+len(p.tombstones) == 0 {
			s.saved(p) // no data yet, so no file is needed
			continue
		}
		if err := s.assign(p); err != nil {
			return nil, false, err
		}
	}
	return slices.DeleteFunc(some, func(p batchWrite) bool { return p.of.file == nil }), more, nil
}

// encode builds the rows to write. If only the range of the block has grown, it builds only the head.
func (p *batchWrite) encode() {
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
			p.row.terms = appendChecksum(termsOf(records), p.span.From)
			p.row.block = encodeRecords(p.span.From, records)
			p.row.chunked = chunkSetsOf(records...)
			p.disk = p.row.bytes()
		}
		h := headOf(p.span, records, keysOf(records), len(p.row.block)+len(p.row.terms))
		p.head = &h
	}
	p.row.from, p.row.head = p.span.From, p.head.encode()
}

// assign selects the file for a batch: the current file, or a new one if that is full or too old.
func (s *Store) assign(p *batchWrite) error {
	if p.of.file != nil || s.useCurrent(p) {
		return nil
	}
	s.mu.Lock()
	full := s.current
	s.mu.Unlock()
	if full != nil {
		full.releasePages()
	}
	_, err := s.makeFile(p.span.From, p.of)
	return err
}

func (s *Store) useCurrent(p *batchWrite) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current == nil || s.current.full(p.head.newestLeft(), s.fileMost) {
		return false
	}
	p.of.file = s.current
	return true
}

func (f *file) full(left types.Micros, most int) bool {
	return f.needsEncryption() || f.number >= most || f.bytes >= fileBytes || f.began > 0 && left >= f.began+fileSpan
}

// wrote adds written executions to the counters of the file.
func (f *file) wrote(number int, bytes int64, left types.Micros) {
	f.number += number
	f.bytes += bytes
	if f.began == 0 {
		f.began = left
	}
}

// makeFile creates a file for the blocks after an index. If b is not nil, the file becomes the writer's current
// file.
func (s *Store) makeFile(first uint64, b *batch) (f *file, err error) {
	if s.dir == "" {
		f, err = s.openTemporary(first)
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

// save writes batches to their file in one transaction, after their chunks.
func (s *Store) save(f *file, writes []batchWrite) error {
	committed := func() error { s.committed(); return nil }
	for _, p := range writes {
		for _, i := range p.items[p.of.stored.items:] {
			if r := i.get(); r.Chunks > 0 {
				if err := f.putChunks(chunkSetsOf(*r), r.encodeChunk, committed); err != nil {
					return err
				}
			}
		}
	}
	err := f.update(func(tx *bbolt.Tx) error {
		for i := range writes {
			p := &writes[i]
			if err := p.row.put(f, tx); err != nil {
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
	for i := range writes {
		s.saved(&writes[i])
	}
	return nil
}

// saved records that a write is on disk.
func (s *Store) saved(p *batchWrite) {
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

// releaseSaved drops the completed and saved batches from memory, and wakes the waiting goroutines.
func (s *Store) releaseSaved() {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := s.last()
	if slices.ContainsFunc(last.items[:last.stored.items], func(i *item) bool { return i.kept.Chunks > 0 }) {
		last = s.begin(last.span.To) // otherwise an idle node would retain the source of the chunks
	}
	s.batches = slices.DeleteFunc(slices.Clone(s.batches), func(b *batch) bool {
		if b == last || b.saved < b.span.To {
			return false
		}
		if !b.span.Empty() {
			s.insert(&block{head: *b.stored.head, file: b.file})
		}
		return true
	})
	s.notifyWaiters()
}

// insert adds a block in sorted order, without affecting readers of the old slice. The caller holds mu.
func (s *Store) insert(b *block) {
	at, _ := searchBlocks(s.blocks, b.span.From)
	if at == len(s.blocks) {
		s.blocks = append(s.blocks, b)
		return
	}
	s.blocks = slices.Insert(slices.Clone(s.blocks), at, b)
}
