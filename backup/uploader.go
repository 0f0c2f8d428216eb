package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"sync"
	"time"

	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/meter"
)

const (
	// uploadInterval is how often new log entries are uploaded. It is the recovery point objective.
	uploadInterval = 5 * time.Second
	// startupGrace is how long a new leader reports nothing while it has not found a usable backup.
	startupGrace = 2 * uploadInterval
	// finishTimeout is how long a stopping leader waits for the store.
	finishTimeout = 5 * time.Second
	// warnInterval is how often a lasting failure is logged.
	warnInterval = time.Minute
)

// Uploader keeps a backup store up to date while its node is the leader. It only reads applied
// entries, so a failing store blocks nothing, and two nodes that both believe they lead write
// compatible objects. While the leader has no backup store, the Uploader of a follower monitors its
// own. Check, Metrics and Saved may be called from any goroutine.
type Uploader struct {
	node    *cluster.Parts
	dst     store.Store
	keep    time.Duration
	day     time.Duration // see SetFullInterval
	version string
	log     *slog.Logger

	keys       *keyring.Source // nil if the objects are not encrypted
	recipients []string

	mu     sync.Mutex
	status status
}

// status describes the store, as far as this node knows it.
type status struct {
	since   time.Time // when the node became responsible for the store; zero while it is not
	current time.Time // when a restore would last have lost nothing; zero if unknown or never
	index   uint64    // the newest entry that can be restored
	err     error
}

// NewUploader returns an Uploader for a node. It deletes the objects that no restore to a time within
// keep needs.
func NewUploader(node *cluster.Parts, dst store.Store, keep time.Duration, version string, log *slog.Logger) *Uploader {
	return &Uploader{node: node, dst: dst, keep: keep, day: 24 * time.Hour, version: version, log: log.With("store", dst.String())}
}

// SetFullInterval replaces the day between two full backups, for tests. It must be called before Run.
func (u *Uploader) SetFullInterval(d time.Duration) { u.day = d }

// SetEncryption makes the Uploader encrypt objects with the primary cluster key, and for the result of
// ParseRecipients. It must be called before Run.
func (u *Uploader) SetEncryption(keys *keyring.Source, recipients []string) {
	u.keys, u.recipients = keys, recipients
}

func (u *Uploader) encryptor() *Encryptor { return NewEncryptor(u.keys, u.recipients) }

// put encrypts and stores an object.
func (u *Uploader) put(ctx context.Context, e *Encryptor, name string, r io.Reader) error {
	r, err := e.encrypt(r)
	if err != nil {
		return err
	}
	return u.dst.Put(ctx, name, r)
}

// Run works until ctx ends.
func (u *Uploader) Run(ctx context.Context) {
	tick := time.NewTicker(uploadInterval)
	defer tick.Stop()
	var s *session
	defer func() { s.close() }()
	var warned time.Time
	for {
		var fullDone <-chan struct{}
		if s = u.sessionForRole(s); s != nil {
			if err := s.step(ctx); ctx.Err() == nil {
				warned = u.publish(s, err, warned)
			}
			if s.full != nil {
				fullDone = s.full.done
			}
		}
		select {
		case <-tick.C:
		case <-fullDone:
		case <-ctx.Done():
			return
		}
	}
}

// sessionForRole returns s while it matches the role of the node. Otherwise it closes s, and returns a
// new session, or nil if another node is responsible for the store.
func (u *Uploader) sessionForRole(s *session) *session {
	term, leads := u.node.Leadership.Current()
	var want *session
	if leads {
		want = u.newSession(term, fsm.NodeID{})
	} else if leader := u.node.Members.LeaderWithoutBackups(); !leader.IsZero() {
		want = u.newSession(0, leader)
	}
	if s != nil && want != nil && s.term == want.term && s.idleLeader == want.idleLeader {
		return s
	}
	s.close()
	u.mu.Lock()
	defer u.mu.Unlock()
	if want == nil {
		u.status = status{}
	} else if s == nil {
		u.status = status{since: time.Now()}
	}
	return want
}

// publish updates the status and logs a failure. It returns the time of the last warning.
func (u *Uploader) publish(s *session, err error, warned time.Time) time.Time {
	u.mu.Lock()
	failedBefore := u.status.err != nil
	if s.listed { // otherwise the age keeps growing from its last known value
		u.status.current, u.status.index = s.current, s.index
	}
	u.status.err = err
	u.mu.Unlock()
	switch {
	case err != nil && (!failedBefore || time.Since(warned) >= warnInterval):
		u.log.Warn("backups are not up to date", "err", err)
		return time.Now()
	case err == nil && failedBefore:
		u.log.Info("backups have resumed")
	}
	return warned
}

// Finish uploads the newest entries before a leader stops. It is called after Run has returned.
func (u *Uploader) Finish(ctx context.Context) {
	term, leads := u.node.Leadership.Current()
	if !leads {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, finishTimeout)
	defer cancel()
	s := u.newSession(term, fsm.NodeID{})
	err := s.list(ctx)
	if err == nil {
		err = s.uploadLog(ctx, u.node.Replica.View())
	}
	if err != nil {
		u.log.Warn("the newest entries are not in the backup store", "err", err)
	}
}

// Saved returns the newest index that this node knows to be restorable from the store.
func (u *Uploader) Saved() uint64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.status.index
}

// report returns the status with its effective error, and false if the node has nothing to report.
func (u *Uploader) report() (status, bool) {
	u.mu.Lock()
	s := u.status
	u.mu.Unlock()
	age := time.Since(s.current)
	switch {
	case s.since.IsZero(), s.err == nil && s.current.IsZero() && time.Since(s.since) < startupGrace:
		return s, false
	case s.err != nil:
	case s.current.IsZero():
		s.err = errors.New("no usable full backup was found in the store yet")
	case age > callTimeout:
		s.err = errors.New("the upload is slow or the store does not respond")
	}
	return s, true
}

// Check returns the reason why the store is not up to date or not complete, if this node is
// responsible for it.
func (u *Uploader) Check() error {
	s, ok := u.report()
	switch {
	case !ok || s.err == nil:
		return nil
	case s.current.IsZero():
		return fmt.Errorf("not up to date: %w", s.err)
	case time.Since(s.current) < startupGrace:
		return s.err
	}
	return fmt.Errorf("not up to date since %s: %w", s.current.UTC().Format(time.RFC3339), s.err)
}

// Metrics returns the backup metrics, if this node is responsible for the store. u may be nil.
func (u *Uploader) Metrics() []meter.Sample {
	if u == nil {
		return nil
	}
	s, ok := u.report()
	if !ok {
		return nil
	}
	age, healthy := math.Inf(1), 0.0
	if !s.current.IsZero() {
		age = time.Since(s.current).Seconds()
	}
	if s.err == nil {
		healthy = 1
	}
	return []meter.Sample{meter.BackupAge.Is(age), meter.BackupIndex.Is(float64(s.index)), meter.BackupHealthy.Is(healthy)}
}
