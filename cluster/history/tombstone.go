package history

import (
	"cmp"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/pawlhq/pawl/fsm/types"
)

// A tombstone is stored with the block that covers its log index, and is kept after its copy is erased,
// until that copy would have expired. So whoever covers a range of the log has its tombstones, and can
// pass them to a node or a backup that still has the copy.

// fall is a tombstone whose copy may be in this store. The copy is sought when it is first needed.
type fall struct {
	at     uint64
	sought bool
	what   *record // without a body; nil when this store has no copy
	pinned bool    // the file of the copy has the tombstone too
}

// ended is a copy in this store that has a tombstone.
type ended struct {
	at   uint64
	what *record
	by   *fall
}

func compareBacks(a, b back) int { return cmp.Or(a.exec.Compare(b.exec), cmp.Compare(a.at, b.at)) }

// fell notes a tombstone. The caller holds mu.
func (s *Store) fell(b back) {
	for _, f := range s.backs[b.exec] {
		if f.at == b.at {
			return
		}
	}
	s.backs[b.exec] = append(s.backs[b.exec], &fall{at: b.at})
}

// lasts reports whether readers at an index see a copy. The caller holds mu.
func (s *Store) lasts(r *record, at uint64) bool {
	if r.Left > at {
		return false
	}
	for _, f := range s.backs[r.Exec] {
		if r.Left < f.at && f.at <= at {
			return false
		}
	}
	i, _ := slices.BinarySearchFunc(s.spent, back{r.Exec, r.Left + 1}, compareBacks)
	return i == len(s.spent) || s.spent[i].exec != r.Exec || s.spent[i].at > at
}

// falls returns every copy in this store that has a tombstone. It is not complete if a block could not be read.
func (s *Store) falls() (all []ended, complete bool) {
	type unsought struct {
		exec types.ExecID
		of   *fall
	}
	var open []unsought
	s.mu.Lock()
	generation := s.generation
	for id, falls := range s.backs {
		for _, f := range falls {
			if !f.sought {
				open = append(open, unsought{id, f})
			} else if f.what != nil {
				all = append(all, ended{f.at, f.what, f})
			}
		}
	}
	s.mu.Unlock()
	slices.SortFunc(open, func(a, b unsought) int { return a.exec.Compare(b.exec) }) // neighbours share a block
	complete = true
	for _, o := range open {
		what, err := s.newest(s.still(), o.exec, o.of.at-1)
		if err != nil {
			complete = false
			continue
		}
		if what != nil && !s.shown(what, o.of.at-1) {
			what = nil // an earlier tombstone ended it
		}
		if what != nil {
			what = &record{Kept: types.Kept{Exec: what.Exec, Left: what.Left, Definition: what.Definition, Status: what.Status, LeftAt: what.LeftAt}}
			all = append(all, ended{o.of.at, what, o.of})
		}
		s.mu.Lock()
		if s.generation == generation { // otherwise a copy may have come or gone during the search
			o.of.what, o.of.sought = what, true
		}
		s.mu.Unlock()
	}
	return all, complete
}

// seekAgain has the copies of all tombstones sought again that may be in blocks that came or went. The
// caller holds mu.
func (s *Store) seekAgain(blocks []*block) {
	s.generation++
	for _, b := range blocks {
		i, _ := slices.BinarySearchFunc(s.spent, back{exec: b.least}, compareBacks)
		for ; i < len(s.spent) && s.spent[i].exec.Compare(b.most) <= 0; i++ {
			if b.mayHave(s.spent[i].exec) {
				s.fell(s.spent[i])
			}
		}
	}
	for id, falls := range s.backs {
		if slices.ContainsFunc(blocks, func(b *block) bool { return b.mayHave(id) }) {
			for _, f := range falls {
				f.sought, f.what, f.pinned = false, nil, false
			}
		}
	}
}

// retire moves the tombstones without a copy in this store to the compact list, and forgets those that
// are no longer needed.
func (s *Store) retire(keep Retention) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := len(s.spent)
	for id, falls := range s.backs {
		falls = slices.DeleteFunc(falls, func(f *fall) bool {
			spent := f.sought && f.what == nil
			if spent {
				s.spent = append(s.spent, back{id, f.at})
			}
			return spent
		})
		if s.backs[id] = falls; len(falls) == 0 {
			delete(s.backs, id)
		}
	}
	if len(s.spent) > before {
		slices.SortFunc(s.spent, compareBacks)
		s.spent = slices.Compact(s.spent)
	}
	s.spent = slices.DeleteFunc(s.spent, func(b back) bool { return !keep.needs(b) })
}

// pin writes each tombstone into the file of its copy as well. If the file with the tombstone is then lost
// on every node, the copy still does not come back.
func (s *Store) pin(c *cull) error {
	unpinned := map[*file][]copyKey{}
	s.mu.Lock()
	for key, d := range c.dead {
		if !d.by.pinned {
			unpinned[d.file] = append(unpinned[d.file], key)
		}
	}
	s.mu.Unlock()
	for f, keys := range unpinned {
		err := f.update(func(tx *bbolt.Tx) error {
			for _, key := range keys {
				if err := (back{key.exec, c.dead[key].by.at}).put(tx); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
		s.mu.Lock()
		for _, key := range keys {
			c.dead[key].by.pinned = true
		}
		s.mu.Unlock()
	}
	return nil
}

// backsOf returns the tombstones in a file that its successor must hold.
func (s *Store) backsOf(f *file, keep Retention) (needed []back, err error) {
	err = f.view(func(tx *bbolt.Tx) error {
		return tx.Bucket(backRows).ForEach(func(k, _ []byte) error {
			if b, ok := backOf(k); ok && keep.needs(b) {
				needed = append(needed, b)
			}
			return nil
		})
	})
	return needed, err
}

// backsWithin returns the tombstones that were written within a range, and those of its copies.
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
	for _, b := range s.spent {
		if r.has(b.at) {
			all = append(all, b)
		}
	}
	slices.SortFunc(all, compareBacks)
	return slices.Compact(all) // in order, so that the same part has the same bytes
}
