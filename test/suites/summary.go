package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"slices"
	"strings"
	"time"
)

const (
	// slowestTests is the number of tests that the summary lists by duration.
	slowestTests = 20
	// budgetCores is the size of the machine that the budgets assume.
	budgetCores = 2
)

// result is the outcome of a job.
type result struct {
	// started is the time from the start of the whole run to that of the suite, and elapsed is the suite's duration.
	started, elapsed time.Duration
	// setupCPU and runCPU omit processes whose parent did not wait for them.
	setupCPU, runCPU time.Duration
	output           *output
	// log holds the suite's output.
	log *os.File
	// logs is the directory in which tests store the logs of nodes and workers.
	logs string
	err  error
}

// cost returns the time that counts against the budget. The duration of a background suite mostly shows how long it
// waited for a core.
func (j *job) cost() time.Duration {
	if j.background {
		return j.runCPU / budgetCores
	}
	return j.elapsed
}

func (j *job) verdict() string {
	switch {
	case j.err != nil:
		return "FAILED, " + j.err.Error()
	case j.cost() > j.budget:
		return "passed, but over budget"
	}
	return "passed"
}

// report prints the output of a finished job, unless it was printed as it arrived.
func (j *job) report(out io.Writer) {
	j.finishLogs()
	if j.output.to == j.log {
		fmt.Fprintf(out, "\n==> %s\n", j.id())
		j.printOutput(out)
	}
	fmt.Fprintf(out, "<== %s, %.0f s, %.0f s of CPU time: %s\n\n", j.id(), j.elapsed.Seconds(), j.runCPU.Seconds(), j.verdict())
}

// finishLogs keeps the logs of nodes and workers only after a failure, and tells the reader how to repeat it.
func (j *job) finishLogs() {
	if files, _ := os.ReadDir(j.logs); j.err != nil && len(files) > 0 {
		fmt.Fprintf(j.output, "The logs of nodes and workers are in %s.\n", j.logs)
	} else if err := os.RemoveAll(j.logs); err != nil {
		fmt.Fprintln(j.output, err)
	}
	if j.err != nil {
		fmt.Fprintf(j.output, "Repeat with: %s\n", j.command())
	}
}

func (j *job) printOutput(out io.Writer) {
	if _, err := io.Copy(out, io.NewSectionReader(j.log, 0, math.MaxInt64)); err != nil {
		fmt.Fprintln(out, err)
	}
}

func reportTests(out io.Writer, problem string, tests []testID) error {
	for _, id := range tests {
		fmt.Fprintf(out, "%s: %s %s\n", problem, id.dir, id.name)
	}
	return fmt.Errorf("tests %s: %d", problem, len(tests))
}

// summarize prints the results of all jobs, and returns an error that names the failed ones.
func (r *runner) summarize(jobs []*job, total time.Duration) error {
	printSlowestTests(r.out, jobs)
	var failed []string
	var cpu time.Duration
	fmt.Fprintf(r.out, "\n%-36s %7s %7s %7s %9s %9s  %s\n", "SUITE", "START", "COST", "BUDGET", "RUN CPU", "SETUP CPU", "RESULT")
	for _, j := range jobs {
		fmt.Fprintf(r.out, "%-36s %5.0f s %5.0f s %5.0f s %7.0f s %7.0f s  %s\n",
			j.id(), j.started.Seconds(), j.cost().Seconds(), j.budget.Seconds(), j.runCPU.Seconds(), j.setupCPU.Seconds(), j.verdict())
		if cpu += j.setupCPU + j.runCPU; j.err != nil {
			failed = append(failed, j.id())
		}
	}
	fmt.Fprintf(r.out, "Total: %s, with %s of CPU time\n", total.Round(time.Second), cpu.Round(time.Second))
	r.printSkipped(jobs)
	fmt.Fprint(r.out, r.footer)
	// Readers start at the end of a long log, so it repeats the failures, or else the results of "make test".
	for _, j := range jobs {
		if len(jobs) > 1 && len(j.output.tail) > 0 && (j.err != nil || failed == nil && j.target == readmeSuite) {
			fmt.Fprintf(r.out, "\nThe last lines of %s:\n%s", j.id(), strings.Join(j.output.tail, ""))
		}
	}
	if failed != nil {
		return fmt.Errorf("%d of %d suites failed: %s", len(failed), len(jobs), strings.Join(failed, " "))
	}
	return nil
}

// printSkipped counts the Go tests that this run has only skipped, by the other suites that must pass them.
func (r *runner) printSkipped(jobs []*job) {
	skipped := map[testID]bool{}
	for _, j := range jobs {
		for _, id := range j.output.skipped {
			skipped[id] = true
		}
	}
	for _, j := range jobs {
		maps.DeleteFunc(skipped, func(id testID, _ bool) bool { _, passed := j.output.passed[id]; return passed })
	}
	var counts []string
	for _, owner := range slices.Sorted(maps.Keys(r.required)) {
		left := slices.DeleteFunc(slices.Clone(r.required[owner]), func(id testID) bool { return !skipped[id] })
		if len(left) > 0 && !slices.ContainsFunc(jobs, func(j *job) bool { return j.id() == owner }) {
			counts = append(counts, fmt.Sprintf("  %-36s %4d\n", owner, len(left)))
		}
	}
	if counts != nil {
		fmt.Fprintf(r.out, "\nThis run skipped Go tests that belong to other suites:\n%s", strings.Join(counts, ""))
	}
}

func printSlowestTests(out io.Writer, jobs []*job) {
	durations := map[string]float64{}
	for _, j := range jobs {
		for id, elapsed := range j.output.passed {
			if elapsed >= 1 && !strings.Contains(id.name, "/") && (!j.background || len(jobs) == 1) {
				durations[fmt.Sprintf("%s %s (%s)", id.dir, id.name, j.target)] = elapsed
			}
		}
	}
	slowest := slices.SortedFunc(maps.Keys(durations), func(a, b string) int { return cmp.Compare(durations[b], durations[a]) })
	if len(slowest) > 0 {
		fmt.Fprintln(out, "The slowest Go tests:")
	}
	for _, name := range slowest[:min(len(slowest), slowestTests)] {
		fmt.Fprintf(out, "%6.1f s  %s\n", durations[name], name)
	}
}
