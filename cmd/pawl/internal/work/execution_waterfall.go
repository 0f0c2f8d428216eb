package work

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// The width of the timeline in characters. It fills the terminal within these limits.
	minTimeline, maxTimeline = 20, 60
	// A span in which no task starts or ends is drawn at most this many times as wide as the upper quartile of all spans.
	// Otherwise one long wait would leave no space for the steps.
	longestSpan = 4
)

// waterfallRow is an attempt, an item of a batch, or the heading of a batch.
type waterfallRow struct {
	depth         int
	label, status string
	bar           string        // the character of the bar
	tasks         []*apiv1.Task // the attempts that the bar spans; nil for a heading
}

func attemptRow(in *apiv1.InspectExecutionResponse, k *apiv1.Task, depth int) waterfallRow {
	ref := k.Ref
	if k.Retry > 0 {
		ref += " #" + AttemptNumber(k.Retry)
	}
	if i := slices.IndexFunc(in.Folds, func(f *apiv1.Fold) bool { return f.Serial == k.Serial && f.Hidden > 0 }); i >= 0 {
		ref += fmt.Sprintf(" (+%d)", in.Folds[i].Hidden)
	}
	return waterfallRow{depth, ref, taskStatusText(k), barOf(k), []*apiv1.Task{k}}
}

// printWaterfall prints each attempt with a bar on a common time axis. byItem groups the calls of batches.
func printWaterfall(cmd *cobra.Command, in *apiv1.InspectExecutionResponse, byItem bool) error {
	var rows []waterfallRow
	if byItem {
		rows = groupedRows(in, in.Tasks, 0, 0)
	} else {
		for _, k := range in.Tasks {
			rows = append(rows, attemptRow(in, k, 0))
		}
	}
	if err := printWaterfallRows(cmd.OutOrStdout(), rows, in.Now.AsTime()); err != nil {
		return err
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "· queued   █ running   ░ waiting   Long spans are shortened.")
	if slices.ContainsFunc(rows, waterfallRow.isHeading) {
		fmt.Fprintln(cmd.ErrOrStderr(), "─ all calls of an item   Omit --waterfall to list every call.")
	} else if total := int(in.Execution.TaskCount); total > len(in.Tasks) {
		fmt.Fprintf(cmd.ErrOrStderr(), "%d of %d tasks are shown, and (+N) counts the others. Omit --waterfall to list all.\n", len(in.Tasks), total)
	}
	return nil
}

func (r waterfallRow) isHeading() bool { return r.tasks == nil }

func printWaterfallRows(out io.Writer, rows []waterfallRow, now time.Time) error {
	cells := [][]string{{"REF", "STATUS", "START", "TOOK"}}
	headings := map[int]string{} // by the index of the following row; they do not widen a column
	var times []time.Time
	var bars []string
	for _, r := range rows {
		indent := strings.Repeat("  ", r.depth)
		if r.isHeading() {
			headings[len(cells)] = indent + r.label + "\n"
			continue
		}
		scheduled, started, ended := taskTimes(r.tasks[0], now)
		for _, k := range r.tasks[1:] {
			if _, _, end := taskTimes(k, now); end.After(ended) {
				ended = end
			}
		}
		times, bars = append(times, scheduled, started, ended), append(bars, r.bar)
		cells = append(cells, []string{indent + cli.OneLine(r.label), r.status, roundedTime(scheduled.Sub(times[0])), roundedTime(ended.Sub(scheduled))})
	}
	lines := alignCells(cells)
	left := cmp.Or(cli.TerminalWidth(out), 100) - len(lines[0]) - 2 // the axis, and a bar that starts in the last column
	column := timeScale(times, min(max(left, minTimeline), maxTimeline))
	lines[0] += "TIMELINE"
	for i, bar := range bars {
		scheduled, started, ended := column(times[3*i]), column(times[3*i+1]), column(times[3*i+2])
		lines[i+1] = headings[i+1] + lines[i+1] + "│" + strings.Repeat(" ", scheduled) + strings.Repeat("·", started-scheduled) + strings.Repeat(bar, max(ended-started, 1))
	}
	_, err := fmt.Fprintln(out, strings.Join(lines, "\n"))
	return err
}

// taskTimes returns when a task was scheduled, started and ended. It uses now for events that have not happened.
func taskTimes(k *apiv1.Task, now time.Time) (scheduled, started, ended time.Time) {
	at := func(candidates ...*timestamppb.Timestamp) time.Time {
		if t := cmp.Or(candidates...); t != nil {
			return t.AsTime()
		}
		return now
	}
	scheduled, started, ended = at(k.Scheduled, k.Started, k.Ended), at(k.Started, k.Ended), at(k.Ended)
	if k.Started == nil && k.Queue == "" {
		started = scheduled
	}
	ordered := []time.Time{scheduled, started, ended}
	slices.SortFunc(ordered, time.Time.Compare)
	return ordered[0], ordered[1], ordered[2]
}

func barOf(k *apiv1.Task) string {
	switch {
	case k.Status == apiv1.Task_SCHEDULED:
		return "·"
	case k.Queue == "" && k.Ended.AsTime() != k.Scheduled.AsTime(), k.Kind == def.FunctionType:
		return "░"
	}
	return "█"
}

// alignCells returns one line for each row, all of equal width. Unlike a table, it keeps the indentation of a cell.
func alignCells(rows [][]string) []string {
	lines := make([]string, len(rows))
	for at := range rows[0] {
		width := 0
		for _, row := range rows {
			width = max(width, utf8.RuneCountInString(row[at]))
		}
		for i, row := range rows {
			lines[i] += fmt.Sprintf("%-*s", width+cli.ColumnGap, row[at])
		}
	}
	return lines
}

// timeScale returns a function that maps each of the times to a column from 0 to width.
func timeScale(times []time.Time, width int) func(time.Time) int {
	times = slices.CompactFunc(slices.SortedFunc(slices.Values(times), time.Time.Compare), time.Time.Equal)
	spans := make([]time.Duration, max(len(times), 1)) // spans[i] ends at times[i]
	for i := 1; i < len(times); i++ {
		spans[i] = times[i].Sub(times[i-1])
	}
	sorted := slices.Sorted(slices.Values(spans))
	limit := longestSpan * max(sorted[(len(sorted)-1)*3/4], time.Millisecond)
	for i := 1; i < len(spans); i++ {
		spans[i] = spans[i-1] + min(spans[i], limit)
	}
	return func(t time.Time) int {
		i, _ := slices.BinarySearchFunc(times, t, time.Time.Compare)
		return int(float64(width) * float64(spans[i]) / float64(max(spans[len(spans)-1], 1)))
	}
}

func roundedTime(d time.Duration) string {
	switch {
	case d >= time.Minute:
		d = d.Round(time.Second)
	case d >= time.Second:
		d = d.Round(100 * time.Millisecond)
	}
	return d.String()
}
