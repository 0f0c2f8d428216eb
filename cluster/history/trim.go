package history

import (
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
	// trimShare is the part of a file that has to be gone from between what is kept before that is
	// written anew. What goes from the beginning on will soon be all: there it is the part that is
	// left, so that a file is hardly ever written for nothing.
	trimShare = 4
	// trimStep is about how many bytes a file takes in one transaction while it is written anew, and
	// trimPause the wait behind it: 10 MB a second leave the disk to the log.
	trimStep  = 1 << 20
	trimPause = 100 * time.Millisecond
)

// Expired says whether executions of a definition with a status that left State at a time are no
// longer kept. Of two it must not be the earlier one alone that still is.
type Expired func(definition string, status types.Status, left types.Micros) bool

// Never has expired.
func Never(string, types.Status, types.Micros) bool { return false }

// cull is what a call of Trim goes by.
type cull struct {
	expired Expired
	dead    map[copyKey]dead // came back or were deleted, and are in a file
	number  map[*block]int   // how many of these a block has that did not expire besides
}

type dead struct {
	by   *fall
	file *file
}

// Trim frees the disk of what has expired, came back or was deleted, and says how many executions
// that were. Each call drops the oldest file of which nothing is left, or writes one anew without what
// is gone, in small steps with pauses. Call it again while it frees something.
func (s *Store) Trim(expired Expired) (freed int, err error) {
	s.upkeep.Lock()
	defer s.upkeep.Unlock()
	c := s.cullOf(expired)
	f, blocks, whole := s.worst(c)
	switch {
	case f == nil:
		return 0, nil
	case whole:
		freed, err = s.drop(f, blocks, c)
	default:
		freed, err = s.renew(f, blocks, c)
	}
	if err != nil {
		return freed, fmt.Errorf("free ended executions: %w", err)
	}
	return freed, nil
}

func (s *Store) cullOf(expired Expired) *cull {
	c := &cull{expired: expired, dead: map[copyKey]dead{}, number: map[*block]int{}}
	falls := s.falls()
	s.mu.Lock()
	blocks := s.blocks
	s.mu.Unlock()
	for _, e := range falls {
		at, _ := place(blocks, e.what.Left)
		if at == 0 || !blocks[at-1].span.has(e.what.Left) {
			continue // it is still in memory
		}
		b := blocks[at-1]
		c.dead[copyKey{e.what.Exec, e.what.Left}] = dead{e.by, b.file}
		if !expired(e.what.Definition, e.what.Status, e.what.LeftAt) {
			c.number[b]++
		}
	}
	return c
}

// gone is how many executions of a block are known to be gone, and whether any may be.
func (c *cull) gone(b *block) (n int, any bool) {
	n = c.number[b]
	any = n > 0
	for _, t := range b.tallies {
		if c.expired(t.definition, t.status, t.last) {
			n += t.number
		}
		any = any || c.expired(t.definition, t.status, t.first)
	}
	return n, any
}

func (c *cull) keeps(r *record) bool {
	_, dead := c.dead[copyKey{r.Exec, r.Left}]
	return !dead && !c.expired(r.Definition, r.Status, r.LeftAt)
}

// worst finds the oldest file that is worth the work, with its blocks. The writer's are not: if
// one of them is, the writer goes on in another.
func (s *Store) worst(c *cull) (f *file, blocks []*block, whole bool) {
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
	s.mu.Unlock() // many blocks take a while to look at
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
			s.stir()
		default:
			return f, blocks, gone == total && len(files) > 1
		}
	}
	return nil, nil, false
}

// drop removes a file of which nothing is left. Another takes over that its range was covered.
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
	needed, useless, err := s.backsOf(f, c)
	if err != nil {
		return 0, err
	}
	err = heir.update(func(tx *bbolt.Tx) error {
		if err := putCovered(tx, left, needed); err != nil {
			return err
		}
		return tx.Bucket(goneRows).Put([]byte(filepath.Base(f.path)), nil)
	})
	if err != nil {
		return 0, err
	}
	s.replace(f, nil, left, c, useless)
	err = f.close()
	if s.dir != "" {
		err = errors.Join(err, disk.DiscardAfter(f.path, func() error { return os.Remove(f.path) }), s.direct.Sync())
	}
	return freed, err
}

func putCovered(tx *bbolt.Tx, blocks []*block, backs []back) error {
	for _, b := range blocks {
		r := row{from: b.span.From, head: b.encode()}
		if err := r.put(tx); err != nil {
			return err
		}
	}
	for _, b := range backs {
		if err := b.put(tx); err != nil {
			return err
		}
	}
	return nil
}

// backsOf gives what a file says of executions that came back: needed while a copy is in another
// file, or may be in a hole.
func (s *Store) backsOf(f *file, c *cull) (needed, useless []back, err error) {
	err = f.view(func(tx *bbolt.Tx) error {
		return tx.Bucket(backRows).ForEach(func(k, _ []byte) error {
			b, _ := backOf(k)
			needed = append(needed, b)
			return nil
		})
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	needed = slices.DeleteFunc(needed, func(b back) bool {
		for _, fall := range s.backs[b.exec] {
			if fall.at != b.at || !fall.sought {
				continue
			}
			if fall.what == nil || c.dead[copyKey{b.exec, fall.what.Left}].file == f {
				useless = append(useless, b)
				return true
			}
		}
		return false
	})
	return needed, useless, err
}

// cover adds a range in which nothing is left, to the one before if they join.
func cover(blocks []*block, span Range, in *file) []*block {
	if n := len(blocks); n > 0 && blocks[n-1].number == 0 && blocks[n-1].span.To == span.From {
		blocks[n-1].span.To = span.To
		return blocks
	}
	return append(blocks, &block{head: head{span: span}, file: in})
}

// renew writes what is left of a file to another, which takes its name.
func (s *Store) renew(f *file, blocks []*block, c *cull) (freed int, err error) {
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
		if n, blocks, left, err = s.renewSome(next, blocks, left, c); err != nil {
			return 0, err
		}
		freed += n
		if len(blocks) > 0 {
			if err = s.pause(); err != nil {
				return 0, err
			}
		}
	}
	needed, useless, err := s.backsOf(f, c)
	if err != nil {
		return 0, err
	}
	covered := slices.DeleteFunc(slices.Clone(left), func(b *block) bool { return b.number > 0 })
	err = next.update(func(tx *bbolt.Tx) error {
		return errors.Join(putCovered(tx, covered, needed), f.view(func(old *bbolt.Tx) error {
			return old.Bucket(damagedRows).ForEach(tx.Bucket(damagedRows).Put)
		}))
	})
	if err != nil {
		return 0, err
	}
	succeed := func() error {
		s.replace(f, next, left, c, useless)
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

// renewSome writes what is left of the next blocks to a file.
func (s *Store) renewSome(next *file, blocks, left []*block, c *cull) (freed int, rest, all []*block, err error) {
	var rows []row
	for size := 0; size < trimStep && len(blocks) > 0; blocks = blocks[1:] {
		b := blocks[0]
		r, kept, err := s.renewed(b, c)
		if err != nil {
			return 0, nil, nil, err
		}
		freed += b.number - kept.number
		next.wrote(kept.number, int64(len(r.block)), kept.newestLeft())
		if kept.number == 0 {
			left = cover(left, b.span, next)
			continue
		}
		size += len(r.block) + len(r.terms)
		left, rows = append(left, &block{head: kept, file: next}), append(rows, r)
	}
	err = next.update(func(tx *bbolt.Tx) error {
		for i := range rows {
			if err := rows[i].put(tx); err != nil {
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

// pause lets others have the disk, unless the store is about to close.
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

// draft makes a file that is to take the place of another.
func (s *Store) draft(f *file) (*file, error) {
	if s.dir == "" {
		return openTemporary(f.first, s.guard)
	}
	path := f.path + unfinished
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return s.openFile(path, f.first)
}

// renewed gives a block without what is gone. Its filter stays: it may have more than there is.
func (s *Store) renewed(b *block, c *cull) (r row, kept head, err error) {
	r.from = b.span.From
	if _, any := c.gone(b); !any && b.number > 0 {
		err = errors.Join(
			s.look(b, blockRows, func(value []byte) error { r.block = slices.Clone(value); return nil }),
			s.look(b, termRows, func(value []byte) error { r.terms = slices.Clone(value); return nil }))
		r.head = b.encode()
		return r, b.head, err
	}
	if !slices.ContainsFunc(b.tallies, func(t tally) bool { return !c.expired(t.definition, t.status, t.last) }) {
		return row{}, head{}, nil
	}
	d, err := s.open(b)
	if err != nil {
		return row{}, head{}, err
	}
	var records []record
	for i := range d.records {
		if c.keeps(&d.records[i]) {
			records = append(records, d.records[i])
		}
	}
	if len(records) > 0 {
		err = s.look(b, termRows, func(value []byte) error { r.terms = slices.Clone(value); return nil })
		r.block = encodeRecords(r.from, records)
	}
	kept = headOf(b.span, records, b.keys, len(r.block)+len(r.terms))
	r.head = kept.encode()
	return r, kept, err
}

// replace puts other blocks in the place of those of a file. What readers still hold of it is read
// from the next one.
func (s *Store) replace(f, next *file, blocks []*block, c *cull, useless []back) {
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
			d.by.what = nil
		}
	}
	for _, b := range useless {
		rest := slices.DeleteFunc(s.backs[b.exec], func(fall *fall) bool { return fall.at == b.at })
		if s.backs[b.exec] = rest; len(rest) == 0 {
			delete(s.backs, b.exec)
		}
	}
}
