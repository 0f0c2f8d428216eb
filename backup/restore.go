package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm/types"
)

// maxRelists bounds how often one load lists the store again because a running leader has replaced
// or deleted an object.
const maxRelists = 100

// Load loads a store's backup up to a target. It passes each damaged or lost object to report, and
// works around it if other objects lead to the same result. An incomplete history is not an error:
// see Backup.Missing.
func Load(ctx context.Context, src store.Store, keys Keys, t store.Target, report func(problem error)) (*Backup, error) {
	all, err := store.Timelines(ctx, src)
	if err != nil {
		return nil, err
	}
	timeline, err := store.Choose(all, t)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", src, err)
	}
	if t.Index == 0 && t.Time.IsZero() {
		t.Index = timeline.Newest().To // a damaged last object must not lower the target
	}
	l := &loader{src: src, keys: keys, timeline: timeline, report: report, imported: map[string]bool{}}
	b, err := l.loadComplete(ctx, t)
	if err != nil {
		return nil, err
	}
	b.minIncarnation = all[0].Incarnation + 1
	return b, nil
}

// loader reads one timeline, which a leader may be changing at the same time.
type loader struct {
	src      store.Store
	keys     Keys
	timeline *store.Timeline
	report   func(problem error)
	relists  int
	imported map[string]bool // the history objects that were read, by name
}

// unreachableError means that the objects of a timeline do not lead to a target.
type unreachableError struct{ error }

// loadComplete is load with a second attempt: if history is missing, the log after an older full
// backup can produce it again.
func (l *loader) loadComplete(ctx context.Context, t store.Target) (*Backup, error) {
	b, err := l.load(ctx, t)
	if err != nil || len(b.Missing) == 0 {
		return b, err
	}
	for _, full := range l.timeline.Fulls {
		if full.To > b.Missing[0].From {
			l.timeline.Avoid(full.Name)
		}
	}
	replayed, err := l.load(ctx, store.Target{Index: b.Index})
	switch {
	case errors.As(err, new(unreachableError)), IsMissingKey(err):
		return b, nil
	case err != nil:
		return nil, errors.Join(err, b.Close())
	case len(replayed.Missing) > 0:
		return b, replayed.Close()
	}
	l.report(fmt.Errorf("%w; they were recovered from the log", b.Incomplete()))
	return replayed, b.Close()
}

// load loads the newest usable full backup before a target, and replays the log up to the target.
func (l *loader) load(ctx context.Context, t store.Target) (*Backup, error) {
	for {
		path, err := l.timeline.Path(t)
		if err != nil {
			return nil, unreachableError{fmt.Errorf("%s: %w", l.src, err)}
		}
		b, err := l.loadPath(ctx, path, t)
		if err == nil {
			return b, nil
		}
		if err = errors.Join(l.handle(ctx, err), b.Close()); err != nil {
			return nil, err
		}
	}
}

// loadPath may return a backup along with an error.
func (l *loader) loadPath(ctx context.Context, path []store.Part, t store.Target) (*Backup, error) {
	b, err := l.readFull(ctx, path[0])
	if err != nil {
		return b, err
	}
	b.Encrypted = path[0].Encryption() != ""
	if err := l.readHistory(ctx, b, store.Coverage{{To: b.Index}}); err != nil {
		return b, err
	}
	reached, err := l.replay(ctx, b, t)
	if err != nil {
		return b, err
	}
	if end := path[len(path)-1].To; reached < end && (t.Index == 0 || reached < t.Index) {
		return b, fmt.Errorf("the log after entry %d: %w", reached, fs.ErrNotExist)
	}
	return b, b.checkHistory()
}

// handle updates the timeline after a damaged or deleted object, and returns nil if the caller can retry.
func (l *loader) handle(ctx context.Context, err error) error {
	var damaged *damagedError
	switch {
	case errors.As(err, &damaged):
		l.report(damaged)
		l.timeline.Avoid(damaged.name)
		return nil
	case errors.Is(err, fs.ErrNotExist) && !errors.As(err, new(*localError)) && l.relists < maxRelists:
		l.relists++
		return l.timeline.Load(ctx, l.src)
	}
	return err
}

// readFull may return a backup along with an error.
func (l *loader) readFull(ctx context.Context, full store.Part) (b *Backup, err error) {
	err = l.fetch(ctx, full.Name, func(r io.Reader) (err error) {
		if b, err = readFile(r); err == nil && (b.Index != full.To || b.Cluster != l.timeline.Cluster) {
			err = fmt.Errorf("it is a backup of cluster %s at index %d", b.Cluster, b.Index)
		}
		return err
	})
	return b, err
}

// readHistory adds the history objects that overlap the wanted ranges to a full backup.
func (l *loader) readHistory(ctx context.Context, b *Backup, wanted store.Coverage) error {
	v := b.state.View()
	manifest := v.Manifest()
	for _, h := range l.timeline.HistoryCandidates(b.Index) {
		holes := coverageOf(b.history.Holes(v.LastLeft()))
		if !wanted.Overlaps(h.From, h.To) || !holes.Overlaps(h.From, h.To) || h.AsOf > b.Index && !canSubstitute(h, holes, manifest) {
			continue
		}
		err := l.fetch(ctx, h.Name, func(r io.Reader) error { return b.importObject(h, r) })
		l.imported[h.Name] = err == nil
		switch {
		case errors.As(err, new(*damagedError)):
			err = l.handle(ctx, err) // another version may fill the hole
		case IsMissingKey(err): // an older version with a retired key must not prevent the restore of the rest
			l.report(err)
			l.timeline.Avoid(h.Name)
			err = nil
		}
		if err != nil {
			return err
		}
	}
	return b.coverExpiredPrefix()
}

// canSubstitute reports whether a history object that is newer than a full backup may fill its holes.
// The object lacks the executions that were deleted or expired in between, so the manifest must be
// able to detect that.
func canSubstitute(h store.HistoryPart, holes store.Coverage, m types.Manifest) (useful bool) {
	for _, s := range m.Segments {
		if !s.Required() || !holes.Overlaps(max(s.From, h.From), min(s.To, h.To)) {
			continue
		}
		if s.Unverified || slices.ContainsFunc(s.Groups, func(g types.Group) bool { return g.Expiring && !g.Expired }) {
			return false
		}
		useful = true
	}
	return useful
}

func (b *Backup) importObject(h store.HistoryPart, r io.Reader) error {
	return history.ReadObject(r, func(p history.Part) error {
		if p.Range != (history.Range{From: h.From, To: h.To}) {
			return fmt.Errorf("it holds the history of entries %d to %d", p.Range.From+1, p.Range.To)
		}
		return local(b.history.Import(p))
	})
}

// replay applies the log after a full backup, up to a target or a gap. It returns the last index of
// the parts that it has read.
func (l *loader) replay(ctx context.Context, b *Backup, t store.Target) (reached uint64, err error) {
	reached = b.Index
	for parts := l.timeline.LogAfter(reached, t); len(parts) > 0; {
		err := l.fetch(ctx, parts[0].Name, func(r io.Reader) error { return b.replayPart(parts[0], r, t) })
		switch {
		case err == nil:
			reached, parts = parts[0].To, parts[1:]
		case !errors.Is(err, fs.ErrNotExist):
			return reached, err
		default: // the leader has replaced the part with a longer one
			if err := l.handle(ctx, err); err != nil {
				return reached, err
			}
			parts = l.timeline.LogAfter(reached, t)
		}
	}
	return reached, nil
}

// replayPart applies a log part, and compares the digest if the part has one.
func (b *Backup) replayPart(p store.Part, r io.Reader, t store.Target) error {
	info, entries, err := decodeLog(r)
	if err != nil {
		return err
	}
	if info.Cluster != b.Cluster || info.From != p.From || info.To != p.To {
		return fmt.Errorf("it holds entries %d to %d of cluster %s", info.From, info.To, info.Cluster)
	}
	if err := b.apply(entries, t); err != nil {
		return err
	}
	if got := b.Digest().String(); b.Index == p.To && info.Digest != "" && got != info.Digest {
		return fmt.Errorf("it leads to the digest %s, but the cluster had %s", got, info.Digest)
	}
	return nil
}
