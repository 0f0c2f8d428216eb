package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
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
	// logDirectory holds the output of each suite, and the logs of the nodes and workers of each failed suite.
	logDirectory = "bin/logs"
	// These are the arguments of nice. Downloads and builds precede background suites, because other suites wait for them.
	setupNiceness, backgroundNiceness = 12, 19
)

// runner runs suites in the working directory.
type runner struct {
	// required holds the Go tests that each suite must pass, by the suite's id.
	required   map[string][]testID
	retryDelay time.Duration
	// tempDir, if set, is TMPDIR for the suites.
	tempDir string
	// footer is printed below the table of results.
	footer string

	mu  sync.Mutex
	out io.Writer
	// made lists the download and build targets that have succeeded. They are not made again, because that could
	// replace a file that another suite is using.
	made []string
}

// job is one run of a suite. The setup owns its result until it closes ready, and the job's lane owns it afterwards.
type job struct {
	suite
	ready chan struct{}
	result
}

// runNamed runs the suites and groups with these names, and prints a summary. A group's search follows that summary.
func (r *runner) runNamed(ctx context.Context, names ...string) error {
	selected, err := selectSuites(names...)
	if err != nil {
		return err
	}
	// Several groups, or the suites that run on demand, are bounded only by the timeouts of their suites.
	if len(names) == 1 && names[0] == selected[0].group && names[0] != onDemand {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, groupTimeout, fmt.Errorf("the whole run timed out after %s", groupTimeout))
		defer cancel()
	}
	err = r.runAll(ctx, selected)
	for _, g := range groups {
		if g.search > 0 && slices.Contains(names, g.name) && ctx.Err() == nil {
			err = errors.Join(err, r.search(ctx, g.search, ""))
		}
	}
	return cmp.Or(err, context.Cause(ctx))
}

// runAll runs every suite, also after a failure, and prints a summary. It returns an error unless all suites passed.
// It prints the output of a single suite as it arrives, and otherwise that of each suite at its end.
func (r *runner) runAll(ctx context.Context, selected []suite) error {
	jobs := make([]*job, len(selected))
	for i, s := range selected {
		var err error
		if jobs[i], err = newJob(s); err != nil {
			return err
		}
		defer jobs[i].log.Close()
		if len(selected) == 1 {
			jobs[i].output.to = io.MultiWriter(r.out, jobs[i].log)
		}
	}
	start := time.Now()
	r.runLanes(ctx, jobs, func(j *job) {
		j.started = time.Since(start)
		r.print(func() { fmt.Fprintf(r.out, "Starting %s after %s.\n", j.id(), j.started.Round(time.Second)) })
	}, func(j *job) { r.print(func() { j.report(r.out) }) })
	return r.summarize(jobs, time.Since(start))
}

// runLanes runs the jobs in two lanes, each in the order of the table: the tests that depend on real time, and the
// background suites. One goroutine downloads and builds ahead of both lanes, so two processes never make the same target.
func (r *runner) runLanes(ctx context.Context, jobs []*job, starting, finished func(*job)) {
	var all sync.WaitGroup
	all.Go(func() {
		for _, j := range jobs {
			if err := r.setUp(ctx, j); err != nil {
				j.err = fmt.Errorf("could not run: %w", err)
			}
			close(j.ready)
		}
	})
	for _, background := range []bool{false, true} {
		all.Go(func() {
			for _, j := range jobs {
				if j.background != background {
					continue
				}
				if <-j.ready; j.err == nil {
					starting(j)
					j.err = r.run(ctx, j)
				}
				finished(j)
			}
		})
	}
	all.Wait()
}

// print keeps the lines of the two lanes apart.
func (r *runner) print(write func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	write()
}

// newJob creates the output file of a suite, and an empty directory for the logs of its nodes and workers.
func newJob(s suite) (j *job, err error) {
	j = &job{suite: s, ready: make(chan struct{})}
	if j.logs, err = filepath.Abs(filepath.Join(logDirectory, s.id())); err != nil {
		return nil, err
	}
	if err = errors.Join(os.RemoveAll(j.logs), os.MkdirAll(j.logs, 0o755)); err != nil {
		return nil, err
	}
	j.log, err = os.Create(j.logs + ".log")
	j.output = newOutput(j.log)
	return j, err
}

func (r *runner) setUp(ctx context.Context, j *job) error {
	ctx, cancel := context.WithTimeoutCause(ctx, groupTimeout, fmt.Errorf("timed out after %s", groupTimeout))
	defer cancel()
	err := r.makeOnce(ctx, j, j.download)
	for attempt := 1; err != nil && attempt < downloadAttempts && ctx.Err() == nil; attempt++ {
		fmt.Fprintf(j.output, "Download attempt %d of %d failed; retrying in %s.\n", attempt, downloadAttempts, r.retryDelay)
		syncx.Sleep(ctx, r.retryDelay)
		err = r.makeOnce(ctx, j, j.download)
	}
	if err != nil {
		return err
	}
	return r.makeOnce(ctx, j, j.build)
}

// makeOnce makes those of the targets that no earlier job has made.
func (r *runner) makeOnce(ctx context.Context, j *job, list string) error {
	made := r.madeTargets()
	targets := slices.DeleteFunc(strings.Fields(list), func(target string) bool { return slices.Contains(made, target) })
	if len(targets) == 0 {
		return nil
	}
	cpu, err := r.make(ctx, j, setupNiceness, targets)
	if j.setupCPU += cpu; err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.made = append(r.made, targets...)
	return nil
}

func (r *runner) madeTargets() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.made)
}

func (r *runner) run(ctx context.Context, j *job) (err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, j.timeout(), fmt.Errorf("timed out after %s", j.timeout()))
	defer cancel()
	start, niceness, variables := time.Now(), 0, []string{"PAWL_TEST_LOGS=" + j.logs}
	if j.background {
		niceness = backgroundNiceness
	}
	if r.tempDir != "" && !j.needsDisk {
		variables = append(variables, "TMPDIR="+r.tempDir)
	}
	j.runCPU, err = r.make(ctx, j, niceness, []string{j.target}, variables...)
	j.elapsed = time.Since(start)
	if len(j.output.failed) > 0 {
		return cmp.Or(context.Cause(ctx), reportTests(j.output, "failed", j.output.failed))
	}
	if missing := j.output.notRun(r.required[j.id()]); err == nil && len(missing) > 0 {
		return reportTests(j.output, "skipped or not run", missing)
	}
	return err
}

// make makes the targets, and then kills the processes that they left behind. It returns their CPU time.
func (r *runner) make(ctx context.Context, j *job, niceness int, targets []string, variables ...string) (cpu time.Duration, err error) {
	args := []string{"-n", strconv.Itoa(niceness), "make", "--keep-going", "--no-print-directory", "TEST_FLAGS=-vet=off -count=1 -json"}
	for _, target := range r.madeTargets() {
		args = append(args, "--old-file="+target)
	}
	c := exec.CommandContext(ctx, "nice", slices.Concat(args, targets, strings.Fields(j.sample))...)
	// Inherited options, such as -j or -i, would run parts of a suite at the same time or hide their failures.
	c.Env = slices.Concat(os.Environ(), variables, []string{"MAKEFLAGS="})
	c.Stdout, c.Stderr, c.WaitDelay = j.output, j.output, stopDelay
	platform.OwnGroup(c)
	c.Cancel = func() error { return platform.SignalGroup(c.Process.Pid, syscall.SIGTERM) }
	err = c.Run()
	if state := c.ProcessState; state != nil {
		_ = platform.SignalGroup(state.Pid(), syscall.SIGKILL) // the group is normally empty
		cpu = state.UserTime() + state.SystemTime()
	}
	j.output.flush()
	if errors.Is(err, exec.ErrWaitDelay) {
		err = errors.New("it left a process running")
	}
	if err != nil {
		return cpu, cmp.Or(context.Cause(ctx), fmt.Errorf("make %s: %w", strings.Join(targets, " "), err))
	}
	return cpu, nil
}
