package store

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/jepsen/seed"
)

var noon = time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)

// line builds the timeline of a cluster that wrote one entry per second from noon. In parts, FROM-TO is a log part
// and -TO is a full backup.
func line(incarnation uint8, digit string, parts string) Timeline {
	l := Timeline{Cluster: strings.Repeat(digit, 32), Incarnation: incarnation}
	for _, text := range strings.Fields(parts) {
		var from, to uint64
		before, after, _ := strings.Cut(text, "-")
		fmt.Sscan(before, &from)
		fmt.Sscan(after, &to)
		at := noon.Add(time.Duration(to) * time.Second)
		l.addObject(l.NewPart(from, to, at).Object)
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
		{whole, at(25), "-10 11-25 21-30"}, // the next part may have more entries with that time
		{whole, at(50), "-35 31-40 41-50"},
		{whole, at(51), "the backups end before that, with index 50, 2026-12-01T12:00:50Z"},
		{"-10 11-20 31-40 -35 41-50", Target{}, "-35 31-40 41-50"},
		{"-10 11-20 31-40 -35 41-50", Target{Index: 30}, "entries from 21 on are missing: a restore can go up to index 20, 2026-12-01T12:00:20Z"},
		{"-10 11-20 31-40 -35 41-50", at(30), "entries from 21 on are missing"},
		{"-10 11-20 31-40", Target{}, "entries from 21 on are missing: a restore can go up to index 20"},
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

// later shifts the times of a timeline, as those of a cluster that was restored later.
func later(l Timeline, by time.Duration) Timeline {
	for _, parts := range [][]Part{l.Fulls, l.Logs} {
		for i := range parts {
			parts[i].Time = parts[i].Time.Add(by)
		}
	}
	return l
}

func TestChooseSelectsTheRestoredClusterUnlessThatIsAmbiguous(t *testing.T) {
	first, drill := line(0, "a", "-10 11-40"), line(1, "d", "-30 31-35")
	second, other := later(line(1, "b", "-30 31-35"), time.Hour), later(line(1, "c", "-30"), time.Hour)
	runningDrill, noFull := line(1, "e", "-30 31-50"), later(line(1, "f", "31-35"), time.Hour)
	for _, c := range []struct {
		lines  []Timeline
		target Target
		want   string // the cluster, or a part of the error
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
		{[]Timeline{drill, first}, Target{}, "was still writing (up to index 40"},
		{[]Timeline{drill, first}, Target{Time: noon.Add(38 * time.Second)}, "name one with --cluster"},
		{[]Timeline{runningDrill, first}, Target{}, "name one with --cluster"},
		{[]Timeline{drill, first}, Target{Index: 20}, first.Cluster},
		{[]Timeline{drill, first}, Target{Cluster: drill.Cluster}, drill.Cluster},
		{[]Timeline{noFull}, Target{}, "no full backup of the cluster fff"},
		{[]Timeline{noFull, first}, Target{}, "select another cluster with --cluster"},
		{[]Timeline{noFull, first}, Target{Index: 20}, first.Cluster},
		{nil, Target{}, "there are no backups"},
	} {
		got, err := Choose(c.lines, c.target)
		if err == nil && got.Cluster != c.want || err != nil && (len(c.want) == 32 || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%+v: got %v, %v, want %s", c.target, got, err, c.want)
		}
	}
}

func TestObjectsStayWhileARetainedFullBackupNeedsThem(t *testing.T) {
	l := line(0, "a", "-10 11-20 21-30 -20 31-40 -40 41-50")
	short := map[string]string{}
	for _, p := range slices.Concat(l.Fulls, l.Logs) {
		short[p.Name] = told([]Part{p})
	}
	unfiltered := l.Prefix() + fmt.Sprintf("ended-%020d-%020d.part", 0, 10)
	short[unfiltered] = "unfiltered"
	l.addObject(Object{Name: unfiltered})
	for name, h := range map[string]HistoryPart{
		"second": {From: 0, To: 20, AsOf: 20, Count: 5}, "third": {From: 0, To: 15, AsOf: 40}, "thirdRest": {From: 15, To: 40, AsOf: 40},
		"uploading": {From: 0, To: 50, AsOf: 50},
	} {
		h = l.NameHistory(h)
		short[h.Name] = name
		l.addObject(h.Object)
	}
	for seconds, want := range map[int]string{
		0: "", 19: "", 20: "-10 11-20 unfiltered", 39: "-10 11-20 unfiltered",
		40: "-10 -20 11-20 21-30 31-40 unfiltered second", 1000: "-10 -20 11-20 21-30 31-40 unfiltered second",
	} {
		var got []string
		for _, name := range l.Obsolete(noon.Add(time.Duration(seconds) * time.Second)) {
			got = append(got, short[name])
		}
		if strings.Join(got, " ") != want {
			t.Errorf("after %d seconds: got %s, want %s", seconds, got, want)
		}
	}
}

func TestCoverageAgreesWithASetOfIndexes(t *testing.T) {
	random := rand.New(rand.NewPCG(seed.Of(t), 2))
	for range 200 {
		var c Coverage
		var set [41]bool
		for range 10 {
			from := random.Uint64N(33)
			to := from + random.Uint64N(8)
			var missing, gaps []uint64
			for i := from + 1; i <= to; i++ {
				if !set[i] {
					missing = append(missing, i)
				}
				set[i] = true
			}
			for _, gap := range c.Gaps(from, to) {
				for i := gap.From + 1; i <= gap.To; i++ {
					gaps = append(gaps, i)
				}
			}
			if !slices.Equal(gaps, missing) || c.Overlaps(from, to) != (len(missing) < int(to-from)) || c.Add(from, to) != (len(missing) > 0) {
				t.Fatalf("%d to %d in %v: got the gaps %v, want %v", from, to, c, gaps, missing)
			}
		}
	}
}
