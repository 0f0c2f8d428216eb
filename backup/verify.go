package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Verify checks that a timeline can be restored, with its history, to every index that its full
// backups and their logs reach, and to its newest entry. It passes each problem to report, including
// each range that needs a missing key. The result is the backup at the newest entry, or nil if that cannot be restored. An error means that
// the check could not be finished.
func Verify(ctx context.Context, src store.Store, keys Keys, timeline store.Timeline, report func(problem error)) (*Backup, error) {
	if len(timeline.Fulls) == 0 {
		report(timeline.NoFullBackup(false))
		return nil, nil
	}
	v := &verifier{loader: loader{src: src, keys: keys, timeline: &timeline, report: report, imported: map[string]bool{}}}
	defer v.setReplayed(nil)
	fulls, newest := timeline.Fulls, timeline.Newest()
	for i, full := range fulls {
		next := fulls[min(i+1, len(fulls)-1)]
		switch err := v.verifyRange(ctx, full, next.To); {
		case IsMissingKey(err):
			report(err)
			v.setReplayed(nil)
			v.checked = nil
		case err != nil:
			return nil, err
		}
	}
	v.setReplayed(nil)
	v.relists = 0
	b, err := v.load(ctx, store.Target{Index: newest.To})
	switch {
	case errors.As(err, new(unreachableError)), IsMissingKey(err):
		report(fmt.Errorf("the newest entry, %d, cannot be restored: %w", newest.To, err))
		return nil, nil
	case err == nil && !v.incomplete && len(b.Missing) > 0:
		report(fmt.Errorf("at index %d, %w", b.Index, b.Incomplete()))
	}
	return b, err
}

type verifier struct {
	loader
	replayed   *Backup             // State after the log of the previous full backup, without history
	checked    []store.HistoryPart // the history of the previous full backup, if that was complete
	incomplete bool                // the previous full backup was reported as incomplete
}

// verifyRange checks a full backup, and replays its log up to the index of the next one.
func (v *verifier) verifyRange(ctx context.Context, full store.Part, next uint64) error {
	v.relists = 0
	// The full backup leaves the timeline if it is damaged, or if the leader deletes it.
	for slices.Contains(v.timeline.Fulls, full) {
		b, err := v.readFull(ctx, full)
		if err == nil {
			err = v.verifyHistory(ctx, b, full)
		}
		if err = errors.Join(err, b.closeHistory()); err != nil {
			if err := errors.Join(v.handle(ctx, err), b.Close()); err != nil {
				return err
			}
			continue
		}
		if v.replayed != nil && v.replayed.Index == b.Index && v.replayed.Digest() != b.Digest() {
			v.report(fmt.Errorf("%s: the log before it leads to a different State", full.Name))
		}
		v.setReplayed(b)
		break
	}
	if v.replayed == nil {
		return nil
	}
	if _, err := v.replay(ctx, v.replayed, store.Target{Index: next}); err != nil {
		v.setReplayed(nil)
		return v.handle(ctx, err)
	}
	return nil
}

// setReplayed replaces the replayed State, and deletes the temporary files of the previous one.
func (v *verifier) setReplayed(b *Backup) {
	_ = v.replayed.Close() // A leftover file does not affect the result.
	v.replayed = b
}

// verifyHistory checks the history of a full backup against its manifest. Consecutive full backups
// share most objects, so it first tries to download only those that are new.
func (v *verifier) verifyHistory(ctx context.Context, b *Backup, full store.Part) error {
	changed, wanted := v.changedSegments(b)
	if err := v.readHistory(ctx, b, wanted); err != nil {
		return err
	}
	if len(findMissing(b.history, changed)) > 0 { // the tombstones in other objects may explain the difference
		if err := v.readHistory(ctx, b, store.Coverage{{To: b.Index}}); err != nil {
			return err
		}
		b.Missing = findMissing(b.history, b.state.View().Manifest())
	}
	v.checked, v.incomplete = v.timeline.HistoryAsOf(b.Index), len(b.Missing) > 0
	if v.incomplete {
		v.checked = nil
		v.report(fmt.Errorf("%s: %w", full.Name, b.Incomplete()))
	}
	// A backup file with its own history proves nothing about the objects.
	v.checked = slices.DeleteFunc(v.checked, func(h store.HistoryPart) bool { return !v.imported[h.Name] })
	return nil
}

// changedSegments returns the segments of a full backup that depend on an unchecked object or on none,
// and the ranges that must be downloaded to check them and the objects.
func (v *verifier) changedSegments(b *Backup) (changed types.Manifest, wanted store.Coverage) {
	known := map[string]bool{}
	for _, h := range v.checked {
		known[h.Name] = true
	}
	var checked, unchecked store.Coverage
	for _, h := range v.timeline.HistoryAsOf(b.Index) {
		if known[h.Name] {
			checked.Add(h.From, h.To)
		} else {
			unchecked.Add(h.From, h.To)
			wanted.Add(h.From, h.To)
		}
	}
	changed = b.state.View().Manifest()
	changed.Segments = slices.DeleteFunc(changed.Segments, func(s types.Segment) bool {
		return checked.Covers(s.From, s.To) && !unchecked.Overlaps(s.From, s.To)
	})
	for _, s := range changed.Segments {
		wanted.Add(s.From, s.To)
	}
	return changed, wanted
}
