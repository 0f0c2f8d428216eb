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
	"strings"
	"syscall"
	"time"

	"github.com/pawlhq/pawl/internal/platform"
	"github.com/pawlhq/pawl/internal/syncx"
)

const (
	downloadAttempts = 3
	// setupTimeout bounds the downloads of a suite, and its build. It is long because they only get idle CPU time.
	setupTimeout = 45 * time.Minute
	// stopDelay is the time between SIGTERM and SIGKILL, in which a suite can stop its servers.
	stopDelay = 10 * time.Second
	// logDirectory holds the output of each suite, and the logs of the nodes and workers of each failed suite.
	logDirectory = "bin/logs"
	// These are the arguments of nice. Downloads and builds precede compute suites, because other suites wait for them.
	setupNiceness, computeNiceness = "12", "39"
)

// runner runs suites in the working directory. Each stage gets a copy.
type runner struct {
	out        io.Writer
	required   map[string][]testID
	retryDelay time.Duration
	// tempDir, if set, is TMPDIR for the suites that share the machine. Exclusive suites use the disk.
	tempDir string
	// short is the output of shortSuite, once it has run.
	short *output
	// made lists the download and build targets that have succeeded. They are not made again, because that could
	// replace a file that another suite is using.
	made []string
}

// runAll runs every suite, also after a failure, and prints a summary. It returns an error unless all suites passed.
// It prints the output of a single suite as it arrives, and otherwise that of each suite at its end.
func (r runner) runAll(ctx context.Context, selected []suite) error {
	jobs, live := make([]*job, len(selected)), len(selected) == 1
	for i, s := range selected {
		jobs[i] = &job{suite: s}
		if err := jobs[i].openLogs(); err != nil {
			return err
		}
		defer jobs[i].log.Close()
		if live {
			jobs[i].output.to = r.out
		}
	}
	start, done := time.Now(), make(chan *job)
	for slices.ContainsFunc(jobs, func(j *job) bool { return j.stage != finished }) {
		for j := nextJob(jobs); j != nil; j = nextJob(jobs) {
			if j.active = true; j.stage == running {
				j.started = time.Since(start)
				fmt.Fprintf(r.out, "Starting make %s after %s.\n", j.target, j.started.Round(time.Second))
			}
			go r.runStage(ctx, j, done)
		}
		j := <-done
		if j.active = false; j.err == nil && j.stage != running {
			r.made = slices.Concat(r.made, r.unmade(j))
			j.stage++
			continue
		}
		if j.stage = finished; j.target == shortSuite {
			r.short = j.output
		}
		j.report(r.out)
	}
	return summarize(r.out, jobs, time.Since(start))
}

// openLogs creates the job's output file, and an empty directory for the logs of its nodes and workers.
func (j *job) openLogs() (err error) {
	if j.logs, err = filepath.Abs(filepath.Join(logDirectory, strings.ReplaceAll(j.target, " ", "_"))); err != nil {
		return err
	}
	if err = errors.Join(os.RemoveAll(j.logs), os.MkdirAll(j.logs, 0o755)); err != nil {
		return err
	}
	j.log, err = os.Create(j.logs + ".log")
	j.output = newOutput(j.log)
	return err
}

// unmade returns the download or build targets that a job still needs in its stage.
func (r runner) unmade(j *job) []string {
	targets := strings.Fields([...]string{downloading: j.download, building: j.build}[j.stage])
	return slices.DeleteFunc(targets, func(target string) bool { return slices.Contains(r.made, target) })
}

func (r runner) runStage(ctx context.Context, j *job, done chan<- *job) {
	start, timeout := time.Now(), setupTimeout
	if j.stage == running {
		timeout = j.timeout
	}
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("timed out after %s", timeout))
	defer cancel()
	if j.stage == running {
		j.err = r.run(ctx, j)
		j.elapsed = time.Since(start)
	} else if err := r.setUp(ctx, j); err != nil {
		j.err = fmt.Errorf("could not run: %w", err)
	}
	done <- j
}

func (r runner) run(ctx context.Context, j *job) error {
	out, required, variables := j.output, r.required[j.target], []string{"PAWL_TEST_LOGS=" + j.logs}
	if r.tempDir != "" && j.class != exclusive {
		variables = append(variables, "TMPDIR="+r.tempDir)
	}
	if j.afterShort && r.short != nil {
		required = r.short.remaining(required)
		variables = append(variables, selectTests(required)...)
	}
	err := r.make(ctx, j, strings.Fields(j.target), variables...)
	if len(out.failed) > 0 {
		return cmp.Or(context.Cause(ctx), reportTests(out, "failed", out.failed))
	}
	if missing := out.notRun(required); err == nil && len(missing) > 0 {
		return reportTests(out, "skipped or not run", missing)
	}
	return err
}

func (r runner) setUp(ctx context.Context, j *job) error {
	for attempt := 1; ; attempt++ {
		err := r.make(ctx, j, r.unmade(j))
		if err == nil || j.stage != downloading || attempt == downloadAttempts || ctx.Err() != nil {
			return err
		}
		fmt.Fprintf(j.output, "Download attempt %d of %d failed; retrying in %s.\n", attempt, downloadAttempts, r.retryDelay)
		syncx.Sleep(ctx, r.retryDelay)
	}
}

// make makes the targets, and then kills the processes that they left behind.
func (r runner) make(ctx context.Context, j *job, targets []string, variables ...string) error {
	if len(targets) == 0 {
		return nil
	}
	niceness := "0"
	if j.stage != running {
		niceness = setupNiceness
	} else if j.class == compute {
		niceness = computeNiceness
	}
	args := []string{"-n", niceness, "make", "--keep-going", "--no-print-directory", "TEST_FLAGS=-vet=off -count=1 -json"}
	for _, target := range r.made {
		args = append(args, "--old-file="+target)
	}
	c := exec.CommandContext(ctx, "nice", append(args, targets...)...)
	// Inherited options, such as -j or -i, would run parts of a suite at the same time or hide their failures.
	c.Env = slices.Concat(os.Environ(), variables, []string{"MAKEFLAGS="})
	c.Stdout, c.Stderr, c.WaitDelay = j.output, j.output, stopDelay
	platform.OwnGroup(c)
	c.Cancel = func() error { return platform.SignalGroup(c.Process.Pid, syscall.SIGTERM) }
	err := c.Run()
	if state := c.ProcessState; state != nil {
		_ = platform.SignalGroup(state.Pid(), syscall.SIGKILL) // the group is normally empty
		j.cpu[j.stage] += state.UserTime() + state.SystemTime()
	}
	j.output.flush()
	if errors.Is(err, exec.ErrWaitDelay) {
		err = errors.New("it left a process running")
	}
	if err != nil {
		return cmp.Or(context.Cause(ctx), fmt.Errorf("make %s: %w", strings.Join(targets, " "), err))
	}
	return nil
}
