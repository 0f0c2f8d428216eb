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

// slowestTests is the number of tests that the summary lists by duration.
const slowestTests = 20

// result is the outcome of a job.
type result struct {
	// started is the time from the start of the whole run to that of the suite, and elapsed is the suite's duration.
	started, elapsed time.Duration
	// cpu is the CPU time of each stage. It omits processes whose parent did not wait for them.
	cpu    [finished]time.Duration
	output *output
	// log holds the output that has not been printed.
	log *os.File
	// logs is the directory in which tests store the logs of nodes and workers.
	logs string
	err  error
}

func (x *result) verdict() string {
	if x.err != nil {
		return "FAILED, " + x.err.Error()
	}
	return "passed"
}

// report prints the output of a finished job. It keeps the logs of nodes and workers only after a failure.
func (j *job) report(out io.Writer) {
	if files, _ := os.ReadDir(j.logs); j.err != nil && len(files) > 0 {
		fmt.Fprintf(j.output, "The logs of nodes and workers are in %s.\n", j.logs)
	} else if err := os.RemoveAll(j.logs); err != nil {
		fmt.Fprintln(j.output, err)
	}
	if j.output.to == j.log {
		fmt.Fprintf(out, "\n==> make %s\n", j.target)
		if _, err := io.Copy(out, io.NewSectionReader(j.log, 0, math.MaxInt64)); err != nil {
			fmt.Fprintln(out, err)
		}
	}
	fmt.Fprintf(out, "<== make %s, %.0f s, %.0f s of CPU time: %s\n\n", j.target, j.elapsed.Seconds(), j.cpu[running].Seconds(), j.verdict())
}

func reportTests(out io.Writer, problem string, tests []testID) error {
	for _, id := range tests {
		fmt.Fprintf(out, "%s: %s %s\n", problem, id.dir, id.name)
	}
	return fmt.Errorf("tests %s: %d", problem, len(tests))
}

// summarize prints the results of all jobs, and returns an error that names the failed ones.
func summarize(out io.Writer, jobs []*job, total time.Duration) error {
	printSlowestTests(out, jobs)
	var failed []string
	var cpu time.Duration
	fmt.Fprintf(out, "\n%-20s %-9s %7s %7s %9s %9s  %s\n", "SUITE", "CLASS", "START", "RUN", "RUN CPU", "SETUP CPU", "RESULT")
	for _, j := range jobs {
		setup := j.cpu[downloading] + j.cpu[building]
		fmt.Fprintf(out, "%-20s %-9s %5.0f s %5.0f s %7.0f s %7.0f s  %s\n",
			j.target, j.class, j.started.Seconds(), j.elapsed.Seconds(), j.cpu[running].Seconds(), setup.Seconds(), j.verdict())
		if cpu += setup + j.cpu[running]; j.err != nil {
			failed = append(failed, j.target)
		}
	}
	fmt.Fprintf(out, "Total: %s, with %s of CPU time\n", total.Round(time.Second), cpu.Round(time.Second))
	// Readers start at the end of a long log, so it repeats the failures, or else the results of "make test".
	for _, j := range jobs {
		if len(jobs) > 1 && len(j.output.tail) > 0 && (j.err != nil || failed == nil && j.target == shortSuite) {
			fmt.Fprintf(out, "\nThe last lines of make %s:\n%s", j.target, strings.Join(j.output.tail, ""))
		}
	}
	if failed != nil {
		return fmt.Errorf("%d of %d suites failed: %s", len(failed), len(jobs), strings.Join(failed, " "))
	}
	return nil
}

func printSlowestTests(out io.Writer, jobs []*job) {
	seconds := map[string]float64{}
	for _, j := range jobs {
		for id, elapsed := range j.output.passed {
			// The durations in a compute suite mostly show how long it waited for a core.
			if elapsed >= 1 && !strings.Contains(id.name, "/") && (j.class != compute || len(jobs) == 1) {
				seconds[fmt.Sprintf("%s %s (%s)", id.dir, id.name, j.target)] = elapsed
			}
		}
	}
	slowest := slices.SortedFunc(maps.Keys(seconds), func(a, b string) int { return cmp.Compare(seconds[b], seconds[a]) })
	if len(slowest) > 0 {
		fmt.Fprintln(out, "The slowest Go tests:")
	}
	for _, name := range slowest[:min(len(slowest), slowestTests)] {
		fmt.Fprintf(out, "%6.1f s  %s\n", seconds[name], name)
	}
}
