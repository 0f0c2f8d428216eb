package store

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

var noon = time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)

// line makes one of a cluster; an entry was made each second from noon on. A part is FROM-TO, a full
// backup -TO.
func line(incarnation uint8, digit string, parts string) Timeline {
	l := Timeline{Cluster: strings.Repeat(digit, 32), Incarnation: incarnation}
	for _, text := range strings.Fields(parts) {
		var from, to uint64
		before, after, _ := strings.Cut(text, "-")
		fmt.Sscan(before, &from)
		fmt.Sscan(after, &to)
		at := noon.Add(time.Duration(to) * time.Second)
		_, p, ok := parse(Object{Name: l.Name(from, to, at), Size: int64(to - from)})
		if !ok || p.Time != at {
			panic(text)
		}
		l.Add(p)
	}
	return l
}

func told(path []Part) string {
	var out []string
	for _, p := range path {
		name := fmt.Sprint("-", p.To)
		if !p.Full() {
			name = fmt.Sprint(p.From, name)
		}
		out = append(out, name)
	}
	return strings.Join(out, " ")
}

func TestPathsLeadToAnIndexOrATime(t *testing.T) {
	at := func(seconds int) Target { return Target{Time: noon.Add(time.Duration(seconds) * time.Second)} }
	const whole = "-10 11-20 11-25 21-30 31-40 -35 41-50"
	for _, c := range []struct {
		parts  string
		target Target
		want   string
	}{
		{whole, Target{}, "-35 31-40 41-50"},
		{whole, Target{Index: 35}, "-35"},
		{whole, Target{Index: 10}, "-10"},
		{whole, Target{Index: 34}, "-10 11-25 21-30 31-40"},
		{whole, Target{Index: 25}, "-10 11-25"},
		{whole, Target{Index: 51}, "the backups end before that, with index 50, 2026-12-01T12:00:50Z"},
		{whole, at(20), "-10 11-25"},
		{whole, at(25), "-10 11-25 21-30"}, // more may have come at that time
		{whole, at(50), "-35 31-40 41-50"},
		{whole, at(51), "the backups end before that, with index 50, 2026-12-01T12:00:50Z"},
		{"-10 11-20 31-40 -35 41-50", Target{}, "-35 31-40 41-50"},
		{"-10 11-20 31-40 -35 41-50", Target{Index: 30}, "entries from 21 on are missing: one can go to index 20, 2026-12-01T12:00:20Z"},
		{"-10 11-20 31-40 -35 41-50", at(30), "entries from 21 on are missing"},
		{"-10 11-20 31-40", Target{}, "entries from 21 on are missing: one can go to index 20"},
	} {
		l := line(0, "a", c.parts)
		path, err := l.Path(c.target)
		got := told(path)
		if err != nil {
			got = err.Error()
		}
		if got != c.want && (err == nil || !strings.HasPrefix(got, c.want)) {
			t.Errorf("%s to %+v: got %s, want %s", c.parts, c.target, got, c.want)
		}
	}
}

func TestTheClusterThatBeganLastIsChosen(t *testing.T) {
	first, second, other := line(0, "a", "-10 11-40"), line(1, "b", "-30 31-35"), line(1, "c", "-30")
	for _, c := range []struct {
		lines  []Timeline
		target Target
		want   string
	}{
		{[]Timeline{second, first}, Target{}, second.Cluster},
		{[]Timeline{second, first}, Target{Index: 30}, second.Cluster},
		{[]Timeline{second, first}, Target{Index: 29}, first.Cluster},
		{[]Timeline{second, first}, Target{Index: 38, Cluster: first.Cluster}, first.Cluster},
		{[]Timeline{second, first}, Target{Time: noon.Add(20 * time.Second)}, first.Cluster},
		{[]Timeline{second, first}, Target{Time: noon}, "the first is of index 10, 2026-12-01T12:00:10Z"},
		{[]Timeline{second, first}, Target{Index: 29, Cluster: second.Cluster}, "the first is of index 30"},
		{[]Timeline{second, first}, Target{Cluster: other.Cluster}, "no full backup of the cluster ccc"},
		{[]Timeline{second, other, first}, Target{}, "name one with --cluster"},
		{[]Timeline{second, other, first}, Target{Index: 20}, first.Cluster},
		{nil, Target{}, "there are no backups"},
	} {
		got, err := Choose(c.lines, c.target)
		if err == nil && got.Cluster != c.want || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: got %v, %v, want %s", c.target, got, err, c.want)
		}
	}
}

func TestOnlyWhatNoRestoreNeedsIsStale(t *testing.T) {
	l := line(0, "a", "-10 11-20 21-30 -20 31-40 -40 41-50")
	for seconds, want := range map[int]string{0: "", 19: "", 20: "-10 11-20", 39: "-10 11-20", 40: "-10 -20 11-20 21-30 31-40", 1000: "-10 -20 11-20 21-30 31-40"} {
		if got := told(l.Stale(noon.Add(time.Duration(seconds) * time.Second))); got != want {
			t.Errorf("after %d seconds: got %s, want %s", seconds, got, want)
		}
	}
}
