package archive

import (
	"context"
	"errors"
	"time"

	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/internal/syncx"
)

// The first scrub begins scrubDelay after the start, and each further one scrubEvery after the last has ended.
const (
	scrubDelay = 5 * time.Second
	scrubEvery = time.Hour
)

// scrub verifies all blocks again and again, until ctx ends. A damaged block becomes a gap, which backfill repairs.
func (a *Archive) scrub(ctx context.Context) {
	for wait := scrubDelay; syncx.Sleep(ctx, wait); wait = scrubEvery {
		switch blocks, err := a.store.Scrub(ctx); {
		case err == nil:
			a.scrubbed.Store(time.Now().Unix())
			a.log.Debug("history scrubbed", "blocks", blocks)
		case ctx.Err() == nil && !errors.Is(err, history.ErrClosed):
			a.log.Warn("history scrub failed", "err", err)
		}
	}
}
