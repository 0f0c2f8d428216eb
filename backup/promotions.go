package backup

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/fsm"
)

// BuildShare is the percentage of an application's new executions that a build receives.
type BuildShare struct {
	Build   string `json:"build"`
	Percent int    `json:"percent"`
	// Namespace is empty for the default namespace. It is a number with the prefix # if the restored cluster lacks it.
	Namespace string `json:"namespace,omitempty"`
}

// Promotion is a promotion of a build that a restore undoes. If Build is the name of an application, that application has
// taken or released names.
type Promotion struct {
	BuildShare
	Cluster string    `json:"cluster"`
	Index   uint64    `json:"index"`
	Time    time.Time `json:"time"`
	// Unconfirmed means that its log entry was not replayed, so the cluster may have rejected it.
	Unconfirmed bool `json:"unconfirmed,omitempty"`

	position  int // of its command in the entry
	namespace fsm.Namespace
}

// LogGap is a range of log entries that could not be read. It includes both ends.
type LogGap struct {
	Cluster string `json:"cluster"`
	First   uint64 `json:"first"`
	Last    uint64 `json:"last"`
}

// PromotionReport describes the effect of a restore on builds.
type PromotionReport struct {
	// Restored lists the current builds and the canaries of the restored cluster.
	Restored []BuildShare `json:"restored"`
	// Undone lists the later promotions, oldest first. It is complete up to KnownUntil, except for the entries in Gaps.
	Undone     []Promotion `json:"undone"`
	KnownUntil time.Time   `json:"knownUntil"`
	Gaps       []LogGap    `json:"gaps,omitempty"`
	// Namespaces lists the namespaces of the restored cluster other than the default one.
	Namespaces []string `json:"namespaces,omitempty"`

	names map[fsm.Namespace]string
}

// Promotions returns a report that has no information about the time after the backup. See PromotionReport.Search.
func (b *Backup) Promotions() *PromotionReport {
	r := &PromotionReport{Restored: []BuildShare{}, Undone: []Promotion{}, KnownUntil: b.Made}
	r.names = map[fsm.Namespace]string{}
	for v := range b.state.View().EachNamespace() {
		if name := v.NamespaceInfo().Name; v.Namespace() != fsm.DefaultNamespace {
			r.names[v.Namespace()], r.Namespaces = name, append(r.Namespaces, name)
		}
		for _, x := range v.Builds("") {
			if x.Percent > 0 {
				r.Restored = append(r.Restored, BuildShare{x.Name, x.Percent, r.names[v.Namespace()]})
			}
		}
	}
	return r
}

// Search adds the promotions that a store has after a restore point, including those of clusters that were restored
// later. It reads the log after that point, and replays it up to the last promotion. The replay needs as much memory as
// a restore, so close the backup first. Search fails only if it cannot list the store; it records unreadable objects in Gaps.
func (r *PromotionReport) Search(ctx context.Context, src store.Store, keys Keys, point Info) error {
	all, err := store.Timelines(ctx, src)
	if err != nil {
		return err
	}
	own := slices.IndexFunc(all, func(l store.Timeline) bool { return l.Cluster == point.Cluster })
	if own < 0 {
		return errors.New("the store no longer has the backups of cluster " + point.Cluster)
	}
	for i := own; i >= 0; i-- { // from the oldest cluster to the newest
		timeline, after := &all[i], point.Index
		if i != own {
			if timeline.Incarnation == all[own].Incarnation || len(timeline.Fulls) == 0 { // It is unrelated, or unusable.
				continue
			}
			after = timeline.Fulls[0].To
		}
		newest := timeline.Newest()
		l := &loader{src: src, keys: keys, timeline: timeline, report: func(error) {}}
		found, gaps := l.scanPromotions(ctx, after, newest.To)
		r.Undone, r.Gaps = append(r.Undone, l.confirmPromotions(ctx, found)...), append(r.Gaps, gaps...)
		if newest.Time.After(r.KnownUntil) {
			r.KnownUntil = newest.Time
		}
	}
	for i := range r.Undone {
		if p := &r.Undone[i]; p.namespace != fsm.DefaultNamespace {
			p.Namespace = cmp.Or(r.names[p.namespace], "#"+strconv.Itoa(int(p.namespace)))
		}
	}
	return nil
}

// scanPromotions returns the unconfirmed promotions in a range of the log, and the entries that it could not read.
func (l *loader) scanPromotions(ctx context.Context, after, last uint64) (found []Promotion, gaps []LogGap) {
	var parts []store.Part
	for after < last {
		if len(parts) == 0 {
			parts = l.timeline.LogAfter(after, store.Target{})
		}
		if len(parts) == 0 {
			end := last
			if i := slices.IndexFunc(l.timeline.Logs, func(p store.Part) bool { return p.From > after+1 }); i >= 0 {
				end = l.timeline.Logs[i].From - 1
			}
			gaps, after = append(gaps, LogGap{l.timeline.Cluster, after + 1, end}), end
			continue
		}
		inPart, err := l.readPromotions(ctx, parts[0], after)
		switch {
		case err == nil:
			found, after, parts = append(found, inPart...), parts[0].To, parts[1:]
		case l.handle(ctx, err) == nil: // The timeline has changed, and another part may have the same entries.
			parts = nil
		default:
			return found, append(gaps, LogGap{l.timeline.Cluster, after + 1, last})
		}
	}
	return found, gaps
}

func (l *loader) readPromotions(ctx context.Context, p store.Part, after uint64) (found []Promotion, err error) {
	err = l.fetch(ctx, p.Name, func(r io.Reader) error {
		_, entries, err := decodeLog(r)
		for _, e := range entries {
			if err == nil && e.Index > after {
				found, err = appendPromotions(found, l.timeline.Cluster, e)
			}
		}
		return err
	})
	return found, err
}

// appendPromotions appends the promotion commands of a log entry as unconfirmed promotions.
func appendPromotions(list []Promotion, clusterID string, l cluster.LogEntry) ([]Promotion, error) {
	e, err := l.Decode()
	if err != nil || e == nil {
		return list, err
	}
	for i, c := range e.Commands {
		if share, ok := promotedBy(c.Body); ok {
			list = append(list, Promotion{BuildShare: share, namespace: c.Stamp.Namespace,
				Cluster: clusterID, Index: l.Index, Time: toTime(e.Time), Unconfirmed: true, position: i})
		}
	}
	return list, nil
}

// promotedBy returns the subject of a command of "pawl build promote".
func promotedBy(body fsm.Body) (share BuildShare, ok bool) {
	switch c := body.(type) {
	case *fsm.PromoteBuild:
		return BuildShare{Build: c.Build, Percent: int(c.Percent)}, true
	case *fsm.ChangeApplication:
		return BuildShare{Build: c.Name, Percent: 100}, c.Take || len(c.Release) > 0
	}
	return BuildShare{}, false
}

// confirmPromotions replays the log, and omits the promotions that were rejected or changed nothing. A promotion stays
// unconfirmed if the replay fails.
func (l *loader) confirmPromotions(ctx context.Context, found []Promotion) (undone []Promotion) {
	var b *Backup
	defer func() { _ = b.Close() }() // It has only temporary files.
	var failedFrom string            // the full backup from which a replay has failed
	for _, p := range found {
		path, err := l.timeline.Path(store.Target{Index: p.Index - 1})
		if err != nil || path[0].Name == failedFrom {
			undone = append(undone, p)
			continue
		}
		if b == nil || path[0].To > b.Index {
			_, b = b.Close(), nil
			b, err = l.readFull(ctx, path[0])
			err = errors.Join(err, b.closeHistory())
		}
		if err == nil {
			_, err = l.replay(ctx, b, store.Target{Index: p.Index})
		}
		if err != nil || b.Index != p.Index {
			_, b, failedFrom = b.Close(), nil, path[0].Name
		} else if res := b.results[p.position]; res.Rejection != nil || res.Repeated {
			continue
		} else {
			p.Unconfirmed = false
		}
		undone = append(undone, p)
	}
	return undone
}
