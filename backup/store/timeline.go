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

// Part is a full backup or a part of the log.
type Part struct {
	Object
	From uint64    // index of the first entry; 0 for a full backup
	To   uint64    // index of the last entry
	Time time.Time // of the last entry, to the millisecond
}

// Full reports whether the part is a full backup.
func (p Part) Full() bool { return p.From == 0 }

// Timeline lists the objects of one cluster in a store.
type Timeline struct {
	Cluster     string
	Incarnation uint8  // a restored cluster has a higher one than its source
	Fulls       []Part // sorted by index
	Logs        []Part // sorted by index
	History     []HistoryPart

	avoided []string
}

// Object names sort by incarnation, cluster, kind and index.
const (
	nameTime      = "20060102T150405.000Z"
	prefixPattern = `^(\d{3})-([0-9a-f]{32})/`
)

var (
	timelinePrefix = regexp.MustCompile(prefixPattern)
	partName       = regexp.MustCompile(`^(?:full|log-(\d{20}))-(\d{20})-(\d{8}T\d{6}\.\d{3}Z)\.gz$`)
)

// Prefix starts the names of all objects of the timeline.
func (l *Timeline) Prefix() string { return fmt.Sprintf("%03d-%s/", l.Incarnation, l.Cluster) }

// NewPart returns a part with its name. From is 0 for a full backup.
func (l *Timeline) NewPart(from, to uint64, at time.Time) Part {
	kind := "full"
	if from > 0 {
		kind = fmt.Sprintf("log-%020d", from)
	}
	name := fmt.Sprintf("%s%s-%020d-%s.gz", l.Prefix(), kind, to, at.UTC().Format(nameTime))
	return Part{Object: Object{Name: name}, From: from, To: to, Time: at}
}

// Timelines lists a store, highest incarnation first. It ignores foreign objects.
func Timelines(ctx context.Context, s Store) ([]Timeline, error) {
	objects, err := s.List(ctx, "")
	if err != nil {
		return nil, err
	}
	var all []Timeline
	for _, o := range objects {
		m := timelinePrefix.FindStringSubmatch(o.Name)
		if m == nil {
			continue
		}
		incarnation, err := strconv.ParseUint(m[1], 10, 8)
		if err != nil {
			continue
		}
		i := slices.IndexFunc(all, func(l Timeline) bool { return l.Cluster == m[2] && l.Incarnation == uint8(incarnation) })
		if i < 0 {
			i, all = len(all), append(all, Timeline{Cluster: m[2], Incarnation: uint8(incarnation)})
		}
		all[i].addObject(o)
	}
	all = slices.DeleteFunc(all, func(l Timeline) bool { return l.Len() == 0 })
	slices.SortFunc(all, func(a, b Timeline) int { return cmp.Compare(b.Prefix(), a.Prefix()) })
	return all, nil
}

// Load lists the timeline again.
func (l *Timeline) Load(ctx context.Context, s Store) error {
	objects, err := s.List(ctx, l.Prefix())
	if err != nil {
		return err
	}
	l.Fulls, l.Logs, l.History = nil, nil, nil
	for _, o := range objects {
		if !slices.Contains(l.avoided, o.Name) {
			l.addObject(o)
		}
	}
	return nil
}

// addObject adds an object under the prefix of the timeline, unless its name is foreign.
func (l *Timeline) addObject(o Object) {
	file, _ := splitName(o.Name[len(l.Prefix()):])
	if h, ok := parseHistoryName(file); ok {
		h.Object = o
		l.History = append(l.History, h)
		return
	}
	m := partName.FindStringSubmatch(file)
	if m == nil {
		return
	}
	n, ok := parseNumbers(m[1:3])
	at, err := time.Parse(nameTime, m[3])
	if ok && err == nil && n[0] <= n[1] && n[1] > 0 {
		l.Add(Part{Object: o, From: n[0], To: n[1], Time: at})
	}
}

// parseNumbers parses decimal numbers. An empty string is 0.
func parseNumbers(texts []string) (numbers []uint64, ok bool) {
	for _, text := range texts {
		n, err := strconv.ParseUint(cmp.Or(text, "0"), 10, 64)
		if err != nil {
			return nil, false
		}
		numbers = append(numbers, n)
	}
	return numbers, true
}

// Len returns the number of objects.
func (l *Timeline) Len() int { return len(l.Fulls) + len(l.Logs) + len(l.History) }

// Names returns the names of all objects, sorted.
func (l *Timeline) Names() (names []string) {
	for _, p := range slices.Concat(l.Fulls, l.Logs) {
		names = append(names, p.Name)
	}
	for _, h := range l.History {
		names = append(names, h.Name)
	}
	slices.Sort(names)
	return names
}

// Add records a part that is in the store. Adding it again changes nothing.
func (l *Timeline) Add(p Part) {
	list := &l.Logs
	if p.Full() {
		list = &l.Fulls
	}
	i, found := slices.BinarySearchFunc(*list, p, func(a, b Part) int {
		return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To), cmp.Compare(a.Name, b.Name))
	})
	if !found {
		*list = slices.Insert(*list, i, p)
	}
}

// Avoid drops a damaged object, and makes Load ignore it.
func (l *Timeline) Avoid(name string) {
	l.Drop(name)
	l.avoided = append(l.avoided, name)
}

// Drop records that an object was deleted. It leaves earlier copies of the lists unchanged.
func (l *Timeline) Drop(name string) {
	named := func(p Part) bool { return p.Name == name }
	l.Fulls, l.Logs = slices.DeleteFunc(slices.Clone(l.Fulls), named), slices.DeleteFunc(slices.Clone(l.Logs), named)
	l.History = slices.DeleteFunc(slices.Clone(l.History), func(h HistoryPart) bool { return h.Name == name })
}

// From returns start, followed by the log parts that continue it without a gap.
func (l *Timeline) From(start Part) []Part {
	path := []Part{start}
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

// Reach returns the last part of From(start).
func (l *Timeline) Reach(start Part) Part {
	path := l.From(start)
	return path[len(path)-1]
}

// NewestFull returns the full backup with the highest index, if there is any.
func (l *Timeline) NewestFull() (p Part, ok bool) {
	if len(l.Fulls) == 0 {
		return p, false
	}
	return l.Fulls[len(l.Fulls)-1], true
}

// LogBytesAfter returns the size of the log parts that continue a full backup.
func (l *Timeline) LogBytesAfter(full Part) (size int64) {
	for _, p := range l.From(full)[1:] {
		size += p.Size
	}
	return size
}

// Obsolete returns the names of the objects that no restore to a time after cutoff needs. The newest
// full backup is always needed. Full backups come first, so that an interrupted deletion never leaves
// one without its history.
func (l *Timeline) Obsolete(cutoff time.Time) (names []string) {
	if len(l.Fulls) == 0 {
		return nil
	}
	first := len(l.Fulls) - 1
	for first > 0 && l.Fulls[first].Time.After(cutoff) {
		first--
	}
	for _, p := range l.Fulls[:first] {
		names = append(names, p.Name)
	}
	// If the store has lost its older full backups, their log stays until the cutoff passes it.
	if oldest := l.Fulls[first]; !oldest.Time.After(cutoff) {
		for _, p := range l.Logs {
			if p.To <= oldest.To {
				names = append(names, p.Name)
			}
		}
	}
	return append(names, l.obsoleteHistory(l.Fulls[first:])...)
}
