package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
)

// CI runs the tests whose names start with TestTable, also if they are long.

func TestTableStaysWithinItsBudgets(t *testing.T) {
	for _, g := range groups {
		t.Logf("%s: %s", g.name, g.budget())
		if g.name != onDemand && g.budget() > groupBudget {
			t.Errorf("the budgets of %s add up to %s, want at most %s; shrink a sample or move a suite", g.name, g.budget(), groupBudget)
		}
	}
	seen := map[string]bool{}
	for _, s := range allSuites() {
		if s.budget <= 0 || seen[s.id()] {
			t.Errorf("%s has no budget, or is listed twice", s.id())
		}
		seen[s.id()] = true
	}
}

func TestTableGivesTheMeasuringSuitesAnIdleMachine(t *testing.T) {
	for target, part := range map[string][]suite{"chaos-outage": clusters, "bench-gate": packaging} {
		if last := part[len(part)-1]; last.target != target || slices.ContainsFunc(part, func(s suite) bool { return s.background }) {
			t.Errorf("a part ends with %s, want %s, and no background suite", last.target, target)
		}
	}
}

func TestTableAgreesWithTheWorkflowAndThePassFile(t *testing.T) {
	t.Chdir("../..")
	workflow, err := os.ReadFile(".github/workflows/gate.yml")
	if want := "part: [" + strings.Join(gateParts(), ", ") + "]"; !strings.Contains(string(workflow), want) {
		t.Errorf("gate.yml lacks the line %q (%v)", want, err)
	}
	if _, err := readPasses(); err != nil {
		t.Error(err)
	}
}

func TestTableHasASuiteForEveryTest(t *testing.T) {
	seed.SkipIfShort(t) // needs git
	t.Chdir("../..")
	required, orphans, err := assignTests(allSuites())
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range orphans {
		t.Errorf("%s in %s is in no suite; add it to test/suites/table.go", id.name, id.dir)
	}
	for _, s := range allSuites() {
		for _, selector := range s.goTests {
			if !slices.ContainsFunc(required[s.id()], func(id testID) bool { return selects([]string{selector}, id) }) {
				t.Errorf("suite %s: %q selects no test", s.id(), selector)
			}
		}
		for _, pattern := range s.otherTests {
			if found, _ := filepath.Glob(pattern); len(found) == 0 {
				t.Errorf("suite %s: there is no directory %s", s.id(), pattern)
			}
		}
	}
}

// Make does nothing, and succeeds, for a target that is only declared phony or that names a directory.
func TestTableNamesOnlyTargetsThatRunCommands(t *testing.T) {
	seed.SkipIfShort(t)
	targets := map[string]bool{}
	for _, s := range slices.Concat(allSuites(), searchTargets) {
		for target := range strings.FieldsSeq(s.target + " " + s.download + " " + s.build) {
			targets[target] = true
		}
	}
	for target := range targets {
		if dryRun(t, target) == "" {
			t.Errorf("make --dry-run %s printed nothing, want its commands", target)
		}
	}
}

// A suite that installed or built a shared file itself could replace it while the other lane or the setup uses it.
func TestTableDeclaresAllDownloadsAndBuilds(t *testing.T) {
	seed.SkipIfShort(t) // needs make
	const downloads = `-m venv|npm .* ci\b|micromamba|apt-get|git archive [0-9a-f]`
	const builds = `|-o bin/pawl |scripts/build\.js|--editable|cmd/dist -local|rm -rf sdk/`
	for _, s := range allSuites() {
		if s.group == onDemand {
			continue
		}
		for _, x := range []struct{ targets, made, forbidden string }{
			{s.build, s.download, downloads},
			{s.target, s.download + " " + s.build, downloads + builds},
		} {
			if x.targets == "" {
				continue
			}
			made := dryRun(t, x.made+" "+s.sample)
			for line := range strings.Lines(dryRun(t, x.targets+" "+s.sample)) {
				if regexp.MustCompile(x.forbidden).MatchString(line) && !strings.Contains(made, line) {
					t.Errorf("suite %s: add the target of this command to its download or build: %s", s.id(), line)
				}
			}
		}
		if strings.Contains(dryRun(t, s.target), "-o bin/pawl ") && !slices.Contains(strings.Fields(s.build), "program") {
			t.Errorf("suite %s: add program to its build", s.id())
		}
	}
}

func TestTableTargetsAddTheSharedFlagsToThoseOfTheUser(t *testing.T) {
	seed.SkipIfShort(t) // needs make
	flags := "-tags=mine"
	for range 2 { // The second run is a make inside make.
		t.Setenv("GOFLAGS", flags)
		t.Setenv("MAKEFLAGS", "")
		out, err := exec.Command("make", "-s", "-C", "../..", "goflags").Output()
		if flags = strings.TrimSpace(string(out)); err != nil || !strings.HasSuffix(flags, "-dwarf=false -tags=mine") || strings.Count(flags, "-trimpath") != 1 {
			t.Fatalf("got %q (%v), want the shared flags once, and then -tags=mine", flags, err)
		}
	}
}

// dryRuns caches the results of dryRun, because many suites share their downloads and builds.
var dryRuns = map[string]string{}

// dryRun returns the commands that make runs for the targets in a fresh clone.
func dryRun(t *testing.T, targets string) string {
	t.Helper()
	if targets = strings.Join(strings.Fields(targets), " "); dryRuns[targets] != "" {
		return dryRuns[targets]
	}
	args := []string{"--dry-run", "--always-make", "--silent", "MAKE=echo", "JAVA_21=jdk", "COMMIT=none"}
	c := exec.CommandContext(t.Context(), "make", append(args, strings.Fields(targets)...)...)
	c.Dir, c.Env = "../..", append(os.Environ(), "MAKEFLAGS=")
	out, err := c.CombinedOutput()
	if err != nil {
		t.Errorf("make --dry-run %s: %v\n%s", targets, err, out)
	}
	dryRuns[targets] = string(out)
	return string(out)
}
