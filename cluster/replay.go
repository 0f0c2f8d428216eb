package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"runtime/debug"
	"time"

	"github.com/hashicorp/raft"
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

// replayShare is the divisor of the heap limit for the entries that a replay reads ahead.
const replayShare = 32

// replayLog limits how far Raft reads ahead of the Replica after a restart. Raft queues up to 8,192 committed entries
// regardless of their size, and gate limits only the entries that arrive later.
type replayLog struct {
	*tap
	replica *Replica
	last    uint64 // the last index at startup
	budget  uint64 // bytes
}

func newReplayLog(logs *tap, r *Replica, last uint64) *replayLog {
	return &replayLog{tap: logs, replica: r, last: last, budget: uint64(debug.SetMemoryLimit(-1) / replayShare)}
}

// GetLog reads an entry. It waits only while a batch is being applied, so Raft can always assemble the next batch.
func (l *replayLog) GetLog(index uint64, entry *raft.Log) error {
	err := l.tap.GetLog(index, entry)
	for err == nil && index <= l.last {
		if at := l.replica.applying.Load(); at == 0 || index <= at || (index-at)*uint64(len(entry.Data)) <= l.budget {
			break
		}
		time.Sleep(backlogLook)
	}
	return err
}
