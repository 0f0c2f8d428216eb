// Command planted verifies that the tests detect bugs. It plants one bug at a time, and reports which test detects it
// and how fast. It fails if no test detects a bug. `make planted` runs it. With names as arguments, it plants only
// those bugs.
//
//	go run ./test/planted skip-the-fence
//
// Each bug is a file in the directory bugs, with a description, the lines to change, and the tests to run. The
// compiler receives the changed source as an overlay, so the checkout is not modified. Most bugs share one overlay,
// and an environment variable selects one of them at run time.
//
// A bug in the Python or TypeScript SDK is applied to a temporary copy of that SDK. Its tests use the server that
// PAWL_BINARY names, or else build bin/pawl.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"
)

func main() {
	short := flag.Bool("short", false, "run the detectors at the size that CI uses, and omit the chaos runs")
	size := flag.Int("sample", 0, "plant only this number of bugs, which -seed selects")
	seed := flag.Uint64("seed", 1, "the seed of the sample")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	names, err := sample(*size, *seed)
	if err == nil {
		err = run(ctx, os.Stdout, append(flag.Args(), names...), *short)
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "planted:", err)
		os.Exit(1)
	}
}

// sample returns the names of size random bugs.
func sample(size int, seed uint64) (names []string, err error) {
	bugs, err := readBugs()
	if err != nil {
		return nil, err
	}
	if size < 0 || size > len(bugs) {
		return nil, fmt.Errorf("sample: got %d, want 0 to %d", size, len(bugs))
	}
	for _, i := range rand.New(rand.NewPCG(seed, 0)).Perm(len(bugs))[:size] {
		names = append(names, bugs[i].name)
	}
	return names, nil
}

// run plants the bugs of these names, or all, and prints a line for each.
func run(ctx context.Context, out io.Writer, names []string, short bool) error {
	bugs, err := readBugs()
	if err != nil {
		return err
	}
	if len(names) > 0 {
		for _, name := range names {
			if !slices.ContainsFunc(bugs, func(b *bug) bool { return b.name == name }) {
				return fmt.Errorf("there is no bug %s", name)
			}
		}
		bugs = slices.DeleteFunc(bugs, func(b *bug) bool { return !slices.Contains(names, b.name) })
	}
	slices.SortStableFunc(bugs, func(a, b *bug) int { return a.costRank() - b.costRank() })
	f, err := newWorkspace(ctx)
	if err != nil {
		return err
	}
	defer f.clear()
	f.short = short
	if err := f.prepare(ctx, bugs); err != nil {
		return err
	}
	const row = "%-30s  %-70s  %s\n"
	fmt.Fprintf(out, row, "BUG", "FOUND BY", "AFTER")
	found := 0
	for _, b := range bugs {
		by, err := f.plant(ctx, b)
		if b.ledgerRule != "" && (err == nil && !short || len(b.layers) == 0) {
			by, err = f.plantInLedger(ctx, b)
		}
		if err == nil && b.chaos != nil && !short {
			by.test += ", chaos " + b.chaos.name
			err = f.plantInChaos(ctx, b)
		}
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, errNotFound):
			fmt.Fprintf(out, row, b.name, "NOBODY", by.after.Round(10*time.Millisecond))
		case err != nil:
			fmt.Fprintf(out, row, b.name, "not known: "+err.Error(), "")
		default:
			found++
			fmt.Fprintf(out, row, b.name, by.layer.pkg+" "+by.test, by.after.Round(10*time.Millisecond))
		}
	}
	fmt.Fprintf(out, "found %d of %d\n", found, len(bugs))
	if found < len(bugs) {
		return fmt.Errorf("%d of %d planted bugs were not found", len(bugs)-found, len(bugs))
	}
	return nil
}

// costRank orders bugs by the duration of their tests, so that slow bugs run last.
func (b *bug) costRank() int {
	switch {
	case b.chaos != nil:
		return 3
	case b.ledgerRule != "":
		return 2
	case b.layers[0].tests == "": // all tests of a package
		return 1
	}
	return 0
}
