package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"sync"
	"time"

	"github.com/pawlhq/pawl/cluster/archive"
	"github.com/pawlhq/pawl/cluster/wal"
	"github.com/pawlhq/pawl/cluster/wire"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/syncx"
)

const (
	// eraseEvery is the longest time between the starts of two routine erasures. The log is cut
	// eraseDeadline after the start of the previous one at the latest, even if a member or the
	// backup is behind. The rest of the documented 24 hours is left for retries.
	eraseEvery    = 12 * time.Hour
	eraseDeadline = 18 * time.Hour
	// eraseCheck is how often a node checks whether an erasure is due or was requested elsewhere.
	eraseCheck = 10 * time.Second
	// eraseRetryMax bounds the delay after a failed erasure. The delay starts at eraseCheck.
	eraseRetryMax = 30 * time.Minute
	// erasePoll is the first interval at which a condition is checked again.
	erasePoll = 50 * time.Millisecond
	// purgeWait bounds the wait for State to purge deleted executions.
	purgeWait = time.Minute
	// backfillWait bounds the wait for missing history to arrive from other nodes.
	backfillWait = time.Minute
	// logReaderWait is how long a requested or overdue erasure waits for members and the backup.
	logReaderWait = 20 * time.Second
	// commitAttempts bounds the proposals of one command: a failover can lose a proposal.
	commitAttempts = 3

	erasureFile    = "erasure"
	erasureMagic   = "PAWLER01"
	erasureVersion = 1
)

var (
	errEraseSuperseded = errors.New("a newer erasure was requested")
	errPurgeUnfinished = fmt.Errorf("background work was still running after %s, so snapshots may keep parts of a very large deleted execution; erase again later", purgeWait)
)

// Eraser removes the bytes of deleted and expired executions from the log, snapshots, spill files
// and history of one node. It does so routinely and on request. Its methods may be called from any
// goroutine.
type Eraser struct {
	p        *Parts
	interval time.Duration // between routine erasures; it differs by node, so that they take turns
	wake     chan struct{} // capacity 1: an erasure was requested

	mu       sync.Mutex
	backedUp func() uint64 // nil without a continuous backup
	last     erasureRecord
	// requested is the highest index that an operator has asked any member to erase up to.
	requested uint64
	// failure is why the latest attempt failed, or nil. It answers requests up to failedIndex.
	failure     error
	failedIndex uint64
	warnings    []string // of the last completed erasure
}

// erasureRecord describes the last completed erasure. It is stored in the data directory.
type erasureRecord struct {
	Index     uint64 // data deleted up to this log index is erased; 0 before the first erasure
	Requested uint64 // see Eraser.requested
	Started   int64  // Unix milliseconds; before the first erasure, the first start of the node
}

// erasureRound is an erasure in progress. A retry continues it, so that repeated failures do not
// fill the disk with new log segments.
type erasureRound struct {
	started  time.Time
	index    uint64 // of the State whose deletions are erased
	purged   bool   // State had purged those executions before the log was rotated
	boundary wal.Boundary
	keep     uint64 // an entry after the boundary, which keeps the log from becoming empty
}

func newEraser(p *Parts) *Eraser {
	e := &Eraser{p: p, wake: make(chan struct{}, 1), interval: eraseEvery - time.Hour*time.Duration(p.Node[0])/math.MaxUint8}
	body, err := readSealed(p.cfg.FS, erasureFile, erasureMagic, erasureVersion)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		e.last.Started = time.Now().UnixMilli()
		err = e.save(e.last)
	case err == nil:
		err = wire.Unmarshal(body, &e.last)
	}
	if err != nil {
		e.last = erasureRecord{}
		p.deps.Log.Warn("the time of the last erasure is unknown, so an erasure is due", "err", err)
	}
	e.requested = e.last.Requested
	return e
}

// WaitForBackup makes erasures keep log entries until the continuous backup has saved them.
// backedUp returns the last saved index. It is called only while this node is the leader.
func (e *Eraser) WaitForBackup(backedUp func() uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.backedUp = backedUp
}

// run performs erasures until ctx ends.
func (e *Eraser) run(ctx context.Context) {
	tick := time.NewTicker(eraseCheck)
	defer tick.Stop()
	var round *erasureRound
	var retryAt time.Time
	var attempted uint64 // the highest request that an attempt has covered
	for delay := eraseCheck; ; {
		select {
		case <-tick.C:
			e.learnRequests(ctx)
		case <-e.wake:
		case <-ctx.Done():
			return
		}
		last, requested := e.progress()
		age := time.Since(time.UnixMilli(last.Started))
		due := requested > last.Index || age >= e.interval || age < -eraseEvery // or the clock was set back
		if !due || requested <= attempted && time.Now().Before(retryAt) {
			continue
		}
		attempted = requested
		var err error
		if round == nil || round.index < requested {
			round, err = e.begin(ctx)
		}
		if err == nil {
			err = e.finish(ctx, round)
		}
		switch {
		case err == nil:
			round, delay = nil, eraseCheck
		case errors.Is(err, errEraseSuperseded):
			syncx.Notify(e.wake)
		case ctx.Err() == nil:
			e.mu.Lock()
			e.failure, e.failedIndex = err, attempted
			e.mu.Unlock()
			e.p.deps.Log.Warn("erasure failed", "err", err, "retry", delay)
			retryAt, delay = time.Now().Add(delay), min(2*delay, eraseRetryMax)
		}
	}
}

func (e *Eraser) progress() (last erasureRecord, requested uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.last, e.requested
}

// request asks for the erasure of all data that was deleted up to a committed index.
func (e *Eraser) request(index uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if index > e.requested {
		e.requested = index
		syncx.Notify(e.wake)
	}
}

// begin waits until State has purged the deleted executions, and then rotates the log.
func (e *Eraser) begin(ctx context.Context) (*erasureRound, error) {
	r := &erasureRound{started: time.Now()}
	limited, cancel := context.WithTimeout(ctx, purgeWait)
	defer cancel()
	v, err := e.p.Reads.Linearizable(limited)
	if err != nil {
		return nil, fmt.Errorf("catch up with the leader: %w", err)
	}
	r.index = v.Index()
	v = e.awaitAgenda(limited, v)
	for own := range v.EachNamespace() {
		if !own.HasIdleKeys() {
			continue
		}
		if v, err = e.hashIdleKeys(ctx, own.Namespace()); err != nil {
			return nil, err
		}
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	r.purged = !v.More()
	if r.boundary, err = e.p.stores.log.Rotate(); err != nil {
		return nil, err
	}
	if r.keep, err = e.appendNoop(ctx); err != nil {
		return nil, err
	}
	return r, nil
}

// awaitAgenda returns the first View without background work, or the latest View when ctx ends.
func (e *Eraser) awaitAgenda(ctx context.Context, v fsm.View) fsm.View {
	for v.More() && syncx.Sleep(ctx, erasePoll) {
		v = e.p.Replica.View()
	}
	return v
}

// hashIdleKeys removes the keys of policies that no open work uses from State, and returns a View as awaitAgenda does.
func (e *Eraser) hashIdleKeys(ctx context.Context, n fsm.Namespace) (fsm.View, error) {
	ctx, cancel := context.WithTimeout(ctx, purgeWait)
	defer cancel()
	out, err := e.commit(ctx, fsm.NewCommand(n, &fsm.HashIdleKeys{}))
	if err == nil && out.Result.Rejection != nil {
		err = out.Result.Rejection
	}
	var v fsm.View
	if err == nil {
		v, err = e.p.Replica.At(ctx, out.Position.Index)
	}
	if err != nil {
		return v, fmt.Errorf("hash the keys of policies: %w", err)
	}
	return e.awaitAgenda(ctx, v), nil
}

// finish replaces the files that may hold deleted data. It cuts the log last, because that step
// may have to wait for other nodes.
func (e *Eraser) finish(ctx context.Context, r *erasureRound) error {
	scrubErr := e.p.Replica.scrubPages(ctx)
	mark := e.p.stores.spill.Mark()
	if err := e.replaceSnapshots(ctx); err != nil {
		return err
	}
	// A failure in these files must not keep the data in the log.
	filesErr := errors.Join(errors.Join(scrubErr, e.p.stores.spill.EraseUnread(ctx, mark), e.eraseHistory(ctx, r)), e.p.Archive.Erase(ctx, e.p.Replica.View()))
	warnings, err := e.awaitLogReaders(ctx, r)
	if err == nil {
		err = e.p.stores.log.EraseBefore(r.boundary, r.keep)
	}
	if err = errors.Join(filesErr, err); err != nil {
		return err
	}
	if err := e.p.pruneDataKeys(); err != nil {
		return err
	}
	_, requested := e.progress()
	record := erasureRecord{Index: r.index, Requested: min(requested, r.index), Started: r.started.UnixMilli()}
	if err := e.save(record); err != nil {
		return err
	}
	e.mu.Lock()
	e.last, e.warnings, e.failure = record, warnings, nil
	if !r.purged {
		e.failure, e.failedIndex = errPurgeUnfinished, r.index
		warnings = append([]string{errPurgeUnfinished.Error()}, warnings...)
	}
	e.mu.Unlock()
	e.p.deps.Log.Info("deleted data erased", "index", r.index, "took", time.Since(r.started).Round(time.Millisecond))
	for _, w := range warnings {
		e.p.deps.Log.Warn("erasure completed with a warning", "warning", w)
	}
	return nil
}

// replaceSnapshots takes two snapshots. The store keeps two and deletes all older ones, so the
// node still has a fallback if the newest snapshot is damaged.
func (e *Eraser) replaceSnapshots(ctx context.Context) error {
	const why = "deleted data is being erased"
	if err := e.p.Snapshots.take(ctx, why); err != nil {
		return fmt.Errorf("replace snapshots: %w", err)
	}
	if _, err := e.appendNoop(ctx); err != nil { // A snapshot at the same index would replace the first.
		return err
	}
	if err := e.p.Snapshots.take(ctx, why); err != nil {
		return fmt.Errorf("replace snapshots: %w", err)
	}
	return e.p.cfg.FS.SyncDir("raft/snap")
}

// eraseHistory rewrites the history files. A node with a gap in its history may lack tombstones,
// and then cannot tell which executions were deleted, so it first waits for the backfill.
func (e *Eraser) eraseHistory(ctx context.Context, r *erasureRound) error {
	limited, cancel := context.WithTimeout(ctx, backfillWait)
	defer cancel()
	own := func() archive.Status {
		e.p.Archive.Status() // Checks the files against the manifest again.
		return e.p.Archive.Holdings().Own()
	}
	status := own()
	for status.State != archive.Complete && syncx.Sleep(limited, 10*erasePoll) {
		status = own()
	}
	v, err := e.p.Replica.At(ctx, r.keep)
	if err == nil {
		err = e.p.Archive.Erase(ctx, v)
	}
	if err == nil && status.State != archive.Complete {
		err = fmt.Errorf("the history of this node is incomplete, so its files may keep deleted executions: %s", status)
	}
	return err
}

// appendNoop commits an entry that only advances the time of State, waits until this node has
// applied it, and returns its index. Every version of Pawl rejects an empty ExtendLeases without
// side effects, so this also works during a rolling upgrade.
func (e *Eraser) appendNoop(ctx context.Context) (index uint64, err error) {
	out, err := e.commit(ctx, &fsm.Command{Body: &fsm.ExtendLeases{}})
	if err != nil {
		return 0, err
	}
	_, err = e.p.Replica.At(ctx, out.Position.Index)
	return out.Position.Index, err
}

// commit proposes a command that is safe to repeat.
func (e *Eraser) commit(ctx context.Context, c *fsm.Command) (out fsm.Outcome, err error) {
	for range commitAttempts {
		if out, err = e.p.Proposer.Propose(ctx, c); err == nil {
			return out, nil
		}
	}
	return out, fmt.Errorf("append a log entry: %w", err)
}

// awaitLogReaders waits until no member and no backup needs the entries before r.keep. If the time
// runs out, it returns a warning for each reader that is still behind.
func (e *Eraser) awaitLogReaders(ctx context.Context, r *erasureRound) (warnings []string, err error) {
	soon := time.Now().Add(logReaderWait)
	for pause := erasePoll; ; pause = min(2*pause, time.Second) {
		e.learnRequests(ctx)
		last, requested := e.progress()
		if requested > r.index {
			return nil, errEraseSuperseded
		}
		age := time.Since(time.UnixMilli(last.Started))
		urgent := requested > last.Index || age >= eraseDeadline || age < 0
		// Only an operator's request skips members that are down. After a full restart they return soon.
		warnings = e.laggingReaders(ctx, r.keep, requested > last.Index)
		if len(warnings) == 0 || urgent && time.Now().After(soon) {
			return warnings, nil
		}
		if !syncx.Sleep(ctx, pause) {
			return nil, ctx.Err()
		}
	}
}

// laggingReaders describes the members and the backup that have not reached an index.
func (e *Eraser) laggingReaders(ctx context.Context, index uint64, skipUnreachable bool) (warnings []string) {
	st := e.p.Members.Status()
	for _, m := range st.Members {
		if !m.Self && m.Applied < index && (!skipUnreachable || e.p.Net.Connected(m.ID)) {
			warnings = append(warnings, fmt.Sprintf("node %s is behind and will catch up from a snapshot", m.ID))
		}
	}
	switch leader, err := e.ask(ctx, st.Leader, 0); {
	case err != nil:
		warnings = append(warnings, "the leader did not report the progress of the continuous backup, so point-in-time restore may have a gap")
	case leader.HasBackup && leader.BackedUp < index:
		warnings = append(warnings, "the continuous backup is behind, so point-in-time restore has a gap until its next full backup")
	}
	return warnings
}

func (e *Eraser) save(r erasureRecord) error {
	body, err := wire.Marshal(r)
	if err != nil {
		return err
	}
	return writeSealed(e.p.cfg.FS, erasureFile, erasureMagic, erasureVersion, body)
}
