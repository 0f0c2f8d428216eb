package store

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"
)

// Part is an object with entries of a cluster: a full backup, or a part of its log; or with executions
// that left State behind the entry From up to that at To.
type Part struct {
	Object
	History bool
	From    uint64    // the first entry; 0 for a full backup, which has all up to To
	To      uint64    // the last one
	Time    time.Time // of the last one, in milliseconds
}

// Full reports whether a part is a full backup.
func (p Part) Full() bool { return p.From == 0 && !p.History }

// Timeline is what a place has of one cluster.
type Timeline struct {
	Cluster     string
	Incarnation uint8  // one that began with a backup has a higher one than the cluster of that
	Fulls       []Part // by index, as Logs
	Logs        []Part
	History     []Part

	useless []string
}

// nameTime is how names tell a time.
const nameTime = "20060102T150405.000Z"

// partName is the name of a part: incarnation and cluster, then kind, indexes and time, so that names
// of one kind are in the order of their entries.
var partName = regexp.MustCompile(`^(\d{3})-([0-9a-f]{32})/(?:full|log-(\d{20}))-(\d{20})-(\d{8}T\d{6}\.\d{3}Z)\.gz$`)

// historyName is the name of a part with ended executions. It tells no time: what they are needed for is
// said by State.
var historyName = regexp.MustCompile(`^(\d{3})-([0-9a-f]{32})/ended-(\d{20})-(\d{20})\.part$`)

// HistoryName gives a part with ended executions its name.
func (l *Timeline) HistoryName(from, to uint64) string {
	return fmt.Sprintf("%sended-%020d-%020d.part", l.Prefix(), from, to)
}

// Prefix begins the names of all parts of a line.
func (l *Timeline) Prefix() string { return fmt.Sprintf("%03d-%s/", l.Incarnation, l.Cluster) }

// Name gives a part its name.
func (l *Timeline) Name(from, to uint64, at time.Time) string {
	kind := "full"
	if from > 0 {
		kind = fmt.Sprintf("log-%020d", from)
	}
	return fmt.Sprintf("%s%s-%020d-%s.gz", l.Prefix(), kind, to, at.UTC().Format(nameTime))
}

// parse reads the name of a part; false for any other.
func parse(o Object) (l Timeline, p Part, ok bool) {
	m := partName.FindStringSubmatch(o.Name)
	if m == nil {
		m = historyName.FindStringSubmatch(o.Name)
		p.History = m != nil
	}
	if m == nil {
		return l, p, false
	}
	incarnation, err := strconv.ParseUint(m[1], 10, 8)
	p.Object, l.Cluster, l.Incarnation = o, m[2], uint8(incarnation)
	p.From, _ = strconv.ParseUint(m[3], 10, 64) // nothing for a full one
	var numbers, times error
	p.To, numbers = strconv.ParseUint(m[4], 10, 64)
	if !p.History {
		p.Time, times = time.Parse(nameTime, m[5])
	}
	return l, p, err == nil && numbers == nil && times == nil && p.From <= p.To && p.To > 0
}

// Timelines gives what a place has, of the cluster that began last first. Names that are none of parts are
// left out.
func Timelines(ctx context.Context, p Store) ([]Timeline, error) {
	objects, err := p.List(ctx, "")
	if err != nil {
		return nil, err
	}
	var lines []Timeline
	for _, o := range objects {
		l, part, ok := parse(o)
		if !ok {
			continue
		}
		i := slices.IndexFunc(lines, func(x Timeline) bool { return x.Prefix() == l.Prefix() })
		if i < 0 {
			i, lines = len(lines), append(lines, l)
		}
		lines[i].Add(part)
	}
	slices.SortFunc(lines, func(a, b Timeline) int { return cmp.Compare(b.Prefix(), a.Prefix()) })
	return lines, nil
}

// Load replaces what is noted of the line by what the place has, but for what is of no use.
func (l *Timeline) Load(ctx context.Context, p Store) error {
	objects, err := p.List(ctx, l.Prefix())
	if err != nil {
		return err
	}
	l.Fulls, l.Logs, l.History = nil, nil, nil
	for _, o := range objects {
		if _, part, ok := parse(o); ok && !slices.Contains(l.useless, o.Name) {
			l.Add(part)
		}
	}
	return nil
}

// Add notes a part that is in the place.
func (l *Timeline) Add(p Part) {
	list := &l.Logs
	switch {
	case p.History:
		list = &l.History
	case p.Full():
		list = &l.Fulls
	}
	i, _ := slices.BinarySearchFunc(*list, p, func(a, b Part) int { return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To)) })
	*list = slices.Insert(*list, i, p)
}

// Avoid does without an object that is of no use, also after Load.
func (l *Timeline) Avoid(name string) {
	l.Drop(name)
	l.useless = append(l.useless, name)
}

// Drop notes that an object is gone.
func (l *Timeline) Drop(name string) {
	gone := func(p Part) bool { return p.Name == name }
	l.Fulls, l.Logs = slices.DeleteFunc(slices.Clone(l.Fulls), gone), slices.DeleteFunc(slices.Clone(l.Logs), gone)
	l.History = slices.DeleteFunc(slices.Clone(l.History), gone)
}

// From lists the parts that lead from a full backup on, itself first, as far as no entry is missing.
func (l *Timeline) From(full Part) []Part {
	path := []Part{full}
	for i := 0; ; {
		end := path[len(path)-1].To
		next := Part{To: end}
		for ; i < len(l.Logs) && l.Logs[i].From <= end+1; i++ {
			if l.Logs[i].To > next.To {
				next = l.Logs[i]
			}
		}
		if next.To == end {
			return path
		}
		path = append(path, next)
	}
}

// End is the last part of what leads on from the newest full backup; none without one.
func (l *Timeline) End() (p Part, ok bool) {
	if len(l.Fulls) == 0 {
		return p, false
	}
	path := l.From(l.Fulls[len(l.Fulls)-1])
	return path[len(path)-1], true
}

// Since is the size of the log behind the newest full backup.
func (l *Timeline) Since() (size int64) {
	if len(l.Fulls) > 0 {
		for _, p := range l.From(l.Fulls[len(l.Fulls)-1])[1:] {
			size += p.Size
		}
	}
	return size
}

// Stale lists what no restore to a time after before needs. The newest full backup, and what follows
// it, are never among that.
func (l *Timeline) Stale(before time.Time) (old []Part) {
	i := len(l.Fulls) - 1
	for i > 0 && l.Fulls[i].Time.After(before) {
		i--
	}
	if i <= 0 {
		return nil
	}
	old = slices.Clone(l.Fulls[:i])
	for _, p := range l.Logs {
		if p.To <= l.Fulls[i].To {
			old = append(old, p)
		}
	}
	return old
}
