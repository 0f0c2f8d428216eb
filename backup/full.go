package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/types"
)

const (
	// minLogBytes is the least compressed log after which a full backup is due before the day ends.
	minLogBytes = 64 << 20
	// rewriteBytes bounds the outdated history that a full backup rewrites. The first one of each day
	// rewrites all of it. A busy cluster writes many full backups, and retains every version.
	rewriteBytes = 64 << 20
	// fullTimeout bounds one attempt at a full backup, and maxFullBackoff the wait before the next.
	fullTimeout    = 6 * time.Hour
	maxFullBackoff = 5 * time.Minute
)

// fullUpload is a full backup that is being written in the background.
type fullUpload struct {
	part   store.Part
	cancel context.CancelFunc
	done   chan struct{}
	err    error // valid after done is closed
}

// fullIsDue reports whether a full backup should start. It is called after the log was uploaded up to v.
func (s *session) fullIsDue(ctx context.Context, v fsm.View) bool {
	last, ok := s.timeline.NewestFull()
	if !ok || s.fullErr != nil {
		return v.Index() > 0
	}
	if index, ok := s.compactedEntry(last, v); ok {
		s.log.Info("the log was compacted before its upload, so a full backup follows", "index", index)
		return true
	}
	if label := s.encryptor().label(); label != "" && last.Encryption() != label {
		if v.Index() > last.To {
			return true
		}
		_ = s.node.Proposer.Tick(ctx) // a full backup needs an index of its own; the next step tries again
	}
	today := toTime(s.node.Clock.Present()).Truncate(s.day)
	switch {
	case s.repairable, s.timeline.LogBytesAfter(last) >= max(minLogBytes, last.Size):
		return true
	case !last.Time.Before(today):
		return false
	case toTime(v.Time()).Before(today) && v.LastLeft() > 0:
		// Archived executions expire by the time of the last entry, so an idle cluster needs a new one.
		_ = s.node.Proposer.Tick(ctx) // the next step tries again
		return false
	}
	return v.Index() > last.To
}

// compactedEntry returns the first index after a full backup that the store lacks, and reports whether
// the node has compacted that entry.
func (s *session) compactedEntry(full store.Part, v fsm.View) (index uint64, compacted bool) {
	index = s.timeline.Reach(full).To + 1
	if index > v.Index() {
		return index, false
	}
	_, err := s.node.ReadLog(index)
	return index, errors.Is(err, cluster.ErrCompacted)
}

// resetBackoffIfCompacted allows a full backup at once if the log was compacted before its upload, because
// no later entry can be restored without one. The backoff stays if the last full backup failed or was lost.
func (s *session) resetBackoffIfCompacted(v fsm.View) {
	last, ok := s.timeline.NewestFull()
	if !ok || s.fullErr != nil || last.To < s.fullIndex {
		return
	}
	if _, compacted := s.compactedEntry(last, v); compacted {
		s.nextFull, s.fullBackoff = time.Time{}, uploadInterval
	}
}

// reviewHistory checks that the listed objects cover the history that the newest full backup needs.
func (s *session) reviewHistory() {
	s.historyErr, s.repairable = nil, false
	last, ok := s.timeline.NewestFull()
	if !ok {
		return
	}
	var stored store.Coverage
	for _, h := range s.timeline.HistoryAsOf(last.To) {
		stored.Add(h.From, h.To)
	}
	v := s.node.Replica.View()
	var missing []history.Range
	for _, segment := range v.Manifest().Segments {
		if segment.Required() {
			for _, gap := range stored.Gaps(segment.From, min(segment.To, last.To)) {
				missing = append(missing, history.Range(gap))
			}
		}
	}
	if len(missing) == 0 {
		return
	}
	unavailable := s.unavailable(v, coverageOf(missing))
	s.repairable = slices.ContainsFunc(missing, func(r history.Range) bool { return !unavailable.Covers(r.From, r.To) })
	if s.historyErr = fmt.Errorf("in the newest full backup, %w", incomplete(missing)); !s.repairable {
		s.historyErr = fmt.Errorf("%w, and this node lacks them too", s.historyErr)
	}
}

// unavailable returns the ranges that the node cannot export, because they are missing or differ from
// the manifest. It checks only the segments that overlap the wanted ranges.
func (u *Uploader) unavailable(v fsm.View, wanted store.Coverage) store.Coverage {
	m := v.Manifest()
	m.Segments = slices.DeleteFunc(m.Segments, func(s types.Segment) bool { return !wanted.Overlaps(s.From, s.To) })
	return coverageOf(findMissing(u.node.Archive.Store(), m))
}

// startFull starts a full backup of the current State.
func (s *session) startFull(ctx context.Context) {
	release := s.node.Archive.Store().Hold(fullTimeout)
	v := s.node.Replica.View()
	last, _ := s.timeline.NewestFull()
	f := &fullUpload{part: s.timeline.NewPart(0, v.Index(), toTime(v.Time())), done: make(chan struct{})}
	e := s.encryptor() // one key for all objects of the full backup
	f.part.Name = store.EncryptedName(f.part.Name, e.label())
	stored, daily := s.timeline.HistoryAsOf(v.Index()), last.Time.Before(f.part.Time.Truncate(s.day))
	names := store.Timeline{Cluster: s.timeline.Cluster, Incarnation: s.timeline.Incarnation}
	ctx, f.cancel = context.WithTimeout(ctx, fullTimeout)
	s.full, s.fullIndex = f, f.part.To
	go func() {
		defer close(f.done)
		f.err = s.uploadHistory(ctx, e, names, v, stored, daily) // first, so that no full backup exists without it
		release()
		if f.err == nil && last.To != v.Index() { // a repair on an idle cluster needs only the history
			f.err = s.uploadState(ctx, e, f.part.Name, v)
		}
	}()
}

// finishFull takes the result of a full backup that has ended.
func (s *session) finishFull() {
	f := s.full
	if f == nil {
		return
	}
	select {
	case <-f.done:
	default:
		return
	}
	f.cancel()
	failedBefore := s.fullErr != nil
	s.full, s.nextList, s.fullErr = nil, time.Time{}, nil
	if f.err != nil {
		s.fullErr = fmt.Errorf("write a full backup: %w", f.err)
	} else {
		s.log.Info("full backup written", "index", f.part.To)
	}
	// A success also backs off, in case the store keeps losing objects. A quiet period resets the delay.
	if f.err == nil && (failedBefore || time.Since(s.nextFull) > 2*s.fullBackoff) {
		s.fullBackoff = uploadInterval
	}
	s.nextFull = time.Now().Add(s.fullBackoff)
	s.fullBackoff = min(2*s.fullBackoff, maxFullBackoff)
}

// uploadHistory uploads the history up to v that is not stored yet, and new versions of outdated parts.
// It skips the ranges that the node lacks, so that their stored versions stay in use.
func (u *Uploader) uploadHistory(ctx context.Context, e *Encryptor, names store.Timeline, v fsm.View, stored []store.HistoryPart, daily bool) error {
	if v.LastLeft() == 0 {
		return nil
	}
	h := u.node.Archive.Store()
	skip := reusable(h, v, stored, daily, e.label())
	for _, r := range u.unavailable(v, skip.Gaps(0, v.Index())) {
		skip.Add(r.From, r.To)
	}
	ranges := skip.Gaps(0, v.Index())
	for _, r := range ranges {
		err := exportLive(h, history.Range(r), v, func(p history.Part) error {
			o := names.NameHistory(store.HistoryPart{From: p.Range.From, To: p.Range.To, AsOf: v.Index(), Count: uint64(p.Executions())})
			name := store.EncryptedName(o.Name, e.label())
			if p.HasChunks() {
				return u.putStream(ctx, e, name, p.WriteObject)
			}
			return u.put(ctx, e, name, bytes.NewReader(p.Data))
		})
		if err != nil {
			return err
		}
	}
	for _, r := range u.unavailable(v, ranges) {
		if !skip.Covers(r.From, r.To) {
			return fmt.Errorf("the history of log entries %d to %d was damaged or erased during its upload", r.From+1, r.To)
		}
	}
	return nil
}

// reusable returns the ranges of the stored parts that need no new version. A past range of the log can
// only lose executions, so a part is outdated if its count has changed. A part with another encryption than
// label is always replaced, so that the new full backup needs only the current key.
func reusable(h *history.Store, v fsm.View, stored []store.HistoryPart, daily bool, label string) (keep store.Coverage) {
	var ranges []history.Range
	for _, p := range stored {
		ranges = append(ranges, history.Range{From: p.From, To: p.To})
	}
	counts := h.CountLive(ranges, v.Index(), v.Expiry().Expired)
	budget := int64(rewriteBytes)
	for i, p := range stored {
		// Rewriting an empty part merges it with its neighbours.
		outdated := p.AsOf == 0 || counts[i] != int(p.Count) || p.Count == 0 && p.Size < smallLogBytes
		rekey := label != "" && p.Encryption() != label
		if p.AsOf < v.Index() && (rekey || outdated && (daily || p.Size <= budget)) {
			budget -= p.Size
		} else {
			keep.Add(p.From, p.To)
		}
	}
	return keep
}

func (u *Uploader) uploadState(ctx context.Context, e *Encryptor, name string, v fsm.View) error {
	return u.putStream(ctx, e, name, func(w io.Writer) error {
		z := newCompressor(w)
		info := Info{Cluster: u.node.Cluster, Made: time.Now().UTC(), Version: u.version}
		return errors.Join(write(z, firstLine{Info: info}, v, nil), z.Close())
	})
}

// putStream uploads an object while produce writes it.
func (u *Uploader) putStream(ctx context.Context, e *Encryptor, name string, produce func(io.Writer) error) error {
	r, w := io.Pipe()
	var writing sync.WaitGroup
	writing.Go(func() { w.CloseWithError(produce(w)) }) // it ends at the latest when r is closed
	defer writing.Wait()
	defer r.Close()
	return u.put(ctx, e, name, r)
}
