package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/fsm"
)

const (
	// The store is listed again after listInterval, plus listIntervalPerObject for each of its objects.
	listInterval          = 30 * time.Second
	listIntervalPerObject = 5 * time.Millisecond
	// callTimeout bounds a listing, a deletion, or the upload of a log part.
	callTimeout = time.Minute
	// smallLogBytes is the size up to which a log part is replaced with a longer one, so that a quiet
	// cluster writes a few objects a day and not thousands.
	smallLogBytes = 256 << 10
)

// session is the state of an Uploader during one term. One goroutine uses it.
type session struct {
	*Uploader
	term       uint64
	idleLeader fsm.NodeID // the leader without a backup store; if set, the session only monitors

	timeline store.Timeline
	listed   bool // the last listing succeeded
	nextList time.Time
	obsolete []string   // objects to delete
	small    store.Part // the log part that the next one may replace
	current  time.Time  // see status
	index    uint64

	full        *fullUpload // nil unless one is running
	fullIndex   uint64      // of the last attempt
	fullErr     error       // of the last attempt
	fullBackoff time.Duration
	nextFull    time.Time // no attempt starts before
	historyErr  error     // the newest full backup lacks history
	repairable  bool      // this node has some of that history
}

func (u *Uploader) newSession(term uint64, idleLeader fsm.NodeID) *session {
	timeline := store.Timeline{Cluster: u.node.Cluster, Incarnation: u.node.Replica.View().Incarnation()}
	return &session{Uploader: u, term: term, idleLeader: idleLeader, timeline: timeline, fullBackoff: uploadInterval}
}

// close cancels a running full backup. s may be nil.
func (s *session) close() {
	if s != nil && s.full != nil {
		s.full.cancel()
		<-s.full.done
	}
}

// step brings the store up to date, except for a full backup, which runs in the background.
func (s *session) step(ctx context.Context) error {
	var monitorErr error
	if !s.idleLeader.IsZero() {
		monitorErr = fmt.Errorf("the leader, node %s, runs without --backup and writes no backups: restart it with that setting", s.idleLeader)
	}
	fullWasRunning := s.full != nil
	s.finishFull()
	if !time.Now().Before(s.nextList) {
		if err := s.list(ctx); err != nil {
			return joinLine(monitorErr, err)
		}
	}
	begin, v := time.Now(), s.node.Replica.View()
	defer s.measure(begin, v)
	if monitorErr != nil {
		return monitorErr
	}
	err := s.uploadLog(ctx, v)
	if !fullWasRunning { // The end of a full backup triggers a step, which must not start the next one.
		s.resetBackoffIfCompacted(v)
	}
	if s.full == nil && !begin.Before(s.nextFull) && s.fullIsDue(ctx, v) {
		s.startFull(ctx)
	}
	if err == nil {
		err = s.deleteObsolete(ctx)
	}
	if err != nil {
		s.nextList = time.Time{} // the contents of the store are uncertain
	}
	return joinLine(err, s.fullErr, s.historyErr)
}

// joinLine is errors.Join on one line, as /readyz needs it.
func joinLine(errs ...error) (all error) {
	for _, err := range errs {
		if all != nil && err != nil {
			all = fmt.Errorf("%w; %w", all, err)
		} else if err != nil {
			all = err
		}
	}
	return all
}

// list reads the timeline from the store. Later steps upload whatever is missing from it.
func (s *session) list(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	before := s.timeline.Names()
	err := s.timeline.Load(ctx, s.dst)
	if s.listed = err == nil; err != nil {
		return err
	}
	now := s.timeline.Names()
	lost := slices.DeleteFunc(before, func(name string) bool { _, found := slices.BinarySearch(now, name); return found })
	if len(lost) > 0 && s.idleLeader.IsZero() {
		s.log.Warn("objects have disappeared from the backup store", "count", len(lost), "first", lost[0])
	}
	s.nextList = time.Now().Add(listInterval + time.Duration(len(now))*listIntervalPerObject)
	s.reviewHistory()
	s.obsolete = s.timeline.Obsolete(toTime(s.node.Clock.Present()).Add(-s.keep))
	return nil
}

// measure determines how far a restore from the store would be behind v, which was current at a time.
func (s *session) measure(at time.Time, v fsm.View) {
	full, ok := s.timeline.NewestFull()
	if !ok {
		s.current, s.index = time.Time{}, 0
		return
	}
	end := s.timeline.Reach(full)
	s.current, s.index = at, end.To
	if end.To < v.Index() {
		behind := toTime(s.node.Clock.Present()).Sub(s.timeAfter(end, v))
		s.current = time.Now().Add(-max(behind, 0))
	}
}

// timeAfter returns the time of the first entry after a part. If the log no longer holds that entry, it
// returns the time of the part, which is earlier.
func (s *session) timeAfter(p store.Part, v fsm.View) time.Time {
	for index := p.To + 1; index <= v.Index(); index++ {
		l, err := s.node.ReadLog(index)
		if err != nil {
			break
		}
		if e, err := l.Decode(); err == nil && e != nil {
			return toTime(e.Time)
		}
	}
	return p.Time
}

// uploadLog uploads the entries between the oldest full backup and v that the store lacks and the node
// still has. No part spans a full backup, so that all earlier entries can be deleted with the previous one.
func (s *session) uploadLog(ctx context.Context, v fsm.View) error {
	var stored store.Coverage
	for _, p := range s.timeline.Logs {
		stored.Add(p.From-1, p.To)
	}
	var starts []uint64
	for _, p := range s.timeline.Fulls {
		starts = append(starts, p.To)
	}
	if s.full != nil {
		starts = append(starts, s.full.part.To)
	}
	slices.Sort(starts)
	end := v.Index()
	for _, start := range slices.Backward(starts) { // the newest entries matter most
		for _, gap := range stored.Gaps(start, end) {
			err := s.uploadRange(ctx, gap, start, v)
			if errors.Is(err, cluster.ErrCompacted) {
				break
			}
			if err != nil {
				return err
			}
		}
		end = min(end, start)
	}
	return nil
}

// uploadRange uploads a range of the log that follows the full backup at an index.
func (s *session) uploadRange(ctx context.Context, r store.Range, full uint64, v fsm.View) error {
	for r.From < r.To {
		replaced, extended := s.small, r
		if s.small = (store.Part{}); replaced.To == r.From && replaced.From > full {
			extended.From = replaced.From - 1
		}
		l, err := encodeLog(s.node, extended, v)
		if errors.Is(err, cluster.ErrCompacted) && extended != r {
			continue // the small part stays as it is
		}
		if err != nil {
			return err
		}
		p := s.timeline.NewPart(extended.From+1, l.to, toTime(l.time))
		e := s.encryptor()
		p.Name, p.Size = store.EncryptedName(p.Name, e.label()), int64(len(l.data))
		call, cancel := context.WithTimeout(ctx, callTimeout)
		err = s.put(call, e, p.Name, bytes.NewReader(l.data))
		cancel()
		if err != nil {
			return err
		}
		s.timeline.Add(p)
		if l.rawBytes <= smallLogBytes {
			s.small = p
		}
		if extended != r {
			if err := s.delete(ctx, replaced.Name); err != nil {
				return err
			}
		}
		r.From = p.To
	}
	return nil
}

// deleteObsolete spreads a large cleanup over several steps, so that it does not delay the log.
func (s *session) deleteObsolete(ctx context.Context) error {
	for deadline := time.Now().Add(uploadInterval / 2); len(s.obsolete) > 0 && time.Now().Before(deadline); {
		if err := s.delete(ctx, s.obsolete[0]); err != nil {
			return err
		}
		s.obsolete = s.obsolete[1:]
	}
	return nil
}

func (s *session) delete(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if err := s.dst.Delete(ctx, name); err != nil {
		return fmt.Errorf("delete an obsolete object: %w", err)
	}
	s.timeline.Drop(name)
	return nil
}
