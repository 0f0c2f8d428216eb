package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/pawlhq/pawl/internal/platform"
)

// sweepCheckout is hidden, so that the checks of the source ignore it. It keeps its downloads and builds between runs.
const sweepCheckout = "bin/.sweep"

// sweep runs the named part, or else the oldest one, at the current commit in a separate checkout. The developer can
// therefore edit and commit while it runs. It records a pass in the working directory.
func sweep(ctx context.Context, out io.Writer, parts []string) error {
	passes, err := readPasses()
	if err != nil {
		return err
	}
	if len(parts) == 0 {
		parts = []string{oldestPart(passes)}
	}
	if len(parts) > 1 {
		return errors.New("PART: a sweep runs one part; use make release-check for several")
	}
	if err := checkParts(parts); err != nil {
		return err
	}
	lock, err := lockSweep()
	if err != nil {
		return err
	}
	defer lock.Close()
	commit, changed, err := headCommit()
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "Running the part %s at commit %s, in %s.\n", parts[0], commit, sweepCheckout)
	if changed {
		fmt.Fprintln(out, "Your uncommitted changes are not tested.")
	}
	if err := checkOut(commit); err != nil {
		return err
	}
	if err := runInCheckout(ctx, out, parts[0]); ctx.Err() != nil {
		return errors.New("interrupted")
	} else if err != nil {
		return fmt.Errorf("the part %s did not pass at %s (%w); its logs are in %s; commit a fix, and run make sweep PART=%[1]s",
			parts[0], commit, err, filepath.Join(sweepCheckout, logDirectory))
	}
	if err := recordPass(pass{parts[0], commit}); err != nil {
		return err
	}
	fmt.Fprintf(out, "%s\nThe part %s passed at %s. Commit %s.\n", describePasses(), parts[0], commit, passFile)
	return nil
}

// lockSweep keeps a second sweep from replacing the files of a running one.
func lockSweep() (io.Closer, error) {
	if err := os.MkdirAll(sweepCheckout, 0o755); err != nil {
		return nil, err
	}
	file, err := os.Create(sweepCheckout + ".lock")
	if err != nil {
		return nil, err
	}
	lock, err := platform.Lock(file)
	if err != nil {
		file.Close()
	}
	if errors.Is(err, platform.ErrLocked) {
		return nil, fmt.Errorf("another sweep is running in %s; wait for it, or stop it", sweepCheckout)
	}
	return lock, err
}

// checkOut makes sweepCheckout a repository whose files are those of a commit, apart from ignored files.
func checkOut(commit string) error {
	root, err := os.Getwd()
	if err != nil {
		return err
	}
	// The explicit directories keep git from finding the developer's repository, which surrounds the checkout.
	inCheckout := []string{"-C", sweepCheckout, "--git-dir=.git", "--work-tree=."}
	for _, args := range [][]string{
		{"init", "--quiet"},
		{"fetch", "--quiet", "--update-shallow", root, "HEAD"},
		{"checkout", "--quiet", "--force", "--detach", commit},
		{"clean", "--quiet", "--force", "-d"},
	} {
		if _, err := git(append(inCheckout, args...)...); err != nil {
			return err
		}
	}
	return nil
}

// runInCheckout runs a part with the runner and the table of the checked-out commit.
func runInCheckout(ctx context.Context, out io.Writer, part string) error {
	c := exec.CommandContext(ctx, ".ci/run", part)
	c.Dir, c.Stdout, c.Stderr, c.WaitDelay = sweepCheckout, out, out, 2*stopDelay
	c.Cancel = func() error { return c.Process.Signal(syscall.SIGTERM) }
	return c.Run()
}
