package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// topMean is the number of samples over which a rate is averaged: ten seconds.
	topMean = 5
	// topBars is the number of samples in a sparkline, chosen to fit 80 columns.
	topBars = 24
)

// topFrame is the state of a cluster at one point in time.
type topFrame struct {
	cluster  *apiv1.ClusterStatusResponse
	activity *apiv1.ActivityResponse
	queues   *apiv1.ListQueuesResponse
	workers  *apiv1.ListWorkersResponse
	taken    time.Time
	trouble  error // the error that prevented a newer frame
}

// drawing returns the terminal output that draws the frame over the previous one.
func (f topFrame) drawing(width, height int) string {
	lines := make([]string, height)
	lines[height-1] = withinWidth("press q to quit", width)
	copy(lines, f.lines(width, max(1, height-1)))
	return "\x1b[H\x1b[K" + strings.Join(lines, "\r\n\x1b[K")
}

// lines returns the frame's lines within a size. If there are too many, it drops rows of the longest table
// first. It drops the empty lines between tables before it reduces any table to one row.
func (f topFrame) lines(width, height int) []string {
	all := slices.Concat(f.heading(), f.rates())
	tables := [][]string{f.nodeRows(), f.queueRows(), f.workerRows()}
	if len(f.activity.Failing) > 0 {
		tables = append(tables, f.failingRows())
	}
	const least = 3 // the headings, one row, and the number of omitted rows
	room, need, gap := make([]int, len(tables)), len(all), 1
	if height < need+len(tables)*(least+gap) {
		gap = 0
	}
	for i, rows := range tables {
		room[i], need = len(rows), need+gap+len(rows)
	}
	for ; need > height && slices.Max(room) > least; need-- {
		longest := 0
		for i := range room {
			if room[i] >= room[longest] {
				longest = i
			}
		}
		room[longest]--
	}
	for i, rows := range tables {
		if shown := room[i] - 1; len(rows) > room[i] {
			rows = append(rows[:shown], fmt.Sprintf("and %d more", len(rows)-shown))
		}
		all = slices.Concat(all, make([]string, gap), rows)
	}
	for i, line := range all {
		all[i] = withinWidth(line, width)
	}
	return all[:min(len(all), height)]
}

func (f topFrame) heading() []string {
	leader, alive := "NO LEADER", 0
	var warnings []string
	for _, m := range f.cluster.Members {
		if m.Leader {
			leader = "leader " + inLine(m.Name)
		}
		if m.Alive {
			alive++
		}
		for _, w := range m.Warnings {
			warnings = append(warnings, inLine(m.Name+": "+w))
		}
	}
	at := f.taken.Format(time.TimeOnly)
	if f.trouble != nil {
		return []string{"NO RESPONSE since " + at + ", retrying: " + inLine(f.trouble.Error())}
	}
	if len(f.workers.Unreached) > 0 {
		warnings = append(warnings, unreachedText(f.workers))
	}
	return append([]string{fmt.Sprintf("%s  %d of %s alive, %s, term %d", at, alive, count(len(f.cluster.Members), "node"), leader, f.cluster.Term)}, warnings...)
}

func (f topFrame) rates() []string {
	type sample = *apiv1.ActivitySample
	samples := f.activity.Samples[max(0, len(f.activity.Samples)-topBars):]
	recent := samples[max(0, len(samples)-topMean):]
	rate := func(name string, of func(sample) float64) string {
		mean := 0.0
		for _, s := range recent {
			mean += of(s) / float64(len(recent))
		}
		return fmt.Sprintf("%-9s %7.1f/s %*s", name, mean, topBars, sparkline(samples, of))
	}
	times := func(name string, p50, p99 func(sample) float64) string {
		for _, s := range slices.Backward(recent) {
			if p50(s) > 0 {
				return fmt.Sprintf("  %-6s p50 %.1f ms, p99 %.1f ms", name, p50(s), p99(s))
			}
		}
		return ""
	}
	return []string{
		rate("started", sample.GetStarted) + times("commit", sample.GetCommitP50Millis, sample.GetCommitP99Millis),
		rate("completed", sample.GetCompleted) + times("queue", sample.GetQueueP50Millis, sample.GetQueueP99Millis),
		rate("failed", sample.GetFailed),
		rate("tasks", sample.GetTasks),
	}
}

// sparkline draws a bar for each sample, scaled to the maximum. Only zero gets the lowest bar.
func sparkline(samples []*apiv1.ActivitySample, of func(*apiv1.ActivitySample) float64) string {
	bars, most := []rune("▁▂▃▄▅▆▇"), math.SmallestNonzeroFloat64
	for _, s := range samples {
		most = max(most, of(s))
	}
	var line []rune
	for _, s := range samples {
		line = append(line, bars[int(math.Ceil(max(0, of(s))/most*float64(len(bars)-1)))])
	}
	return string(line)
}

func (f topFrame) nodeRows() []string {
	return tableLines(func(t *table) {
		for _, m := range f.cluster.Members {
			lag := f.cluster.Committed - min(f.cluster.Committed, m.Applied)
			t.row(m.Name, role(m), yesNo(m.Alive), m.ClientAddress, limited(m.Applied > 0, fmt.Sprint(lag)), elapsed(m.SnapshotTime, f.taken), room(m))
		}
	}, "NODE", "ROLE", "ALIVE", "CLIENT", "LAG", "SNAPSHOT", "DISK FREE")
}

func (f topFrame) queueRows() []string {
	workers := map[string]int{}
	for _, w := range f.workers.Workers {
		for _, q := range w.Queues {
			workers[q]++
		}
	}
	return tableLines(func(t *table) {
		for _, q := range slices.SortedStableFunc(slices.Values(f.queues.Queues), func(a, b *apiv1.Queue) int {
			return cmp.Or(cmp.Compare(b.Ready, a.Ready), cmp.Compare(b.Leased, a.Leased))
		}) {
			name, held := q.Name, ""
			if engine, builtIn := strings.CutPrefix(name, "$"); builtIn {
				if q.Ready+q.Leased == 0 {
					continue
				}
				name, workers[q.Name] = "built-in "+engine, 1
			}
			switch {
			case q.Paused:
				held = "paused"
			case heldByPolicy(q):
				held = "by a policy"
			case q.Ready > 0 && q.Permits == 0:
				held = "at its limit"
			case q.Ready > 0 && workers[q.Name] == 0:
				held = "no worker"
			}
			t.wide(name, fmt.Sprint(q.Ready), fmt.Sprint(q.Delayed), fmt.Sprint(q.Leased), elapsed(q.Oldest, f.taken), fmt.Sprint(workers[q.Name]), held)
		}
	}, "QUEUE", "READY", "DELAYED", "LEASED", "OLDEST", "WORKERS", "BLOCKED")
}

func (f topFrame) workerRows() []string {
	busiest := slices.SortedStableFunc(slices.Values(f.workers.Workers), func(a, b *apiv1.Worker) int {
		return cmp.Or(cmp.Compare(b.Rate, a.Rate), cmp.Compare(b.Leased, a.Leased))
	})
	return workerLines(busiest, f.taken)
}

func (f topFrame) failingRows() []string {
	more := ""
	if f.activity.FailingPartial {
		more = "+"
	}
	return tableLines(func(t *table) {
		for _, d := range f.activity.Failing {
			t.wide(d.Name, fmt.Sprint(d.Failed, more), rootCause(d.Reason))
		}
	}, "FAILING", "LAST HOUR", "REASON")
}

// tableLines returns the lines of a table.
func tableLines(fill func(*table), heads ...string) []string {
	var text strings.Builder
	t := newTable(&text, heads...)
	fill(t)
	_ = t.flush() // writes to memory cannot fail
	return strings.Split(strings.TrimSuffix(text.String(), "\n"), "\n")
}

func withinWidth(line string, width int) string {
	r := []rune(strings.TrimRight(line, " "))
	if len(r) > width {
		r = append(r[:width-1], '…')
	}
	return string(r)
}

// elapsed formats the time since t, or returns "-" if t is nil.
func elapsed(t *timestamppb.Timestamp, now time.Time) string {
	return limited(t != nil, max(0, now.Sub(t.AsTime())).Truncate(time.Second).String())
}
