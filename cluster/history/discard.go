package history

import (
	"errors"
	"slices"

	"go.etcd.io/bbolt"
)

// Cover marks the holes within a range as empty. It is for ranges that the manifest does not require.
func (s *Store) Cover(r Range) error {
	s.upkeep.Lock()
	defer s.upkeep.Unlock()
	for _, hole := range s.holes(r) {
		b := &block{head: head{span: hole}}
		if err := s.backfill([]*block{b}, []row{{from: hole.From, head: b.encode()}}, nil, nil); err != nil {
			return err
		}
	}
	return nil
}

// Discard deletes the executions that were archived within a range, which becomes a hole. Tombstones stay.
func (s *Store) Discard(r Range) error {
	s.upkeep.Lock()
	defer s.upkeep.Unlock()
	if err := s.seal(); err != nil {
		return err
	}
	for _, from := range s.sources(r) {
		if from.block == nil {
			continue // added after the call
		}
		if err := s.discardFrom(from.block, r); err != nil {
			return err
		}
	}
	return nil
}

// discardFrom replaces a block by its parts outside a range.
func (s *Store) discardFrom(b *block, r Range) error {
	var rest []*block
	var rows []row
	for _, span := range []Range{{b.span.From, r.From}, {r.To, b.span.To}} {
		if span.Empty() {
			continue
		}
		kept, h, err := s.rowsOf(b, span, nil)
		if err != nil {
			return err
		}
		rest, rows = append(rest, &block{head: h, file: b.file}), append(rows, kept)
	}
	if b.file != nil { // a temporary store has no file for empty blocks
		err := b.file.update(func(tx *bbolt.Tx) error {
			k := key(b.span.From)
			// The row among the damaged ones has Erase rewrite the file, whose free pages still hold the block.
			err := errors.Join(tx.Bucket(blockRows).Delete(k), tx.Bucket(termRows).Delete(k), tx.Bucket(headRows).Delete(k), tx.Bucket(damagedRows).Put(k, nil))
			for i := range rows {
				err = errors.Join(err, rows[i].put(b.file, tx))
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Contains(s.blocks, b) {
		return nil // it was found damaged meanwhile
	}
	s.blocks = slices.DeleteFunc(slices.Clone(s.blocks), func(o *block) bool { return o == b })
	for _, part := range rest {
		s.insert(part)
	}
	s.updateHoles()
	s.invalidateTargets([]*block{b})
	return nil
}
