package history

import (
	"errors"
	"slices"

	"go.etcd.io/bbolt"
)

// suspect is a file or block that a reader failed to read, with the error.
type suspect struct {
	file  *file
	block *block
	why   error
}

// suspect reports an unreadable file or block to the writer. Only the writer knows which data is still in memory.
func (s *Store) suspect(f *file, b *block, why error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.suspects = append(s.suspects, suspect{f, b, why})
	s.wakeWriter()
}

func (s *Store) handleSuspects() (err error) {
	s.mu.Lock()
	suspects := s.suspects
	s.suspects = nil
	s.mu.Unlock()
	if len(suspects) == 0 {
		return nil
	}
	for _, it := range suspects {
		if it.block != nil {
			err = errors.Join(err, s.markDamaged(it.file, it.block, it.why))
		} else {
			err = errors.Join(err, s.setAside(it.file, it.why))
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.notifyWaiters()
	return err
}

// markDamaged turns a damaged block into a hole. Its row moves to the bucket of damaged rows.
func (s *Store) markDamaged(f *file, b *block, why error) error {
	s.mu.Lock()
	known := slices.Contains(s.blocks, b)
	s.mu.Unlock()
	if !known {
		return nil // the block was reported twice, or its file has been compacted
	}
	err := s.change(f, func(tx *bbolt.Tx) error {
		k, rows := key(b.span.From), tx.Bucket(blockRows)
		if err := tx.Bucket(damagedRows).Put(k, slices.Clone(rows.Get(k))); err != nil {
			return err
		}
		return errors.Join(rows.Delete(k), tx.Bucket(termRows).Delete(k), tx.Bucket(headRows).Delete(k))
	})
	if err != nil {
		return s.setAside(f, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.blocks = slices.DeleteFunc(slices.Clone(s.blocks), func(o *block) bool { return o == b })
	s.damages++
	s.updateHoles()
	s.invalidateTargets([]*block{b})
	s.log.Error("a block of archived executions is damaged and must be copied from another node", "err", why, "from", b.span.From, "to", b.span.To)
	return nil
}

func (s *Store) change(f *file, do func(*bbolt.Tx) error) error {
	if s.readOnly {
		return nil
	}
	return f.update(do)
}

// setAside stops using a damaged file. Batches that are still in memory are written to another file, and the other
// blocks become holes.
func (s *Store) setAside(f *file, why error) error {
	s.mu.Lock()
	if f.gone {
		s.mu.Unlock()
		return nil
	}
	f.gone = true
	s.files = slices.DeleteFunc(slices.Clone(s.files), func(o *file) bool { return o == f })
	lost := slices.DeleteFunc(slices.Clone(s.blocks), func(b *block) bool { return b.file != f })
	s.blocks = slices.DeleteFunc(slices.Clone(s.blocks), func(b *block) bool { return b.file == f })
	if s.current == f {
		s.current = nil
	}
	for _, b := range s.batches {
		if b.file == f {
			s.waiting += b.stored.items
			s.unsaved += b.stored.bytes
			b.file, b.saved, b.stored = nil, b.span.From, stored{}
		}
	}
	s.updateHoles()
	s.invalidateTargets(lost)
	err := s.quarantine(f.path, why)
	s.mu.Unlock()
	return errors.Join(err, f.close())
}

// close closes the file. Closing a damaged file may fail.
func (f *file) close() (err error) {
	defer f.recoverDamage(&err, true)
	return f.db.Close()
}
