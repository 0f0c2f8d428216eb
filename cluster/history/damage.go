package history

import (
	"errors"
	"slices"

	"go.etcd.io/bbolt"
)

// suspect is a file that a reader could not read, or a block in it, with what was wrong.
type suspect struct {
	file  *file
	block *block
	why   error
}

// suspect has the writer give up what could not be read: it alone knows what memory still has.
func (s *Store) suspect(f *file, b *block, why error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.suspects = append(s.suspects, suspect{f, b, why})
	s.stir()
}

func (s *Store) giveUp() (err error) {
	s.mu.Lock()
	suspects := s.suspects
	s.suspects = nil
	s.mu.Unlock()
	if len(suspects) == 0 {
		return nil
	}
	for _, it := range suspects {
		if it.block != nil {
			err = errors.Join(err, s.spoil(it.file, it.block, it.why))
		} else {
			err = errors.Join(err, s.setAside(it.file, it.why))
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tell()
	return err
}

// spoil makes a hole of a damaged block. Its row stays, under another name.
func (s *Store) spoil(f *file, b *block, why error) error {
	s.mu.Lock()
	known := slices.Contains(s.blocks, b)
	s.mu.Unlock()
	if !known {
		return nil // it was told twice, or the file has been written anew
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
	s.recount()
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

// setAside gives up a file that turned out to be damaged: what only it has is missing from now on,
// and what memory still has goes to another.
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
	s.recount()
	s.invalidateTargets(lost)
	err := s.lose(f.path, why)
	s.mu.Unlock()
	return errors.Join(err, f.close())
}

// close ends the use of a file; one that is damaged may not even close.
func (f *file) close() (err error) {
	defer f.rescue(&err, true)
	return f.db.Close()
}
