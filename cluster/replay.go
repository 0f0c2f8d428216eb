package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"time"
)

// replayTell is how often a start says how far it has applied the log.
const replayTell = 3 * time.Second

// replay is what a start finds in the log behind its snapshot. It is applied once there is a
// leader, who knows how much of it is committed.
type replay struct {
	from, to uint64 // indexes: of the snapshot, and of the last entry
	begun    time.Time
}

// left says how much is applied and, with what an entry took so far, how long the rest will take;
// nothing when that is little.
func (r *replay) left(applied uint64, each time.Duration) string {
	if applied+readyLag >= r.to {
		return ""
	}
	text := fmt.Sprintf("%d of %d entries are applied", applied-r.from, r.to-r.from)
	if each > 0 {
		rest := time.Duration(r.to-applied) * each
		text += fmt.Sprintf(", estimated time remaining: %s", max(time.Second, rest.Round(time.Second)))
	}
	return text
}

// run logs how it goes on until it is done, or ctx ends. While nothing moves it is silent:
// then a leader is missing.
func (r *replay) run(ctx context.Context, applied func() uint64, each func() time.Duration, log *slog.Logger) {
	tick := time.NewTicker(replayTell)
	defer tick.Stop()
	told := false
	for last := applied(); r.left(last, 0) != ""; {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		now := applied()
		if left := r.left(now, each()); left != "" && now > last {
			log.Info("applying the log", "so far", left)
			told = true
		}
		last = now
	}
	if told {
		log.Info("log applied", "entries", r.to-r.from, "since the start", time.Since(r.begun).Round(time.Millisecond))
	}
}
