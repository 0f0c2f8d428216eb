package operate

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/work"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// topMean is the number of samples over which a rate is averaged: ten seconds.
	topMean = 5
	// topBars is the number of samples in a sparkline, chosen to fit 80 columns.
	topBars = 24
)

// TopFrame is the state of a cluster at one point in time.
type TopFrame struct {
	Cluster   *apiv1.ClusterStatusResponse
	Activity  *apiv1.ActivityResponse
	Queues    *apiv1.ListQueuesResponse
	Workers   *apiv1.ListWorkersResponse
	stalls    topStalls
	namespace string // of the queues, workers and failures
	taken     time.Time
	trouble   error // the error that prevented a newer frame
}

// Drawing returns the terminal output that draws the frame over the previous one.
func (f TopFrame) Drawing(width, height int) string {
	lines := make([]string, height)
	lines[height-1] = withinWidth("press q to quit", width)
	copy(lines, f.Lines(width, max(1, height-1)))
	return "\x1b[H\x1b[K" + strings.Join(lines, "\r\n\x1b[K")
}

// Lines returns the frame's lines within a size. If there are too many, it drops rows of the longest table
// first. It drops the empty lines between tables before it reduces any table to one row.
func (f TopFrame) Lines(width, height int) []string {
	all := slices.Concat(f.heading(), f.rates())
	tables := [][]string{f.nodeRows()}
	if stalled := f.stalls.rows(); stalled != nil {
		tables = append(tables, stalled)
	}
	tables = append(tables, f.queueRows(), f.workerRows())
	if len(f.Activity.Failing) > 0 {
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

func (f TopFrame) heading() []string {
	leader, alive := "NO LEADER", 0
	var warnings []string
	for _, m := range f.Cluster.Members {
		if m.Leader {
			leader = "leader " + cli.InLine(m.Name)
		}
		if m.Alive {
			alive++
		}
		for _, w := range m.Warnings {
			warnings = append(warnings, cli.InLine(m.Name+": "+w))
		}
	}
	at := f.taken.Format(time.TimeOnly)
	if f.trouble != nil {
		return []string{"NO RESPONSE since " + at + ", retrying: " + cli.InLine(f.trouble.Error())}
	}
	if cli.IsOtherNamespace(f.namespace) {
		warnings = append(warnings, "namespace "+f.namespace+"; the rates and nodes are those of the whole cluster")
	}
	if len(f.Workers.Unreached) > 0 {
		warnings = append(warnings, work.UnreachedText(f.Workers))
	}
	return append([]string{fmt.Sprintf("%s  %d of %s alive, %s, term %d", at, alive, cli.Count(len(f.Cluster.Members), "node"), leader, f.Cluster.Term)}, warnings...)
}

func (f TopFrame) rates() []string {
	type sample = *apiv1.ActivitySample
	samples := f.Activity.Samples[max(0, len(f.Activity.Samples)-topBars):]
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

func (f TopFrame) nodeRows() []string {
	return cli.TableLines(func(t *cli.Table) {
		for _, m := range f.Cluster.Members {
			lag := f.Cluster.Committed - min(f.Cluster.Committed, m.Applied)
			t.Row(m.Name, role(m), cli.YesNo(m.Alive), m.ClientAddress, cli.TextOrDash(m.Applied > 0, fmt.Sprint(lag)), cli.Elapsed(m.SnapshotTime, f.taken), room(m))
		}
	}, "NODE", "ROLE", "ALIVE", "CLIENT", "LAG", "SNAPSHOT", "DISK FREE")
}

func (f TopFrame) queueRows() []string {
	workers := map[string]int{}
	for _, w := range f.Workers.Workers {
		for _, q := range w.Queues {
			workers[q]++
		}
	}
	return cli.TableLines(func(t *cli.Table) {
		for _, q := range slices.SortedStableFunc(slices.Values(f.Queues.Queues), func(a, b *apiv1.Queue) int {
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
			case work.HeldByPolicy(q):
				held = "by a policy"
			case q.Ready > 0 && q.Permits == 0:
				held = "at its limit"
			case q.Ready > 0 && workers[q.Name] == 0:
				held = "no worker"
			}
			t.WideRow(name, fmt.Sprint(q.Ready), fmt.Sprint(q.Delayed), fmt.Sprint(q.Leased), cli.Elapsed(q.Oldest, f.taken), fmt.Sprint(workers[q.Name]), held)
		}
	}, "QUEUE", "READY", "DELAYED", "LEASED", "OLDEST", "WORKERS", "BLOCKED")
}

func (f TopFrame) workerRows() []string {
	busiest := slices.SortedStableFunc(slices.Values(f.Workers.Workers), func(a, b *apiv1.Worker) int {
		return cmp.Or(cmp.Compare(b.Rate, a.Rate), cmp.Compare(b.Leased, a.Leased))
	})
	return work.WorkerLines(busiest, f.taken)
}

func (f TopFrame) failingRows() []string {
	more := ""
	if f.Activity.FailingPartial {
		more = "+"
	}
	return cli.TableLines(func(t *cli.Table) {
		for _, d := range f.Activity.Failing {
			t.WideRow(d.Name, fmt.Sprint(d.Failed, more), work.RootCause(d.Reason))
		}
	}, "FAILING", "LAST HOUR", "REASON")
}

func withinWidth(line string, width int) string {
	r := []rune(strings.TrimRight(line, " "))
	if len(r) > width {
		r = append(r[:width-1], '…')
	}
	return string(r)
}
