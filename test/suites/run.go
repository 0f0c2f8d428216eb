package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/pawlhq/pawl/internal/platform"
	"github.com/pawlhq/pawl/internal/syncx"
)

const (
	downloadAttempts = 3
	// stopDelay is the time between SIGTERM and SIGKILL, in which a suite can stop its servers.
	stopDelay = 10 * time.Second
	// slowestTests is the number of tests that the summary lists by duration.
	slowestTests = 20
)

// runner runs suites in the working directory, one at a time.
type runner struct {
	out        io.Writer
	required   map[string][]testID
	retryDelay time.Duration
}

type result struct {
	target string
	// setup is the time of the downloads and the build, which total includes.
	setup, total time.Duration
	output       *output
	err          error
}

// runAll runs every suite, also after a failure, and prints a summary. It returns an error unless all suites passed.
func (r runner) runAll(ctx context.Context, selected []suite) error {
	var results []result
	var failed []string
	for _, s := range selected {
		fmt.Fprintf(r.out, "==> make %s\n", s.target)
		x := r.run(ctx, s)
		fmt.Fprintf(r.out, "<== make %s, %.0f s: %s\n\n", s.target, x.total.Seconds(), x.verdict())
		if results = append(results, x); x.err != nil {
			failed = append(failed, s.target)
		}
	}
	r.printSummary(results)
	// Readers start at the end of a long log, so it repeats the failures, or else the results of "make test".
	for _, x := range results {
		if len(results) > 1 && len(x.output.tail) > 0 && (x.err != nil || failed == nil && x.target == "test") {
			fmt.Fprintf(r.out, "\nThe last lines of make %s:\n%s", x.target, strings.Join(x.output.tail, ""))
		}
	}
	if failed != nil {
		return fmt.Errorf("%d of %d suites failed: %s", len(failed), len(results), strings.Join(failed, " "))
	}
	return nil
}

func (r runner) run(ctx context.Context, s suite) (x result) {
	ctx, cancel := context.WithTimeoutCause(ctx, s.timeout, fmt.Errorf("timed out after %s", s.timeout))
	defer cancel()
	start, out := time.Now(), newOutput(r.out)
	x = result{target: s.target, output: out, err: r.setUp(ctx, out, s)}
	if x.setup = time.Since(start); x.err != nil {
		x.total, x.err = x.setup, fmt.Errorf("could not run: %w", x.err)
		return x
	}
	x.err = runMake(ctx, out, s.target)
	x.total = time.Since(start)
	if len(out.failed) > 0 {
		x.err = cmp.Or(context.Cause(ctx), reportTests(out, "failed", out.failed))
	} else if missing := out.notRun(r.required[s.target]); x.err == nil && len(missing) > 0 {
		x.err = reportTests(out, "skipped or not run", missing)
	}
	return x
}

func reportTests(out io.Writer, problem string, tests []testID) error {
	for _, id := range tests {
		fmt.Fprintf(out, "%s: %s %s\n", problem, id.dir, id.name)
	}
	return fmt.Errorf("tests %s: %d", problem, len(tests))
}

func (r runner) setUp(ctx context.Context, out *output, s suite) error {
	for attempt := 1; ; attempt++ {
		err := runMake(ctx, out, s.download)
		if err == nil {
			return runMake(ctx, out, s.build)
		}
		if attempt == downloadAttempts || ctx.Err() != nil {
			return err
		}
		fmt.Fprintf(out, "Download attempt %d of %d failed; retrying in %s.\n", attempt, downloadAttempts, r.retryDelay)
		syncx.Sleep(ctx, r.retryDelay)
	}
}

// runMake makes the targets, which are separated by spaces, and then kills the processes that they left behind.
func runMake(ctx context.Context, out *output, targets string) error {
	if targets == "" {
		return nil
	}
	args := []string{"--keep-going", "--no-print-directory", "TEST_FLAGS=-vet=off -count=1 -json"}
	c := exec.CommandContext(ctx, "make", append(args, strings.Fields(targets)...)...)
	// Inherited options, such as -j or -i, would run parts of a suite at the same time or hide their failures.
	c.Env = append(os.Environ(), "MAKEFLAGS=")
	c.Stdout, c.Stderr, c.WaitDelay = out, out, stopDelay
	platform.OwnGroup(c)
	c.Cancel = func() error { return platform.SignalGroup(c.Process.Pid, syscall.SIGTERM) }
	err := c.Run()
	if c.Process != nil {
		_ = platform.SignalGroup(c.Process.Pid, syscall.SIGKILL) // the group is normally empty
	}
	out.flush()
	if errors.Is(err, exec.ErrWaitDelay) {
		err = errors.New("it left a process running")
	}
	if err != nil {
		return cmp.Or(context.Cause(ctx), fmt.Errorf("make %s: %w", targets, err))
	}
	return nil
}

func (x result) verdict() string {
	if x.err != nil {
		return "FAILED, " + x.err.Error()
	}
	return "passed"
}

func (r runner) printSummary(results []result) {
	seconds := map[string]float64{}
	for _, x := range results {
		for id, elapsed := range x.output.passed {
			if elapsed >= 1 && !strings.Contains(id.name, "/") {
				seconds[fmt.Sprintf("%s %s (%s)", id.dir, id.name, x.target)] = elapsed
			}
		}
	}
	slowest := slices.SortedFunc(maps.Keys(seconds), func(a, b string) int { return cmp.Compare(seconds[b], seconds[a]) })
	if len(slowest) > 0 {
		fmt.Fprintln(r.out, "The slowest Go tests:")
	}
	for _, name := range slowest[:min(len(slowest), slowestTests)] {
		fmt.Fprintf(r.out, "%6.1f s  %s\n", seconds[name], name)
	}
	fmt.Fprintf(r.out, "\n%-18s %7s %7s  %s\n", "SUITE", "SETUP", "RUN", "RESULT")
	var total time.Duration
	for _, x := range results {
		fmt.Fprintf(r.out, "%-18s %5.0f s %5.0f s  %s\n", x.target, x.setup.Seconds(), (x.total - x.setup).Seconds(), x.verdict())
		total += x.total
	}
	fmt.Fprintf(r.out, "Total: %s\n", total.Round(time.Second))
}
