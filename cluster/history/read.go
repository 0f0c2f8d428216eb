package history

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"

	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/fsm/types"
)

// readView is the content of a store at one moment. Its blocks are read from their files on demand.
type readView struct {
	blocks  []*block
	fresh   [][]*item
	missing []Range
	through uint64
}

func (s *Store) readView() readView {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := readView{blocks: s.blocks, fresh: make([][]*item, 0, len(s.batches)), missing: s.missing, through: s.last().span.To}
	for _, b := range s.batches {
		now.fresh = append(now.fresh, b.items)
	}
	return now
}

// Get returns an execution that was archived as of an index, or nil. If a hole makes the result uncertain, Get
// returns the known result together with a *HoleError. The caller owns the result, except for its Shared parts.
// The result may lack Terms and Key. It has no ReadChunk: use Chunk.
func (s *Store) Get(id types.ExecID, at uint64) (*types.Kept, error) {
	now := s.readView()
	found, err := s.newest(now, id, at)
	if err != nil {
		return nil, err
	}
	since := uint64(0)
	var kept *types.Kept
	if found != nil {
		since = found.Left
		if s.visible(found, at) {
			kept = found.own()
		}
	}
	if holes := clip(now.missing, Range{since, at}); len(holes) > 0 {
		return kept, holeError(holes)
	}
	return kept, nil
}

func (s *Store) holes(within Range) []Range {
	s.mu.Lock()
	defer s.mu.Unlock()
	return clip(s.missing, within)
}

// newest returns the latest copy of an execution that was archived up to an index.
func (s *Store) newest(now readView, id types.ExecID, at uint64) (last *record, err error) {
	for _, items := range now.fresh {
		for _, i := range items {
			if i.exec == id && i.left <= at {
				last = i.get()
			}
		}
	}
	var blocks []*block
	for _, g := range s.groups.of(now.blocks) {
		for i := 0; i < len(g.blocks) && g.mayHave(id); i++ {
			if b := g.blocks[i]; b.span.From < at && b.mayHave(id) {
				blocks = append(blocks, b)
			}
		}
	}
	for _, b := range slices.Backward(blocks) {
		if last != nil && b.span.To <= last.Left {
			break // only a backfilled block can be newer than the copy in memory
		}
		d, err := s.open(b)
		if err != nil {
			return nil, err
		}
		for i := range d.records {
			if r := &d.records[i]; r.Exec == id && r.Left <= at && (last == nil || r.Left > last.Left) {
				last = r
			}
		}
	}
	return last, nil
}

// visible reports whether readers at an index see a copy.
func (s *Store) visible(r *record, at uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.visibleLocked(r, at)
}

// isLive reports whether a copy has neither a tombstone as of an index nor expired.
func (s *Store) isLive(r *record, at uint64, expired Expired) bool {
	return s.visible(r, at) && !expired(r.Definition, r.Status, r.LeftAt)
}

// open reads the executions of a block. A block that is damaged becomes a hole, and the error is
// a *HoleError.
func (s *Store) open(b *block) (*decoded, error) {
	if d := s.cache.get(b); d != nil {
		return d, nil
	}
	if b.number == 0 {
		return &decoded{}, nil
	}
	d := &decoded{} // stays empty if the block has expired meanwhile
	err := s.readRow(b, blockRows, func(value []byte) (err error) {
		d, err = decodeRecords(b.span.From, value)
		return err
	})
	if err != nil {
		return nil, err
	}
	s.cache.put(b, d)
	return d, nil
}

// mayMatch reports whether the term filter of a block matches a search.
func (s *Store) mayMatch(b *block, any [][]uint64) (may bool, err error) {
	if len(any) == 0 || b.number == 0 {
		return b.number > 0, nil
	}
	err = s.readStoredRow(b, termRows, func(f *file, stored []byte) error {
		b.sound.Do(func() {
			value, _ := f.plaintext(termRows, b.span.From, stored) // nil after an error, which fails the check
			_, ok := stripChecksum(value, b.span.From)
			b.maybe = !ok
		})
		may = b.maybe || meets(any, f.termFilter(stored))
		return nil
	})
	return may, err
}

// readRow is readStoredRow for the plaintext of a row.
func (s *Store) readRow(b *block, rows []byte, show func(value []byte) error) error {
	return s.readStoredRow(b, rows, func(f *file, stored []byte) error {
		value, err := f.plaintext(rows, b.span.From, stored)
		if err != nil {
			return fmt.Errorf("the block after log index %d: %w", b.span.From, err)
		}
		return show(value)
	})
}

// readStoredRow passes a row of a block to show, and follows the block if its file was compacted. It does not call show
// if the block has expired meanwhile.
func (s *Store) readStoredRow(b *block, rows []byte, show func(f *file, stored []byte) error) error {
	return s.readStored(b, rows, key(b.span.From), show)
}

// readStored is readStoredRow for any key that belongs to the block.
func (s *Store) readStored(b *block, rows, rowKey []byte, show func(f *file, stored []byte) error) error {
	f := b.file
	for f != nil {
		var bad error
		err := f.view(func(tx *bbolt.Tx) error {
			var value []byte
			if bucket := tx.Bucket(rows); bucket != nil {
				value = bucket.Get(rowKey)
			}
			if value != nil {
				bad = show(f, value)
			} else if f == b.file {
				bad = errors.New("it does not exist")
			}
			return nil
		})
		switch damaged := (*guard.Damaged)(nil); {
		case errors.Is(err, berrors.ErrDatabaseNotOpen):
			s.mu.Lock()
			lost := f.gone
			f = f.next
			s.mu.Unlock()
			if lost {
				return &HoleError{Missing: b.span}
			}
			continue
		case errors.As(err, &damaged):
			s.suspect(f, nil, err)
			return &HoleError{Missing: b.span}
		case err != nil:
			return fmt.Errorf("read archived executions: %w", err)
		case bad != nil:
			s.suspect(f, b, f.damaged(bad.Error()))
			return &HoleError{Missing: b.span}
		}
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if errors.Is(s.failed, ErrClosed) {
		return ErrClosed
	}
	return nil
}
