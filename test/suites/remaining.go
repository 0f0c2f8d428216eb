package main

import (
	"maps"
	"slices"
	"strings"
)

// Most Go tests are the same with and without -short. If shortSuite has passed such a test in this run, only
// the race tests repeat it.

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

// selectTests returns the environment variables that limit a suite to these tests, so that it links only their packages.
func selectTests(tests []testID) []string {
	var names, packages []string
	for _, id := range tests {
		if names = append(names, id.name); !slices.Contains(packages, "./"+id.dir) {
			packages = append(packages, "./"+id.dir)
		}
	}
	return []string{"LONG_TESTS=" + strings.Join(names, "|"), "LONG_PACKAGES=" + strings.Join(packages, " ")}
}
