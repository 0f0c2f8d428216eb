package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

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

// printWaterfall prints each attempt with a bar on a common time axis.
func printWaterfall(cmd *cobra.Command, in *apiv1.InspectExecutionResponse) error {
	rows := [][]string{{"REF", "STATUS", "START", "TOOK", "TIMELINE"}}
	var times []time.Time
	for _, k := range in.Tasks {
		scheduled, started, ended := taskTimes(k, in.Now.AsTime())
		times = append(times, scheduled, started, ended)
		ref := k.Ref
		if k.Retry > 0 {
			ref += " #" + attemptNumber(k.Retry)
		}
		if i := slices.IndexFunc(in.Folds, func(f *apiv1.Fold) bool { return f.Serial == k.Serial && f.Hidden > 0 }); i >= 0 {
			ref += fmt.Sprintf(" (+%d)", in.Folds[i].Hidden)
		}
		rows = append(rows, []string{ref, taskStatusText(k), roundedTime(scheduled.Sub(times[0])), roundedTime(ended.Sub(scheduled)), ""})
	}
	out := cmd.OutOrStdout()
	width := timelineWidth(out, rows)
	column := timeScale(times, width)
	for i, k := range in.Tasks {
		scheduled, started, ended := column(times[3*i]), column(times[3*i+1]), column(times[3*i+2])
		bar := strings.Repeat(" ", scheduled) + strings.Repeat("·", started-scheduled) + strings.Repeat(barOf(k), max(ended-started, 1))
		rows[i+1][4] = "│" + bar
	}
	t := newTable(out, rows[0]...)
	for _, row := range rows[1:] {
		row[0] = oneLine(row[0])
		fmt.Fprintln(t.w, strings.Join(row, "\t")) // table.wide would remove the indentation of the bar
	}
	if err := t.flush(); err != nil {
		return err
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "· queued   █ running   ░ waiting   Long spans are shortened.")
	if total := int(in.Execution.TaskCount); total > len(in.Tasks) {
		fmt.Fprintf(cmd.ErrOrStderr(), "%d of %d tasks are shown, and (+N) counts the others. Omit --waterfall to list all.\n", len(in.Tasks), total)
	}
	return nil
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

func timelineWidth(out io.Writer, rows [][]string) int {
	left := cmp.Or(terminalWidth(out), 100) - 2 // the axis, and a bar that starts in the last column
	for at := range len(rows[0]) - 1 {
		left -= columnWidth(rows, at) + columnGap
	}
	return min(max(left, minTimeline), maxTimeline)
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
