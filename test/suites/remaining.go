package main

import (
	"maps"
	"slices"
	"strings"
)

// Most Go tests are the same with and without -short. If shortSuite has passed such a test in this run, defaultSuite
// repeats it only with the race detector.

// reducedLine is what seed.Short logs.
const reducedLine = "reduced by -short"

// remaining returns the required tests that did not pass at full size, with all their subtests.
func (o *output) remaining(required []testID) []testID {
	partial := map[testID]bool{}
	for _, id := range slices.AppendSeq(slices.Clone(o.skipped), maps.Keys(o.reduced)) {
		id.name, _, _ = strings.Cut(id.name, "/")
		partial[id] = true
	}
	return slices.DeleteFunc(slices.Clone(required), func(id testID) bool {
		_, passed := o.passed[id]
		return passed && !partial[id]
	})
}

// selectTests returns the environment variable that limits test-long and test-fsm to these tests.
func selectTests(tests []testID) string {
	names := make([]string, len(tests))
	for i, id := range tests {
		names[i] = id.name
	}
	return "LONG_TESTS=" + strings.Join(names, "|")
}
