package main

import (
	"bytes"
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
	"sync"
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

// runner runs suites in the working directory.
type runner struct {
	out        io.Writer
	required   map[string][]testID
	retryDelay time.Duration
	// short is the output of shortSuite, once it has run.
	short *output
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
	start := time.Now()
	for len(selected) > 0 {
		n := 1
		if len(selected) > 1 && selected[1].beside == selected[0].target {
			n = 2
		}
		for _, x := range r.runTogether(ctx, selected[:n]) {
			if results = append(results, x); x.err != nil {
				failed = append(failed, x.target)
			}
			if x.target == shortSuite {
				r.short = x.output
			}
		}
		selected = selected[n:]
	}
	r.printSummary(results, time.Since(start))
	// Readers start at the end of a long log, so it repeats the failures, or else the results of "make test".
	for _, x := range results {
		if len(results) > 1 && len(x.output.tail) > 0 && (x.err != nil || failed == nil && x.target == shortSuite) {
			fmt.Fprintf(r.out, "\nThe last lines of make %s:\n%s", x.target, strings.Join(x.output.tail, ""))
		}
	}
	if failed != nil {
		return fmt.Errorf("%d of %d suites failed: %s", len(failed), len(results), strings.Join(failed, " "))
	}
	return nil
}

// runTogether sets up the suites in turn, and then runs them at the same time. It prints the output of the first suite
// as it arrives, and that of the others at the end.
func (r runner) runTogether(ctx context.Context, selected []suite) []result {
	results, held := make([]result, len(selected)), make([]bytes.Buffer, len(selected))
	for i, s := range selected {
		to, start := r.out, time.Now()
		if i > 0 {
			to = &held[i]
		}
		fmt.Fprintf(to, "==> make %s\n", s.target)
		x := &results[i]
		x.target, x.output = s.target, newOutput(to)
		if err := r.setUp(ctx, x.output, s); err != nil {
			x.err = fmt.Errorf("could not run: %w", err)
		}
		x.setup = time.Since(start)
	}
	var all sync.WaitGroup
	for i, s := range selected {
		all.Go(func() {
			x, start := &results[i], time.Now()
			if x.err == nil {
				x.err = r.run(ctx, x.output, s, x.setup)
			}
			x.total = x.setup + time.Since(start)
		})
	}
	all.Wait()
	for i, x := range results {
		fmt.Fprintf(r.out, "%s<== make %s, %.0f s: %s\n\n", &held[i], x.target, x.total.Seconds(), x.verdict())
	}
	return results
}

// withTimeout limits ctx to the part of the suite's timeout that is not yet used.
func (s suite) withTimeout(ctx context.Context, used time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, s.timeout-used, fmt.Errorf("timed out after %s", s.timeout))
}

func (r runner) run(ctx context.Context, out *output, s suite, setup time.Duration) error {
	ctx, cancel := s.withTimeout(ctx, setup)
	defer cancel()
	required, variables := r.required[s.target], []string{}
	if s.afterShort && r.short != nil {
		required = r.short.remaining(required)
		variables = append(variables, selectTests(required))
	}
	err := s.make(ctx, out, s.target, variables...)
	if len(out.failed) > 0 {
		return cmp.Or(context.Cause(ctx), reportTests(out, "failed", out.failed))
	}
	if missing := out.notRun(required); err == nil && len(missing) > 0 {
		return reportTests(out, "skipped or not run", missing)
	}
	return err
}

func reportTests(out io.Writer, problem string, tests []testID) error {
	for _, id := range tests {
		fmt.Fprintf(out, "%s: %s %s\n", problem, id.dir, id.name)
	}
	return fmt.Errorf("tests %s: %d", problem, len(tests))
}

func (r runner) setUp(ctx context.Context, out *output, s suite) error {
	ctx, cancel := s.withTimeout(ctx, 0)
	defer cancel()
	for attempt := 1; ; attempt++ {
		err := s.make(ctx, out, s.download)
		if err == nil {
			return s.make(ctx, out, s.build)
		}
		if attempt == downloadAttempts || ctx.Err() != nil {
			return err
		}
		fmt.Fprintf(out, "Download attempt %d of %d failed; retrying in %s.\n", attempt, downloadAttempts, r.retryDelay)
		syncx.Sleep(ctx, r.retryDelay)
	}
}

// make makes the targets, which are separated by spaces, and then kills the processes that they left behind.
func (s suite) make(ctx context.Context, out *output, targets string, variables ...string) error {
	if targets == "" {
		return nil
	}
	args := []string{"make", "--keep-going", "--no-print-directory", "TEST_FLAGS=-vet=off -count=1 -json"}
	if s.background {
		args = append([]string{"nice", "-n", "39"}, args...)
	}
	c := exec.CommandContext(ctx, args[0], append(args[1:], strings.Fields(targets)...)...)
	// Inherited options, such as -j or -i, would run parts of a suite at the same time or hide their failures.
	c.Env = slices.Concat(os.Environ(), variables, []string{"MAKEFLAGS="})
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

func (r runner) printSummary(results []result, total time.Duration) {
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
	for _, x := range results {
		fmt.Fprintf(r.out, "%-18s %5.0f s %5.0f s  %s\n", x.target, x.setup.Seconds(), (x.total - x.setup).Seconds(), x.verdict())
	}
	fmt.Fprintf(r.out, "Total: %s\n", total.Round(time.Second))
}
