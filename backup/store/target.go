package store

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// Target is the point to which a restore goes: an index, the last entry up to a time, or the newest
// entry if both are zero.
type Target struct {
	Cluster string // empty selects the most recently restored cluster that reaches back far enough
	Index   uint64
	Time    time.Time
}

// Beyond reports whether an entry comes after the target.
func (t Target) Beyond(index uint64, at time.Time) bool {
	return t.Index > 0 && index > t.Index || !t.Time.IsZero() && at.After(t.Time)
}

// Reached reports whether a restore needs nothing after p.
func (t Target) Reached(p Part) bool {
	return t.Index > 0 && p.To >= t.Index || !t.Time.IsZero() && p.Time.After(t.Time)
}

// String describes the end of a part.
func (p Part) String() string {
	return fmt.Sprintf("index %d, %s", p.To, p.Time.Format(time.RFC3339Nano))
}

// Choose selects the timeline of a target from the result of Timelines. It fails if the choice is
// ambiguous, and never replaces a cluster that has lost its full backups with an older one.
func Choose(all []Timeline, t Target) (*Timeline, error) {
	var chosen, tooNew *Timeline
	for i := range all {
		l := &all[i]
		switch first := l.oldest(); {
		case t.Cluster != "" && l.Cluster != t.Cluster:
		case t.Beyond(first.To, first.Time):
			tooNew = l
		case chosen == nil && len(l.Fulls) == 0:
			return nil, l.NoFullBackup(len(all) > 1 && t.Cluster == "")
		case chosen == nil:
			chosen = l
		case len(l.Fulls) > 0 && l.Incarnation == chosen.Incarnation:
			return nil, fmt.Errorf("there are backups of the unrelated clusters %s and %s: name one with --cluster", chosen.Cluster, l.Cluster)
		case l.Newest().Time.After(chosen.oldest().Time):
			return nil, fmt.Errorf("cluster %s was still writing (up to %s) after cluster %s had started from a backup (up to %s): name one with --cluster",
				l.Cluster, l.Newest(), chosen.Cluster, chosen.Newest())
		}
	}
	switch {
	case chosen != nil:
		return chosen, nil
	case tooNew != nil:
		return nil, fmt.Errorf("the backups do not reach back that far: the first is of %s", tooNew.oldest())
	case len(all) > 0:
		return nil, fmt.Errorf("there is no full backup of the cluster %s", t.Cluster)
	}
	return nil, errors.New("there are no backups")
}

// NoFullBackup returns the error for a timeline without a full backup. With others, it points out that
// another cluster can be selected.
func (l *Timeline) NoFullBackup(others bool) error {
	hint := ""
	if others {
		hint = "; select another cluster with --cluster"
	}
	return fmt.Errorf("there is no full backup of the cluster %s, so its %d other objects cannot be restored%s", l.Cluster, l.Len(), hint)
}

// oldest returns the first full backup, or the first log part if there is none.
func (l *Timeline) oldest() Part {
	switch {
	case len(l.Fulls) > 0:
		return l.Fulls[0]
	case len(l.Logs) > 0:
		return l.Logs[0]
	}
	return Part{}
}

// Newest returns the part with the highest index, even if no full backup leads to it.
func (l *Timeline) Newest() (p Part) {
	for _, o := range slices.Concat(l.Fulls, l.Logs) {
		if o.To > p.To {
			p = o
		}
	}
	return p
}

// Path returns the full backup and the log parts that lead to a target. The last part may contain
// entries beyond the target.
func (l *Timeline) Path(t Target) ([]Part, error) {
	furthest, newest := Part{}, l.Newest()
	if t.Index > newest.To || t.Time.After(newest.Time) {
		return nil, fmt.Errorf("the backups end before that, with %s", newest)
	}
	for _, full := range slices.Backward(l.Fulls) {
		if t.Beyond(full.To, full.Time) {
			continue
		}
		path := l.From(full)
		if i := slices.IndexFunc(path, t.Reached); i >= 0 {
			return path[:i+1], nil
		}
		end := path[len(path)-1]
		if end.To == newest.To { // the target is the newest entry, or no entry is later than its time
			return path, nil
		}
		if end.To > furthest.To {
			furthest = end
		}
	}
	if furthest.To == 0 {
		return nil, errors.New("no usable full backup is at or before the target")
	}
	return nil, fmt.Errorf("entries from %d on are missing: a restore can go up to %s", furthest.To+1, furthest)
}

// LogAfter returns the log parts that continue after an index, up to a target.
func (l *Timeline) LogAfter(index uint64, t Target) []Part {
	if t.Index > 0 && index >= t.Index {
		return nil
	}
	path := l.From(Part{To: index})[1:]
	if i := slices.IndexFunc(path, t.Reached); i >= 0 {
		path = path[:i+1]
	}
	return path
}
