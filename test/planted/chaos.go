package main

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"time"
)

// chaosTime is the timeout for one chaos run, which is repeated once if it is inconclusive.
const chaosTime = 15 * time.Minute

// chaosRun is a run of "make chaos" that must detect a bug.
type chaosRun struct {
	name   string
	reason *regexp.Regexp // matches the output, so that an unrelated failure does not count
}

// plantInChaos builds a server with the bug and starts the bug's chaos run. It returns errNotFound if the run is valid.
func (f *workspace) plantInChaos(ctx context.Context, b *bug) error {
	overlay, err := f.overlay(b)
	if err != nil {
		return err
	}
	binary := filepath.Join(f.temp, "pawl-faults")
	if err := f.compile(ctx, "build", "-tags", "faults", "-overlay", overlay, "-o", binary, "./cmd/pawl"); err != nil {
		return fmt.Errorf("build the server: %w", err)
	}
	ctx, stop := context.WithTimeout(ctx, chaosTime)
	defer stop()
	c := exec.CommandContext(ctx, "make", "--old-file=chaos-build", "chaos",
		"CHAOS_RUNS="+b.chaos.name, "CHAOS_BINARY="+binary, "CHAOS_REPORTS="+filepath.Join(f.temp, "reports"))
	c.Dir, c.Env, c.WaitDelay = f.root, environmentWith(b.name), time.Second
	switch out, err := c.CombinedOutput(); {
	case err == nil:
		return errNotFound
	case !b.chaos.reason.Match(out):
		return fmt.Errorf("the chaos run %s failed without reporting %q: %w\n%s", b.chaos.name, b.chaos.reason, err, out)
	}
	return nil
}
