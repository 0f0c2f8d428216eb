package main

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
)

const (
	seedFile = "test/seeds/seeds.txt"

	// The modes of an entry.
	parallel = "parallel"
	serial   = "serial"

	// makeTarget replaces the package of an entry that runs a make target.
	makeTarget = "make"

	// defaultStride separates the seeds of batches whose tests choose their own number of runs.
	defaultStride = 10_000
	// maxBatches catches a seed in the wrong column.
	maxBatches = 1000
)

// batch is one run of a test binary or of a make target. The header of seeds.txt describes the fields.
type batch struct {
	mode, pkg, tests string
	seed, runs       uint64
}

// entry is a line of seeds.txt: a batch, and the number of times that it runs with consecutive seed ranges.
type entry struct {
	batch
	batches uint64
}

// String returns the entry as a line of seeds.txt.
func (e entry) String() string {
	return fmt.Sprintf("%s %s %s %d %d %d", e.mode, e.pkg, e.tests, e.seed, e.runs, e.batches)
}

// variables returns the environment variables that package seed reads.
func (b batch) variables() []string {
	runs := ""
	if b.runs > 0 {
		runs = fmt.Sprint(b.runs)
	}
	return []string{fmt.Sprint("PAWL_SEED=", b.seed), "PAWL_RUNS=" + runs}
}

// shellCommand returns the command that repeats the batch.
func (b batch) shellCommand() string {
	variables := strings.Join(b.variables(), " ")
	if b.pkg == makeTarget {
		return variables + " make " + b.tests
	}
	return fmt.Sprintf("%s go test %s -run '%s'", variables, b.pkg, b.tests)
}

func readEntries() (entries []entry, err error) {
	text, err := os.ReadFile(seedFile)
	if err != nil {
		return nil, err
	}
	for i, line := range strings.Split(string(text), "\n") {
		if line, _, _ = strings.Cut(line, "#"); strings.TrimSpace(line) == "" {
			continue
		}
		e, err := parseEntry(line)
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", seedFile, i+1, err)
		}
		entries = append(entries, e)
	}
	return entries, nil
}

func parseEntry(line string) (e entry, err error) {
	fields := strings.Fields(line)
	if len(fields) != 6 {
		return e, errors.New("want the columns MODE PACKAGE TESTS SEED RUNS BATCHES")
	}
	e.mode, e.pkg, e.tests = fields[0], fields[1], fields[2]
	for i, number := range []*uint64{&e.seed, &e.runs, &e.batches} {
		if *number, err = strconv.ParseUint(fields[3+i], 10, 64); err != nil {
			return e, fmt.Errorf("column %d: %q is not an unsigned 64-bit number", 4+i, fields[3+i])
		}
	}
	switch {
	case e.mode != parallel && e.mode != serial:
		return e, fmt.Errorf("mode: %q is not %s or %s", e.mode, parallel, serial)
	case e.pkg != makeTarget && !strings.HasPrefix(e.pkg, "./"):
		return e, fmt.Errorf("package: %q is not %s or a path that starts with ./", e.pkg, makeTarget)
	case e.batches < 1 || e.batches > maxBatches:
		return e, fmt.Errorf("batches: %d is not between 1 and %d", e.batches, maxBatches)
	}
	return e, nil
}

func recordedBatches(entries []entry) (batches []batch) {
	for _, e := range entries {
		for range e.batches {
			batches = append(batches, e.batch)
			e.seed += cmp.Or(e.runs, defaultStride)
		}
	}
	return batches
}

// newBatches returns one batch with a new seed for each test. The order is random, so that short searches try different tests.
func newBatches(recorded []batch) (batches []batch) {
	for _, b := range recorded {
		if !slices.ContainsFunc(batches, func(other batch) bool { return other.pkg == b.pkg && other.tests == b.tests }) {
			b.seed = rand.Uint64()
			batches = append(batches, b)
		}
	}
	rand.Shuffle(len(batches), func(i, j int) { batches[i], batches[j] = batches[j], batches[i] })
	return batches
}
