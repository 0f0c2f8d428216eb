package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/pawlhq/pawl/internal/platform"
)

const (
	// batchTimeout only detects a stuck batch. A test binary times out a minute earlier, and prints its stacks.
	batchTimeout = 20 * time.Minute
	// stopDelay is the time between SIGTERM and SIGKILL, in which a batch can stop its servers.
	stopDelay = 5 * time.Second
	// maxOutput limits the output that is kept of one batch.
	maxOutput = 256 << 10
)

// runner runs each batch in its own process, because the tests of a package may share variables.
type runner struct {
	out io.Writer
	dir string // holds the test binaries

	mu     sync.Mutex
	passed int
	failed []batch
}

// compile builds the test binary of each package once.
func (r *runner) compile(ctx context.Context, batches []batch) error {
	done := map[string]bool{makeTarget: true}
	for _, b := range batches {
		if done[b.pkg] {
			continue
		}
		done[b.pkg] = true
		if out, err := exec.CommandContext(ctx, "go", "test", "-c", "-vet=off", "-o", r.binary(b), b.pkg).CombinedOutput(); err != nil {
			return fmt.Errorf("build the tests of %s: %w\n%s", b.pkg, err, out)
		}
	}
	return nil
}

func (r *runner) binary(b batch) string {
	return filepath.Join(r.dir, strings.ReplaceAll(b.pkg[len("./"):], "/", "-")+".test")
}

// search starts batches with new seeds until the deadline or the first failure. It lets running batches finish,
// so that the deadline cannot hide a test that hangs.
func (r *runner) search(ctx context.Context, recorded []batch, deadline time.Time) {
	more := func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return len(r.failed) == 0 && time.Now().Before(deadline)
	}
	tests := len(newBatches(recorded))
	for ctx.Err() == nil && more() {
		var batches []batch
		for len(batches) < runtime.GOMAXPROCS(0) { // A search of one test also uses every core.
			batches = append(batches, newBatches(recorded)...)
		}
		r.runAll(ctx, batches, more)
	}
	if tried := r.passed + len(r.failed); tried < tests {
		fmt.Fprintf(r.out, "The search ended after %d of %d tests.\n", tried, tests)
	}
}

// runAll runs the parallel batches on all cores, and then the serial batches. It starts batches while more returns true.
func (r *runner) runAll(ctx context.Context, batches []batch, more func() bool) {
	for _, phase := range []struct {
		mode  string
		slots int
	}{{parallel, runtime.GOMAXPROCS(0)}, {serial, 1}} {
		var running sync.WaitGroup
		slots := make(chan struct{}, phase.slots)
		for _, b := range batches {
			if b.mode != phase.mode {
				continue
			}
			if slots <- struct{}{}; ctx.Err() != nil || !more() {
				break
			}
			running.Go(func() {
				r.run(ctx, b)
				<-slots
			})
		}
		running.Wait()
	}
}

// run runs a batch and records its result.
func (r *runner) run(ctx context.Context, b batch) {
	var out tail
	began := time.Now()
	err := r.execute(ctx, b, &out)
	if err == nil && bytes.Contains(out, []byte("no tests to run")) {
		err = errors.New("the pattern matches no test")
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	result := "ok"
	switch {
	case err == nil:
		r.passed++
	case ctx.Err() != nil:
		result = "stopped"
	default:
		result, r.failed = "FAIL", append(r.failed, b)
		fmt.Fprintf(r.out, "%s%v\n", out, err)
	}
	fmt.Fprintf(r.out, "%-7s %4.0f s  %s\n", result, time.Since(began).Seconds(), b.shellCommand())
}

func (r *runner) execute(ctx context.Context, b batch, out io.Writer) error {
	ctx, cancel := context.WithTimeoutCause(ctx, batchTimeout, fmt.Errorf("timed out after %s", batchTimeout))
	defer cancel()
	c := exec.CommandContext(ctx, "make", "--no-print-directory", b.tests)
	if b.pkg != makeTarget {
		c = exec.CommandContext(ctx, r.binary(b), "-test.run="+b.tests, "-test.failfast", "-test.paniconexit0", fmt.Sprint("-test.timeout=", batchTimeout-time.Minute))
		c.Dir = b.pkg
	}
	c.Env = slices.Concat(os.Environ(), b.variables(), []string{"MAKEFLAGS="})
	c.Stdout, c.Stderr, c.WaitDelay = out, out, stopDelay
	platform.OwnGroup(c)
	c.Cancel = func() error { return platform.SignalGroup(c.Process.Pid, syscall.SIGTERM) }
	err := c.Run()
	return cmp.Or(context.Cause(ctx), err)
}

// report prints the summary. It returns an error if a batch failed, or if none ran.
func (r *runner) report(newSeeds bool) error {
	fmt.Fprintf(r.out, "Batches: %d passed, %d failed.\n", r.passed, len(r.failed))
	for _, b := range r.failed {
		fmt.Fprintf(r.out, "\nRepeat the failure with:\n  %s\n", b.shellCommand())
		if newSeeds {
			fmt.Fprintf(r.out, "Add this line to %s:\n  %s\n", seedFile, entry{b, 1})
		}
	}
	switch {
	case len(r.failed) > 0:
		return errors.New("a batch failed")
	case r.passed == 0:
		return errors.New("no batch ran")
	}
	return nil
}

// tail is a writer that keeps the last maxOutput bytes.
type tail []byte

func (t *tail) Write(p []byte) (int, error) {
	all := append(*t, p...)
	*t = all[max(0, len(all)-maxOutput):]
	return len(p), nil
}
