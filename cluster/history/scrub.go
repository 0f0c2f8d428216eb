package history

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/pawlhq/pawl/internal/syncx"
)

// A scrub reads scrubStep bytes and then waits for scrubPause: 4 MiB a second, or 14 GiB an hour.
const (
	scrubStep  = 1 << 20
	scrubPause = 250 * time.Millisecond
)

// Scrub reads every block and verifies its checksum. A damaged block becomes a hole. It returns the
// number of blocks that it read.
func (s *Store) Scrub(ctx context.Context) (read int, err error) {
	size := 0
	for _, b := range s.readView().blocks {
		if b.number == 0 {
			continue
		}
		err := s.readRow(b, blockRows, func(value []byte) error {
			size += len(value)
			return checkBlock(b.span.From, value)
		})
		if err != nil && !errors.As(err, new(*HoleError)) {
			return read, err
		}
		if read++; size < scrubStep {
			continue
		}
		size = 0
		b.file.releasePages()
		if !syncx.Sleep(ctx, scrubPause) {
			return read, ctx.Err()
		}
	}
	return read, nil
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
