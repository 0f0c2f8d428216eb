package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"
)

const (
	// batchGroup names the directory of the batches' logs.
	batchGroup = "batches"
	// plantedTarget is the batch of planted bugs. A search runs it only once, because it must compile most packages.
	plantedTarget = "planted"
	// testsPerBatch keeps a batch of Go tests short, and its command readable.
	testsPerBatch = 8
	// maxSeed keeps a seed exact in JavaScript and in shell arithmetic.
	maxSeed = 1 << 40
)

// search runs batches of random tests with new seeds, until its time is over or a batch fails. It lets a running
// batch finish, so that the deadline cannot hide a test that hangs.
func (r *runner) search(ctx context.Context, duration time.Duration, only string) error {
	batches, err := searchBatches(only)
	if err != nil {
		return err
	}
	if len(batches) == 0 {
		return fmt.Errorf("ONLY: no batch contains %q; use a part of a test's name, of a package, or of a target such as ledger", only)
	}
	rand.Shuffle(len(batches), func(i, j int) { batches[i], batches[j] = batches[j], batches[i] })
	passed, err := alternate(batches, duration, func(s suite) error { return r.runBatch(ctx, s) })
	if err == nil {
		fmt.Fprintf(r.out, "The search found no failure. Batches run: %d; kinds of batches: %d.\n", passed, len(batches))
	}
	return err
}

// alternate runs the planted bugs once, and gives half of the remaining time to the ledger test, which has found the
// most bugs. It takes the batches of each share in turn, and returns the number that passed.
func alternate(batches []suite, duration time.Duration, run func(suite) error) (passed int, err error) {
	type share struct {
		queue []suite
		spent time.Duration
	}
	var ledger, others, planted share
	for _, s := range batches {
		switch {
		case strings.HasPrefix(s.target, "ledger"):
			ledger.queue = append(ledger.queue, s)
		case s.target == plantedTarget:
			planted.queue = append(planted.queue, s)
		default:
			others.queue = append(others.queue, s)
		}
	}
	for ; ledger.spent+others.spent+planted.spent < duration; passed++ {
		shares := slices.DeleteFunc([]*share{&ledger, &planted, &others}, func(s *share) bool { return len(s.queue) == 0 })
		if len(shares) == 0 {
			break
		}
		s := slices.MinFunc(shares, func(a, b *share) int { return cmp.Compare(a.spent, b.spent) })
		start, next := time.Now(), s.queue[0]
		if err := run(next); err != nil {
			return passed, err
		}
		if s.queue, s.spent = s.queue[1:], s.spent+time.Since(start); s != &planted {
			s.queue = append(s.queue, next)
		}
	}
	return passed, nil
}

// runBatch runs a batch with a new seed. It prints one line, and the output of a failure.
func (r *runner) runBatch(ctx context.Context, s suite) error {
	s.group, s.sample = batchGroup, strings.TrimSpace(fmt.Sprint("PAWL_SEED=", 1+rand.Uint64N(maxSeed), " ", s.sample))
	j, err := newJob(s)
	if err != nil {
		return err
	}
	defer j.log.Close()
	fmt.Fprintln(r.out, j.command())
	if err := r.setUp(ctx, j); err != nil {
		j.printOutput(r.out)
		return fmt.Errorf("could not run: %w", err)
	}
	j.err = r.run(ctx, j)
	j.finishLogs()
	switch {
	case ctx.Err() != nil:
		return errors.New("interrupted")
	case j.err != nil:
		j.printOutput(r.out)
		fmt.Fprintln(r.out, `Turn this failure into an ordinary test, as "Seeds" in docs/internals/contributing.md describes.`)
		return j.err
	}
	fmt.Fprintf(r.out, "  passed in %.0f s\n", j.elapsed.Seconds())
	return nil
}

// searchBatches returns the batches of searchTargets, and those of the Go tests that call seed.Of. A new random test
// therefore joins the search without a list. It selects the targets, packages and tests whose names contain only.
func searchBatches(only string) ([]suite, error) {
	files, err := listFiles()
	if err != nil {
		return nil, err
	}
	batches := slices.DeleteFunc(slices.Clone(searchTargets), func(s suite) bool { return !strings.Contains(s.target, only) })
	table, seen := allSuites(), map[string]bool{}
	for _, file := range files {
		dir := path.Dir(file)
		if !strings.HasSuffix(file, "_test.go") || seen[dir] || !inMainModule(dir) {
			continue
		}
		seen[dir] = true
		tests, err := testsThatCall(dir, "Of")
		if err != nil {
			return nil, err
		}
		tests = slices.DeleteFunc(tests, func(name string) bool {
			return !strings.Contains("./"+dir+" "+name, only) || !slices.ContainsFunc(ownersOf(table, testID{dir, name}), runsPlainGoTest)
		})
		for names := range slices.Chunk(tests, testsPerBatch) {
			batches = append(batches, suite{target: defaultSuite, sample: goTestSample(dir + " " + strings.Join(names, "|")),
				budget: 5 * minutes, download: "go-packages", build: "test-tools"})
		}
	}
	return batches, nil
}

// runsPlainGoTest reports whether the suite's tests need no flags or tools, so that any target can run them.
func runsPlainGoTest(s suite) bool { return s.target == defaultSuite || s.target == "test-fsm" }
