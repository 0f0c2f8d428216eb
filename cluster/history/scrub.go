package history

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/klauspost/compress/s2"

	"github.com/pawlhq/pawl/internal/syncx"
)

// A scrub reads scrubStep bytes and then waits for scrubPause: 4 MiB a second, or 14 GiB an hour.
const (
	scrubStep  = 1 << 20
	scrubPause = 250 * time.Millisecond
)

// maxScrubDecoded is the size up to which a scrub decodes a block to find its chunks. Larger blocks were written by
// binaries that had no chunks.
const maxScrubDecoded = 64 << 20

// Scrub reads every block and chunk, and verifies its checksum. A damaged block becomes a hole. It returns the
// number of blocks that it read.
func (s *Store) Scrub(ctx context.Context) (read int, err error) {
	size := 0
	for _, b := range s.readView().blocks {
		if b.number == 0 {
			continue
		}
		pace := func(bytes int) error {
			if size += bytes; size < scrubStep {
				return nil
			}
			size = 0
			b.file.releasePages()
			syncx.Sleep(ctx, scrubPause)
			return ctx.Err()
		}
		if err := s.scrubBlock(b, pace); err != nil && !errors.As(err, new(*HoleError)) && !errors.Is(err, ErrNoChunk) {
			return read, err
		}
		read++
	}
	return read, nil
}

func (s *Store) scrubBlock(b *block, pace func(bytes int) error) error {
	d, size := &decoded{}, 0
	err := s.readRow(b, blockRows, func(value []byte) (err error) {
		size = len(value)
		if plain, _ := s2.DecodedLen(value); plain > maxScrubDecoded {
			return checkBlock(b.span.From, value)
		}
		d, err = decodeRecords(b.span.From, value)
		return err
	})
	if err = cmp.Or(pace(size), err); err != nil {
		return err
	}
	return s.verifyChunks(b, chunkSetsOf(d.records...), pace)
}

// verifyChunks reads chunks of a block, and calls pace after each.
func (s *Store) verifyChunks(b *block, sets chunkSets, pace func(bytes int) error) error {
	for id := range sets.ids() {
		chunk, err := s.chunksOf(b)(id)
		if err = cmp.Or(err, pace(len(chunk))); err != nil {
			return err
		}
	}
	return nil
}

// RestoreDeleted writes the files again that were deleted from the directory while the store had them
// open, and returns their number. Without that their history would be missing after the next start.
func (s *Store) RestoreDeleted(keep Retention) (restored int, err error) {
	if s.dir == "" || s.readOnly {
		return 0, nil
	}
	s.upkeep.Lock()
	defer s.upkeep.Unlock()
	s.mu.Lock()
	files := s.files
	s.mu.Unlock()
	for _, f := range files {
		if _, err := os.Stat(f.path); !errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := s.makeDir(); err != nil {
			return restored, err
		}
		if err := s.rewrite(f, keep); err != nil {
			return restored, err
		}
		restored++
	}
	return restored, nil
}
