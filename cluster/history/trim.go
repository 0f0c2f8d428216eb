package history

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.etcd.io/bbolt"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/fsm/types"
)

const (
	// trimShare sets when a file is compacted: once 1/trimShare of its executions are gone, not counting the
	// leading blocks that are gone entirely. A file that expires from its beginning will soon be empty. It is
	// compacted only when at most 1/trimShare remains, which avoids most needless rewrites.
	trimShare = 4
	// trimStep is the approximate number of bytes that a compaction writes per transaction, and trimPause is the
	// pause after each. At 10 MB per second, compaction leaves enough disk throughput for the log.
	trimStep  = 1 << 20
	trimPause = 100 * time.Millisecond
)

// Expired reports whether the retention has ended for executions with a definition, status and archive time. It
// must be monotonic: if a time has expired, so have all earlier times.
type Expired func(definition string, status types.Status, left types.Micros) bool

// Never is an Expired function under which no execution expires.
func Never(string, types.Status, types.Micros) bool { return false }

// Retention says which executions and tombstones a store may erase.
type Retention struct {
	Expired Expired
	// At is the lowest index that readers still use. Only copies with a tombstone up to At are erased.
	At uint64
	// Manifest, unless nil, is the one as of At. A tombstone outside its segments is erased too.
	Manifest *types.Manifest
}

func (k Retention) needs(b tombstone) bool {
	if k.Manifest == nil || b.at > k.At {
		return true
	}
	all := k.Manifest.Segments
	i, _ := slices.BinarySearchFunc(all, b.at, func(x types.Segment, at uint64) int { return cmp.Compare(x.To, at) })
	return i < len(all) && all[i].From < b.at
}

// cull is the set of executions that one call may erase.
type cull struct {
	Retention
	dead   map[copyKey]dead // copies in files that have a tombstone
	number map[*block]int   // per block, the dead copies that have not also expired
}

type dead struct {
	by    *activeTombstone
	file  *file
	block *block
	kind  kind
}

// Trim frees the disk space of expired, restored and deleted executions, and returns their number. Each call
// handles the oldest eligible file. It deletes the file if no execution remains, and otherwise compacts it in
// small steps with pauses. Call Trim again until it returns 0.
func (s *Store) Trim(keep Retention) (freed int, err error) {
	s.upkeep.Lock()
	defer s.upkeep.Unlock()
	if s.holds.Load() > 0 {
		return 0, nil
	}
	c, _ := s.cullOf(keep) // a copy that was not found is erased by a later call
	if err := s.pin(c); err != nil {
		return 0, fmt.Errorf("write tombstones: %w", err)
	}
	s.retire(keep)
	f, blocks, whole := s.trimCandidate(c)
	switch {
	case f == nil:
		return 0, nil
	case whole:
		freed, err = s.drop(f, blocks, c)
	default:
		freed, err = s.compactFile(f, blocks, c)
	}
	if err != nil {
		return freed, fmt.Errorf("free archived executions: %w", err)
	}
	return freed, nil
}

func (s *Store) cullOf(keep Retention) (c *cull, complete bool) {
	c = &cull{Retention: keep, dead: map[copyKey]dead{}, number: map[*block]int{}}
	copies, complete := s.deadCopies()
	s.mu.Lock()
	blocks := s.blocks
	s.mu.Unlock()
	for _, e := range copies {
		at, _ := searchBlocks(blocks, e.target.Left)
		if e.at > keep.At || at == 0 || !blocks[at-1].span.has(e.target.Left) {
			continue // a reader may still need the copy, or it is still in memory
		}
		b := blocks[at-1]
		c.dead[copyKey{e.target.Exec, e.target.Left}] = dead{e.by, b.file, b, kind{e.target.Definition, e.target.Status}}
		if !c.Expired(e.target.Definition, e.target.Status, e.target.LeftAt) {
			c.number[b]++
		}
	}
	return c, complete
}

// touches reports whether a block may hold an erasable execution.
func (c *cull) touches(b *block) bool {
	_, any := c.gone(b)
	return any
}

// gone returns the number of executions in a block that are known to be erasable, and whether any may be.
func (c *cull) gone(b *block) (n int, any bool) {
	n = c.number[b]
	any = n > 0
	for _, t := range b.tallies {
		if c.Expired(t.definition, t.status, t.last) {
			n += t.number
		}
		any = any || c.Expired(t.definition, t.status, t.first)
	}
	return n, any
}

func (c *cull) keeps(r *record) bool {
	_, dead := c.dead[copyKey{r.Exec, r.Left}]
	return !dead && !c.Expired(r.Definition, r.Status, r.LeftAt)
}

// trimCandidate returns the oldest file that is worth trimming, with its blocks. It skips a file that the writer
// uses, and makes the writer continue in a new file.
func (s *Store) trimCandidate(c *cull) (f *file, blocks []*block, whole bool) {
	s.mu.Lock()
	all, files, current := s.blocks, s.files, s.current
	written := map[*file]bool{current: true}
	var fresh []*block
	for _, b := range s.batches {
		written[b.file] = true
		if b.stored.head != nil {
			fresh = append(fresh, &block{head: *b.stored.head, file: b.file})
		}
	}
	s.mu.Unlock() // checking many blocks is slow
	of := map[*file][]*block{}
	for _, some := range [][]*block{all, fresh} {
		for _, b := range some {
			of[b.file] = append(of[b.file], b)
		}
	}
	for _, f := range files {
		blocks := of[f]
		total, gone, first := 0, 0, 0
		for _, b := range blocks {
			n, _ := c.gone(b)
			if first == total && n == b.number {
				first += n
			}
			total, gone = total+b.number, gone+n
		}
		switch {
		case total == 0 && (written[f] || len(files) == 1), trimShare*(gone-first) < total && trimShare*(total-gone) > total:
		case written[f]:
			s.mu.Lock()
			s.current = nil
			if !s.last().span.Empty() {
				s.begin(s.last().span.To)
			}
			s.mu.Unlock()
			s.wakeWriter()
		default:
			return f, blocks, gone == total && len(files) > 1
		}
	}
	return nil, nil, false
}

// drop deletes a file without live executions. A neighbouring file records its range, so that no hole appears.
func (s *Store) drop(f *file, blocks []*block, c *cull) (freed int, err error) {
	s.mu.Lock()
	at := slices.Index(s.files, f)
	heir := s.files[max(at-1, 0)]
	if at+1 < len(s.files) {
		heir = s.files[at+1]
	}
	s.mu.Unlock()
	var left []*block
	for _, b := range blocks {
		freed += b.number
		left = cover(left, b.span, heir)
	}
	needed, err := s.tombstonesOf(f, c.Retention)
	if err != nil {
		return 0, err
	}
	err = heir.update(func(tx *bbolt.Tx) error {
		if err := putCovered(heir, tx, left, needed); err != nil {
			return err
		}
		return tx.Bucket(replacedRows).Put([]byte(filepath.Base(f.path)), nil)
	})
	if err != nil {
		return 0, err
	}
	s.replace(f, nil, left, c)
	err = f.close()
	if s.dir != "" {
		err = errors.Join(err, disk.DiscardAfter(f.path, func() error { return os.Remove(f.path) }), s.direct.Sync())
	}
	return freed, err
}

func putCovered(f *file, tx *bbolt.Tx, blocks []*block, tombstones []tombstone) error {
	for _, b := range blocks {
		r := row{from: b.span.From, head: b.encode()}
		if err := r.put(f, tx); err != nil {
			return err
		}
	}
	for _, b := range tombstones {
		if err := b.put(tx); err != nil {
			return err
		}
	}
	return nil
}

// cover appends an empty block for a range, or extends the last block if that is empty and adjacent.
func cover(blocks []*block, span Range, in *file) []*block {
	if n := len(blocks); n > 0 && blocks[n-1].number == 0 && blocks[n-1].span.To == span.From {
		blocks[n-1].span.To = span.To
		return blocks
	}
	return append(blocks, &block{head: head{span: span}, file: in})
}

// compactFile copies the live executions of a file to a new file, which replaces it.
func (s *Store) compactFile(f *file, blocks []*block, c *cull) (freed int, err error) {
	next, err := s.draft(f)
	if err != nil {
		return 0, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, next.close())
		}
	}()
	next.db.NoSync = true // each step is synced by itself
	var left []*block
	for len(blocks) > 0 {
		var n int
		if n, blocks, left, err = s.compactSome(next, blocks, left, c); err != nil {
			return 0, err
		}
		freed += n
		if len(blocks) > 0 {
			if err = s.pause(); err != nil {
				return 0, err
			}
		}
	}
	needed, err := s.tombstonesOf(f, c.Retention)
	if err != nil {
		return 0, err
	}
	covered := slices.DeleteFunc(slices.Clone(left), func(b *block) bool { return b.number > 0 })
	err = next.update(func(tx *bbolt.Tx) error { return putCovered(next, tx, covered, needed) })
	if err != nil {
		return 0, err
	}
	succeed := func() error {
		s.replace(f, next, left, c)
		return f.close()
	}
	if s.dir == "" {
		return freed, succeed()
	}
	next.db.NoSync = false
	return freed, disk.DiscardAfter(f.path, func() error {
		if err := errors.Join(next.sync(), s.direct.Rename(next.path, f.path), s.direct.Sync()); err != nil {
			return err
		}
		next.path = f.path
		return succeed()
	})
}

// compactSome copies the live executions of the next blocks to a file.
func (s *Store) compactSome(next *file, blocks, left []*block, c *cull) (freed int, rest, all []*block, err error) {
	var rows []row
	for size := 0; size < trimStep && len(blocks) > 0; blocks = blocks[1:] {
		b := blocks[0]
		r, kept, err := s.compactBlock(b, c)
		if err != nil {
			return 0, nil, nil, err
		}
		if err := s.copyChunks(next, b, r.chunked); err != nil {
			return 0, nil, nil, err
		}
		freed += b.number - kept.number
		next.wrote(kept.number, int64(r.bytes()), kept.newestLeft())
		if kept.number == 0 {
			left = cover(left, b.span, next)
			continue
		}
		size += len(r.block) + len(r.terms)
		left, rows = append(left, &block{head: kept, file: next}), append(rows, r)
	}
	err = next.update(func(tx *bbolt.Tx) error {
		for i := range rows {
			if err := rows[i].put(next, tx); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil && s.dir != "" {
		err = next.sync()
	}
	return freed, blocks, left, err
}

// copyChunks copies chunks of a block to the replacement of its file, with a pause after each transaction.
func (s *Store) copyChunks(next *file, b *block, sets chunkSets) error {
	return next.putChunks(sets, s.chunksOf(b), func() error {
		if b.file.releasePages(); s.dir == "" {
			return nil
		}
		return errors.Join(next.sync(), s.pause())
	})
}

// pause leaves the disk to other writers for trimPause. It returns ErrClosed if the store closes meanwhile.
func (s *Store) pause() error {
	timer := time.NewTimer(trimPause)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-s.closing:
		return ErrClosed
	}
}

// draft creates the replacement for a file.
func (s *Store) draft(f *file) (*file, error) {
	if s.dir == "" {
		return s.openTemporary(f.first)
	}
	path := f.path + unfinished
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return s.openFile(path, f.first)
}

// compactBlock returns a block without its deleted and expired executions. It keeps the filter, which may
// therefore match too much.
func (s *Store) compactBlock(b *block, c *cull) (r row, kept head, err error) {
	if !slices.ContainsFunc(b.tallies, func(t tally) bool { return !c.Expired(t.definition, t.status, t.last) }) {
		return row{}, head{}, nil
	}
	return s.rowsOf(b, b.span, c.keeps)
}

// replace swaps the blocks of a file for new ones. Readers that still hold the old blocks read from next.
func (s *Store) replace(f, next *file, blocks []*block, c *cull) {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := slices.DeleteFunc(slices.Clone(s.blocks), func(b *block) bool { return b.file == f })
	all = append(all, blocks...)
	slices.SortFunc(all, func(a, b *block) int { return compareRanges(a.span, b.span) })
	s.blocks = all
	files := slices.Clone(s.files)
	at := slices.Index(files, f)
	if next != nil {
		files[at] = next
	} else {
		files = slices.Delete(files, at, at+1)
	}
	s.files, f.next = files, next
	for _, d := range c.dead {
		if d.file == f {
			d.by.target = nil
		}
	}
	s.generation++
}
