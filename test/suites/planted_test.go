package main

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
)

// minDetectedInCI is the percentage of the planted bugs for which CI must run a listed detector.
const minDetectedInCI = 95

// detectors says which tests run in CI and in the release gate.
type detectors struct {
	*testing.T
	table []suite
	// all holds the Go tests of each directory, and long those that -short skips.
	all, long map[string][]string
}

// TestTableRunsTheDetectorsOfThePlantedBugs only compares lists. "make planted SHORT=1" shows that the detectors
// also find their bugs with CI's number of seeds.
func TestTableRunsTheDetectorsOfThePlantedBugs(t *testing.T) {
	seed.SkipIfShort(t) // parses most tests
	t.Chdir("../..")
	files, err := filepath.Glob("test/planted/bugs/*.txt")
	if len(files) == 0 {
		t.Fatalf("found no bugs (%v)", err)
	}
	d := detectors{T: t, table: allSuites(), all: map[string][]string{}, long: map[string][]string{}}
	var onlyGate []string
	for _, file := range files {
		var found []string
		for line := range strings.Lines(d.read(file)) {
			found = append(found, d.groupsThatRun(strings.TrimSuffix(line, "\n"))...)
		}
		switch name := strings.TrimSuffix(path.Base(file), ".txt"); {
		case slices.Contains(found, ci):
		case slices.ContainsFunc(found, func(group string) bool { return group != onDemand }):
			onlyGate = append(onlyGate, name)
		default:
			t.Errorf("neither CI nor the release gate runs a detector of %s", name)
		}
	}
	t.Logf("CI runs a detector of %d of %d bugs. Only the gate detects %v", len(files)-len(onlyGate), len(files), onlyGate)
	if 100*(len(files)-len(onlyGate)) < minDetectedInCI*len(files) {
		t.Errorf("CI covers less than %d%% of the bugs; add detectors to longSample", minDetectedInCI)
	}
}

// groupsThatRun returns the groups that run the detector in a line of a bug file. Other lines have no groups.
func (d detectors) groupsThatRun(line string) (groups []string) {
	dir, pattern, _ := strings.Cut(line, " ")
	if dir == "ledger" {
		// CI's sample may be too small, so only the suite with all seeds counts.
		for _, s := range d.table {
			if s.target == "ledger" && s.sample == "" {
				groups = append(groups, s.group)
			}
		}
	}
	dir, isLayer := strings.CutPrefix(dir, "./")
	if !isLayer {
		return groups
	}
	for _, s := range d.table {
		if selects(s.otherTests, testID{dir: dir}) {
			groups = append(groups, s.group)
		}
	}
	for _, name := range d.matchingTests(dir, pattern) {
		if !slices.Contains(d.long[dir], name) {
			groups = append(groups, ci) // "make test" or "make test-others"
		}
		for _, s := range ownersOf(d.table, testID{dir, name}) {
			groups = append(groups, s.group)
		}
	}
	return groups
}

// matchingTests returns the Go tests of a directory that match a pattern for go test -run.
func (d detectors) matchingTests(dir, pattern string) []string {
	if _, ok := d.all[dir]; !ok {
		files, _ := filepath.Glob(dir + "/*_test.go") // the pattern is valid
		for _, file := range files {
			d.all[dir] = append(d.all[dir], goTestNames([]byte(d.read(file)))...)
		}
		var err error
		if d.long[dir], err = testsThatCall(dir, "SkipIfShort"); err != nil {
			d.Fatal(err)
		}
	}
	pattern, _, _ = strings.Cut(pattern, "/")
	if len(d.all[dir]) == 0 {
		return nil
	}
	names := regexp.MustCompile(pattern)
	return slices.DeleteFunc(slices.Clone(d.all[dir]), func(name string) bool { return !names.MatchString(name) })
}

func (d detectors) read(file string) string {
	text, err := os.ReadFile(file)
	if err != nil {
		d.Fatal(err)
	}
	return string(text)
}
