package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/cluster/raftadapter"
	"github.com/pawlhq/pawl/meter"
)

const (
	// snapshotLook is how often it is looked whether a snapshot is due.
	snapshotLook = time.Second
	// snapshotAge is the age at which a small log is worth a snapshot, if it has
	// snapshotEntries at least.
	snapshotAge     = time.Hour
	snapshotEntries = 1_000
	// replayMost is how long a start may have to apply the log before a snapshot is worth more
	// than it costs, if no more than one snapshotShare-th of the time goes into writing them:
	// those of a large State take long.
	replayMost    = time.Second
	snapshotShare = 10
	// replayBusy is replayMost under load, when a snapshot competes with the entries for the CPU.
	replayBusy = 4 * time.Second
	// longShare is snapshotShare for a log that is long: a burst would else have one snapshot follow the other.
	longShare = 3
	// replayBehind is replayMost while timers are late: a snapshot would take a core from them, and be
	// outdated when they are through.
	replayBehind = 10 * time.Second
	// quietShare is how much of the time entries may take for one to be written sooner, as after a burst.
	quietShare = 0.1
	// snapshotRetryMin and snapshotRetryMax bound the wait after one that failed.
	snapshotRetryMin = 10 * time.Second
	snapshotRetryMax = 5 * time.Minute
	// lastFor bounds the snapshot of a node that stops, and giveUpFor how long it takes to
	// leave one that is not done by then.
	lastFor   = 8 * time.Second
	giveUpFor = 2 * time.Second
)

// errNoRoom leaves a snapshot out that would fill the disk, which ends a node.
var errNoRoom = errors.New("not enough disk space for a snapshot")

// Snapshots decides when State is written to a file, so that the log can be cut.
type Snapshots struct {
	raft    *raft.Raft
	store   raft.SnapshotStore
	replica *Replica
	space   *Space
	cfg     Config
	share   float64 // by which this node waits longer, so that not all write at once
	log     *slog.Logger

	failed  atomic.Int64
	retries atomic.Int64 // the failed attempts at the snapshot that is due
	cost    atomic.Int64 // nanoseconds that the last one took
	took    meter.Histogram
}

// Run takes snapshots when they are due, until ctx ends.
func (s *Snapshots) Run(ctx context.Context) error {
	tick := time.NewTicker(snapshotLook)
	defer tick.Stop()
	last, pause := time.Now(), snapshotRetryMin
	var notBefore time.Time
	var load applyLoad
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
		now := time.Now()
		if now.Before(notBefore) {
			continue
		}
		r := s.reckon(now.Sub(last))
		r.idle = load.idle(s.replica, quietShare)
		why := r.due()
		if why == "" {
			s.retries.Store(0) // for example, the leader has sent a snapshot
			continue
		}
		switch err := s.take(ctx, why); {
		case err == nil:
			last, pause = now, snapshotRetryMin
			s.retries.Store(0)
		case raftadapter.IsSnapshotPostponed(err):
			s.log.Info("snapshot postponed until the node has caught up", "index", s.replica.Applied(), "again", snapshotRetryMin)
			notBefore = now.Add(snapshotRetryMin)
		case ctx.Err() == nil:
			s.retries.Add(1)
			s.log.Warn("snapshot failed", "err", err, "again", pause)
			notBefore = now.Add(pause)
			pause = min(2*pause, snapshotRetryMax)
		}
	}
}

// reckoning is what speaks for a snapshot, and what it costs.
type reckoning struct {
	replay  time.Duration // that a start would take to apply the log behind the last one
	cost    time.Duration // that one takes to write
	age     time.Duration // of the last one
	entries int64         // of that log
	bytes   int64         // of that log
	limit   int64         // bytes from which on it is long
	most    int64         // bytes that it may have
	idle    bool          // nobody is in the way
	behind  bool          // timers or the agenda are left over
	scarce  bool          // the disk gets full
	share   float64       // by which this node waits longer
}

// due says why a snapshot should be taken now, nothing when none should.
func (r reckoning) due() string {
	later, replay := 1+r.share, replayMost
	if r.behind {
		replay = replayBehind
	} else if !r.idle {
		replay = replayBusy
	}
	switch limit := int64(float64(r.limit) * later); {
	case r.bytes >= limit && (r.idle || r.age >= longShare*r.cost || r.bytes >= r.most):
		return "the log reached its size limit"
	case r.replay >= time.Duration(float64(replay)*later) && (r.idle && 2*r.replay >= r.cost || r.age >= snapshotShare*r.cost):
		return "log replay would delay a restart"
	case r.age >= snapshotAge && r.entries >= snapshotEntries:
		return "the last snapshot is old"
	case r.bytes >= limit/4 && r.scarce:
		return "disk space is low"
	}
	return ""
}

// reckon looks at the node, whose last snapshot has an age.
func (s *Snapshots) reckon(age time.Duration) reckoning {
	newest := s.newest()
	return reckoning{
		replay: time.Duration(s.replica.work.Load()), cost: s.costs(newest), age: age,
		entries: s.replica.entries.Load(), bytes: s.replica.sinceSnap.Load(),
		limit: min(max(s.cfg.SnapshotMin, newest/2), s.cfg.SnapshotMax), most: s.cfg.SnapshotMax, share: s.share,
		scarce: s.space.Room().Disk != Ample, behind: s.replica.behind.Load(),
	}
}

// costs is how long a snapshot of a size takes: as the last one, or as a disk writes it.
func (s *Snapshots) costs(size int64) time.Duration {
	if took := s.cost.Load(); took > 0 {
		return time.Duration(took)
	}
	return time.Duration(float64(size) / float64(s.cfg.SnapshotRate) * float64(time.Second))
}

// newest is the size of the newest snapshot, 0 without one.
func (s *Snapshots) newest() int64 {
	if list, err := s.store.List(); err == nil && len(list) > 0 {
		return list[0].Size
	}
	return 0
}

// expected is about how large the next snapshot will be: as the last, and what was logged
// since, of which State keeps a part.
func (s *Snapshots) expected() int64 { return s.newest() + s.replica.sinceSnap.Load() }

// Take takes a snapshot now. A log without anything new needs none.
func (s *Snapshots) Take(ctx context.Context) error { return s.take(ctx, "requested explicitly") }

// take takes a snapshot, and logs when it begins and ends.
func (s *Snapshots) take(ctx context.Context, why string) error {
	if sp, err := s.cfg.FS.Space(); err == nil && sp.Free < uint64(s.expected()) {
		return errNoRoom
	}
	begun := time.Now()
	s.log.Info("snapshot started", "why", why, "index", s.replica.Applied(), "log", size(uint64(max(0, s.replica.sinceSnap.Load()))))
	done := make(chan error, 1)
	go func() { done <- s.raft.Snapshot().Error() }() // ends with raft's snapshot, or with raft
	select {
	case err := <-done:
		if errors.Is(err, raft.ErrNothingNewToSnapshot) {
			s.log.Info("snapshot skipped: no new entries")
			return nil
		}
		if err != nil {
			if !raftadapter.IsSnapshotPostponed(err) {
				s.failed.Add(1)
			}
			return fmt.Errorf("take snapshot: %w", err)
		}
		took := time.Since(begun)
		s.cost.Store(int64(took))
		s.took.Observe(took)
		s.tell(took)
		return nil
	case <-ctx.Done():
		s.replica.hurry.Store(true)
		select {
		case <-done:
		case <-time.After(giveUpFor):
		}
		return ctx.Err()
	}
}

func (s *Snapshots) tell(took time.Duration) {
	if list, err := s.store.List(); err == nil && len(list) > 0 {
		s.log.Info("snapshot written", "index", list[0].Index, "bytes", list[0].Size, "took", took.Round(time.Millisecond))
	}
}

// Last takes one for a node that stops, if that makes its next start quicker by more than it
// costs now.
func (s *Snapshots) Last(ctx context.Context) {
	since, cost := s.replica.sinceSnap.Load(), s.costs(s.expected())
	if since < s.cfg.SnapshotStop || cost > lastFor/2 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, lastFor)
	defer cancel()
	if err := s.take(ctx, "the node is shutting down"); err != nil {
		s.log.Info("no snapshot at shutdown: the next start replays more of the log", "err", err)
	}
}

// hurried is a sink that fails once the node cannot wait for it.
type hurried struct {
	io.Writer
	hurry *atomic.Bool
}

// Write writes, or says that there is no time.
func (h hurried) Write(p []byte) (int, error) {
	if h.hurry.Load() {
		return 0, errClosing
	}
	return h.Writer.Write(p)
}
