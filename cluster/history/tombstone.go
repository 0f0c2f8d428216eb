package history

import (
	"cmp"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/pawlhq/pawl/fsm/types"
)

// A tombstone is stored with the block that covers its log index. It is kept after its copy is erased, until
// that copy would have expired. A store that covers a range of the log therefore has its tombstones, and can
// pass them to a node or a backup that still has the copy.

// activeTombstone is a tombstone whose target, the copy that it hides, may be in this store. The target is
// looked up on first use.
type activeTombstone struct {
	at       uint64
	resolved bool
	target   *record // without a body; nil when this store has no copy
	pinned   bool    // the file of the copy has the tombstone too
}

// deadCopy is a copy in this store that has a tombstone.
type deadCopy struct {
	at     uint64
	target *record
	by     *activeTombstone
}

func compareTombstones(a, b tombstone) int {
	return cmp.Or(a.exec.Compare(b.exec), cmp.Compare(a.at, b.at))
}

// addTombstone records a tombstone unless it is already known. The caller holds mu.
func (s *Store) addTombstone(b tombstone) {
	for _, f := range s.tombstones[b.exec] {
		if f.at == b.at {
			return
		}
	}
	s.tombstones[b.exec] = append(s.tombstones[b.exec], &activeTombstone{at: b.at})
}

// visibleLocked reports whether readers at an index see a copy. The caller holds mu.
func (s *Store) visibleLocked(r *record, at uint64) bool {
	if r.Left > at {
		return false
	}
	for _, f := range s.tombstones[r.Exec] {
		if r.Left < f.at && f.at <= at {
			return false
		}
	}
	i, _ := slices.BinarySearchFunc(s.spent, tombstone{r.Exec, r.Left + 1}, compareTombstones)
	return i == len(s.spent) || s.spent[i].exec != r.Exec || s.spent[i].at > at
}

// deadCopies returns every copy in this store that has a tombstone. The list is incomplete if a block could
// not be read.
func (s *Store) deadCopies() (all []deadCopy, complete bool) {
	type unresolved struct {
		exec types.ExecID
		of   *activeTombstone
	}
	var open []unresolved
	s.mu.Lock()
	generation := s.generation
	for id, active := range s.tombstones {
		for _, f := range active {
			if !f.resolved {
				open = append(open, unresolved{id, f})
			} else if f.target != nil {
				all = append(all, deadCopy{f.at, f.target, f})
			}
		}
	}
	s.mu.Unlock()
	slices.SortFunc(open, func(a, b unresolved) int { return a.exec.Compare(b.exec) }) // neighbours share a block
	complete = true
	for _, o := range open {
		target, err := s.newest(s.readView(), o.exec, o.of.at-1)
		if err != nil {
			complete = false
			continue
		}
		if target != nil && !s.visible(target, o.of.at-1) {
			target = nil // an earlier tombstone ended it
		}
		if target != nil {
			target = &record{Kept: types.Kept{Exec: target.Exec, Left: target.Left, Definition: target.Definition, Status: target.Status, LeftAt: target.LeftAt}}
			all = append(all, deadCopy{o.of.at, target, o.of})
		}
		s.mu.Lock()
		if s.generation == generation { // otherwise a copy may have come or gone during the search
			o.of.target, o.of.resolved = target, true
		}
		s.mu.Unlock()
	}
	return all, complete
}

// invalidateTargets forces a new lookup for every tombstone whose target may be in one of the added or removed
// blocks. The caller holds mu.
func (s *Store) invalidateTargets(blocks []*block) {
	s.generation++
	for _, b := range blocks {
		i, _ := slices.BinarySearchFunc(s.spent, tombstone{exec: b.least}, compareTombstones)
		for ; i < len(s.spent) && s.spent[i].exec.Compare(b.most) <= 0; i++ {
			if b.mayHave(s.spent[i].exec) {
				s.addTombstone(s.spent[i])
			}
		}
	}
	for id, active := range s.tombstones {
		if slices.ContainsFunc(blocks, func(b *block) bool { return b.mayHave(id) }) {
			for _, f := range active {
				f.resolved, f.target, f.pinned = false, nil, false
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
	for id, active := range s.tombstones {
		active = slices.DeleteFunc(active, func(f *activeTombstone) bool {
			spent := f.resolved && f.target == nil
			if spent {
				s.spent = append(s.spent, tombstone{id, f.at})
			}
			return spent
		})
		if s.tombstones[id] = active; len(active) == 0 {
			delete(s.tombstones, id)
		}
	}
	if len(s.spent) > before {
		slices.SortFunc(s.spent, compareTombstones)
		s.spent = slices.Compact(s.spent)
	}
	s.spent = slices.DeleteFunc(s.spent, func(b tombstone) bool { return !keep.needs(b) })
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
				if err := (tombstone{key.exec, c.dead[key].by.at}).put(tx); err != nil {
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

// tombstonesOf returns the tombstones in a file that its replacement must hold.
func (s *Store) tombstonesOf(f *file, keep Retention) (needed []tombstone, err error) {
	err = f.view(func(tx *bbolt.Tx) error {
		return tx.Bucket(tombstoneRows).ForEach(func(k, _ []byte) error {
			if b, ok := parseTombstone(k); ok && keep.needs(b) {
				needed = append(needed, b)
			}
			return nil
		})
	})
	return needed, err
}

// tombstonesWithin returns the tombstones that were written in a range, and those that hide copies in that
// range.
func (s *Store) tombstonesWithin(r Range) (all []tombstone) {
	s.deadCopies()
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, active := range s.tombstones {
		for _, f := range active {
			if r.has(f.at) || f.target != nil && r.has(f.target.Left) {
				all = append(all, tombstone{id, f.at})
			}
		}
	}
	for _, b := range s.spent {
		if r.has(b.at) {
			all = append(all, b)
		}
	}
	slices.SortFunc(all, compareTombstones)
	return slices.Compact(all) // in order, so that the same part has the same bytes
}
