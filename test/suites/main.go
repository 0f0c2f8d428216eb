// Command suites runs the test suites in table.go, for .ci/run and "make release-check". Run it from the root of
// the repository. Its arguments are suites or groups, and the default is the group ci.
//
// It exits with 1 if a suite failed, timed out or could not run, or if one of its Go tests did not run.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "suites:", err)
		os.Exit(1)
	}
}

func run(names []string) error {
	if len(names) == 0 {
		names = []string{ci}
	}
	selected, err := selectSuites(names)
	if err != nil {
		return err
	}
	required, orphans, err := assignTests(suites)
	if err != nil {
		return err
	}
	if len(orphans) > 0 {
		return reportTests(os.Stderr, "in no suite of test/suites/table.go", orphans)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if timeout, ok := groupTimeouts[names[0]]; ok && len(names) == 1 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, timeout, fmt.Errorf("the whole run timed out after %s", timeout))
		defer cancel()
	}
	tempDir, err := memoryTempDir()
	if err != nil {
		fmt.Printf("The suites share the disk, which may stall their nodes: %v.\n", err)
	}
	defer os.RemoveAll(tempDir)
	return runner{out: os.Stdout, required: required, tempDir: tempDir, retryDelay: 10 * time.Second}.runAll(ctx, selected)
}

func selectSuites(names []string) (selected []suite, err error) {
	for _, name := range names {
		found := slices.DeleteFunc(slices.Clone(suites), func(s suite) bool { return s.target != name && s.group != name })
		if len(found) == 0 {
			text := fmt.Sprintf("%q is not a suite or a group; use one of these:\n  %-18s %s", name, "SUITE", "GROUP")
			for _, s := range suites {
				text += fmt.Sprintf("\n  %-18s %s", s.target, s.group)
			}
			return nil, errors.New(text)
		}
		selected = append(selected, found...)
	}
	return selected, nil
}
