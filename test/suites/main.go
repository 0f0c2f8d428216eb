// Command suites runs the test suites in table.go: CI, the release gate, and the search for failing seeds. Run it
// through .ci/run or make, from the root of the repository.
//
// It exits with 1 if a suite failed, timed out or could not run, or if one of its Go tests did not run.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"
)

const usage = `Usage:
  .ci/run [NAME...]              run suites; a name is GROUP, SUITE or GROUP/SUITE, and the default is the group ci
  .ci/run -gate [PART...]        make release-check: run parts of the release gate, by default all five
  .ci/run -sweep [PART]          make sweep: run the part that passed longest ago, in a separate checkout
  .ci/run -search MINUTES [TEXT] make search: run random tests with new seeds; TEXT selects tests by name
`

// options are the flags of the command. At most one of them is set.
type options struct {
	gate, sweep bool
	search      time.Duration
}

func main() {
	var o options
	flag.Usage = func() { fmt.Fprint(os.Stderr, usage) }
	flag.BoolVar(&o.gate, "gate", false, "")
	flag.BoolVar(&o.sweep, "sweep", false, "")
	flag.Func("search", "", func(text string) (err error) {
		if o.search, err = time.ParseDuration(text + "m"); err != nil || o.search <= 0 {
			return errors.New("MINUTES must be a positive number, such as 30")
		}
		return nil
	})
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := run(ctx, o, flag.Args())
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "suites:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options, names []string) error {
	if flag.NFlag() > 1 {
		return errors.New("use only one of -gate, -sweep and -search")
	}
	if o.sweep {
		return sweep(ctx, os.Stdout, names)
	}
	required, orphans, err := assignTests(allSuites())
	if err != nil {
		return err
	}
	if len(orphans) > 0 {
		return reportTests(os.Stderr, "in no suite of test/suites/table.go", orphans)
	}
	tempDir, err := memoryTempDir()
	if err != nil {
		fmt.Printf("The suites share the disk with the builds, which may stall their nodes: %v.\n", err)
	}
	defer os.RemoveAll(tempDir)
	r := &runner{out: os.Stdout, required: required, tempDir: tempDir, retryDelay: 10 * time.Second}
	switch {
	case o.gate:
		return runGate(ctx, r.out, names, func(ctx context.Context, part string) error { return r.runNamed(ctx, part) })
	case o.search > 0:
		return r.search(ctx, o.search, strings.Join(names, " "))
	case len(names) == 0:
		names = []string{ci}
		r.footer = describePasses()
	}
	return r.runNamed(ctx, names...)
}
