package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

const (
	// maxGrowthPercent is the release gate's limit for the growth of an instruction count.
	maxGrowthPercent = 5
	// maxUsageGrowthPercent is its limit for system calls and context switches. README.md derives it from their noise.
	maxUsageGrowthPercent = 25
	// maxTypeScriptGrowthPercent replaces that limit for the TypeScript worker, whose counts vary more.
	maxTypeScriptGrowthPercent = 75
)

// checkCounts returns an error that names each count above the limit.
func checkCounts(base string, counts []count) (err error) {
	for _, c := range counts {
		if 100*c.instructions[1] > (100+maxGrowthPercent)*c.instructions[0] {
			err = errors.Join(err, fmt.Errorf("%s takes %.1f%% more instructions than in %s; the limit is %d%%",
				c.workload.name, 100*(c.ratio()-1), base, maxGrowthPercent))
		}
	}
	return err
}

func countsTable(names [2]string, counts []count) string {
	var b strings.Builder
	fmt.Fprintf(&b, "| Workload | Instructions per | %s | %s | Ratio |\n|---|---|--:|--:|--:|\n", names[0], names[1])
	for _, c := range counts {
		unit := "step"
		if c.workload.steps == 0 {
			unit = "execution"
		}
		fmt.Fprintf(&b, "| %s | %s | %.0f | %.0f | %.3f |\n", c.workload.name, unit, c.instructions[0], c.instructions[1], c.ratio())
	}
	find := func(name string) int {
		return slices.IndexFunc(counts, func(c count) bool { return c.workload.name == name })
	}
	if off, on := find("apply-policy-off"), find("apply-policy-on"); off >= 0 && on >= 0 {
		overhead := func(i int) float64 { return 100 * (counts[on].instructions[i]/counts[off].instructions[i] - 1) }
		fmt.Fprintf(&b, "\nThe policy adds %.1f%% in %s, and %.1f%% in %s.\n", overhead(0), names[0], overhead(1), names[1])
	}
	return b.String()
}

// usageRow is one counter of the nodes or of the worker, with its value per execution in each round of each build.
type usageRow struct {
	workload, title       string
	counter, limitPercent int
	values                [2][]float64
}

func usageRows(results []usageResult) (rows []usageRow) {
	titles := [len(usage{})]string{systemCalls: "system calls", contextSwitches: "context switches", cpuNanoseconds: "CPU time, µs"}
	units := usage{systemCalls: 1, contextSwitches: 1, cpuNanoseconds: 1e3}
	for _, r := range results {
		for group, owner := range []string{"Node", "Worker"} {
			limit := maxUsageGrowthPercent
			if owner == "Worker" && r.workload.program == "typescript" {
				limit = maxTypeScriptGrowthPercent
			}
			for counter, title := range titles {
				row := usageRow{workload: fmt.Sprintf("%s, %d in flight", r.workload.name, r.inFlight), title: owner + " " + title,
					counter: counter, limitPercent: limit}
				for side, rounds := range r.rounds {
					for _, u := range rounds {
						row.values[side] = append(row.values[side], []usage{u.nodes, u.worker}[group][counter]/units[counter])
					}
				}
				rows = append(rows, row)
			}
		}
	}
	return rows
}

// checkUsage returns an error that names each count of system calls or context switches above the limit.
// It ignores CPU time, which varies too much with the speed of the machine.
func checkUsage(base string, results []usageResult) (err error) {
	for _, row := range usageRows(results) {
		growth := 100 * (pairedRatio(row.values[0], row.values[1]).value - 1)
		if row.counter != cpuNanoseconds && growth > float64(row.limitPercent) {
			err = errors.Join(err, fmt.Errorf("%s: %.1f%% more %s than in %s; the limit is %d%%",
				row.workload, growth, strings.ToLower(row.title), base, row.limitPercent))
		}
	}
	return err
}

func usageTable(names [2]string, results []usageResult) string {
	table := ratioHeader("Per execution", names)
	for _, row := range usageRows(results) {
		table += metric{title: row.title, format: "%.1f"}.row(row.workload, row.values)
	}
	return table
}

// metric is a row in a table of alternating rounds. Only timed runs set value.
type metric struct {
	title, format  string
	higherIsBetter bool
	value          func(sample) float64
}

func (w timedWorkload) metrics() []metric {
	steps := float64(w.executions * w.steps)
	cpu := metric{"Node CPU time per step, µs", "%.0f", false, func(s sample) float64 { return 1e6 * s.cpu.Seconds() / steps }}
	if w.inFlight == 1 {
		return []metric{{"Median latency, ms", "%.2f", false, func(s sample) float64 { return 1e3 * s.Median.Seconds() }}, cpu}
	}
	return []metric{{"Steps per second", "%.0f", true, func(s sample) float64 { return steps / s.Elapsed.Seconds() }}, cpu}
}

// verdict reports a change only if the confidence interval excludes 1.
func (m metric) verdict(ratio interval) string {
	switch {
	case ratio.low <= 1 && 1 <= ratio.high:
		return "not significant"
	case (ratio.value > 1) == m.higherIsBetter:
		return "better"
	}
	return "worse"
}

// row shows the median of each build's rounds, and the ratio of the paired rounds.
func (m metric) row(workload string, values [2][]float64) string {
	ratio := pairedRatio(values[0], values[1])
	return fmt.Sprintf("| %s | %s | "+m.format+" | "+m.format+" | %.3f | %.3f to %.3f | %s |\n",
		workload, m.title, median(values[0]), median(values[1]), ratio.value, ratio.low, ratio.high, m.verdict(ratio))
}

func ratioHeader(title string, names [2]string) string {
	return fmt.Sprintf("| Workload | %s | %s | %s | Ratio | 95%% confidence interval | Change |\n|---|---|--:|--:|--:|--:|---|\n", title, names[0], names[1])
}

func timesTable(names [2]string, workloads []timedWorkload, all samples) string {
	var b strings.Builder
	b.WriteString(ratioHeader("Metric", names))
	for _, w := range workloads {
		for _, m := range w.metrics() {
			var values [2][]float64
			for i := range values {
				for _, s := range all[i][w.name] {
					values[i] = append(values[i], m.value(s))
				}
			}
			b.WriteString(m.row(w.name, values))
		}
	}
	return b.String()
}
