package store

import (
	"fmt"
	"slices"
	"time"
)

// Target says how far a restore goes: to an index, to the last entry up to a time, or, when both are
// zero, to the newest entry.
type Target struct {
	Cluster string // empty for the one that began last of those that reach back far enough
	Index   uint64
	Time    time.Time
}

// Beyond reports whether an entry comes behind the target.
func (t Target) Beyond(index uint64, at time.Time) bool {
	return t.Index > 0 && index > t.Index || !t.Time.IsZero() && at.After(t.Time)
}

// Reached reports whether nothing behind a part can be wanted.
func (t Target) Reached(p Part) bool {
	return t.Index > 0 && p.To >= t.Index || !t.Time.IsZero() && p.Time.After(t.Time)
}

// Choose finds the line that a target is in.
func Choose(lines []Timeline, t Target) (*Timeline, error) {
	var found []*Timeline
	for i := range lines {
		l := &lines[i]
		if t.Cluster != "" && l.Cluster != t.Cluster || len(l.Fulls) == 0 || t.Beyond(l.Fulls[0].To, l.Fulls[0].Time) {
			continue
		}
		if len(found) == 0 || found[0].Incarnation == l.Incarnation {
			found = append(found, l)
		}
	}
	switch {
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return nil, fmt.Errorf("there are backups of clusters %s and %s, neither of which began with one of the other: name one with --cluster", found[0].Cluster, found[1].Cluster)
	case len(lines) == 0:
		return nil, fmt.Errorf("there are no backups")
	}
	for _, l := range slices.Backward(lines) { // the oldest first
		if len(l.Fulls) > 0 && (t.Cluster == "" || t.Cluster == l.Cluster) {
			return nil, fmt.Errorf("the backups do not reach back that far: the first is of index %d, %s", l.Fulls[0].To, l.Fulls[0].Time.Format(time.RFC3339Nano))
		}
	}
	return nil, fmt.Errorf("there is no full backup of the cluster %s", t.Cluster)
}

// Newest is the part with the newest entry, whether or not anything leads there.
func (l *Timeline) Newest() (p Part) {
	for _, o := range slices.Concat(l.Fulls, l.Logs) {
		if o.To > p.To {
			p = o
		}
	}
	return p
}

// Path lists what leads to a target: a full backup, then parts of the log. Of the last one entries may
// be beyond the target.
func (l *Timeline) Path(t Target) ([]Part, error) {
	last, most := Part{}, l.Newest()
	if t.Index > most.To || t.Time.After(most.Time) {
		return nil, fmt.Errorf("the backups end before that, with index %d, %s", most.To, most.Time.Format(time.RFC3339Nano))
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
		if end.To == most.To { // the newest is wanted, or nothing came after the time
			return path, nil
		}
		if end.To > last.To {
			last = end
		}
	}
	if last.To == 0 {
		return nil, fmt.Errorf("no full backup leads there")
	}
	return nil, fmt.Errorf("entries from %d on are missing: one can go to index %d, %s", last.To+1, last.To, last.Time.Format(time.RFC3339Nano))
}

// Behind lists the parts of the log that follow an index, up to a target.
func (l *Timeline) Behind(index uint64, t Target) []Part {
	if t.Index > 0 && index >= t.Index {
		return nil
	}
	path := l.From(Part{To: index})[1:]
	if i := slices.IndexFunc(path, t.Reached); i >= 0 {
		path = path[:i+1]
	}
	return path
}
