package main

import (
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/jepsen/seed"
)

// grepTests returns the text that matches a pattern in the test files of the repository, by package.
func grepTests(t *testing.T, pattern string) map[string][]string {
	out, err := exec.Command("git", "grep", "--untracked", "-oE", pattern, "--", "*_test.go").Output()
	if err != nil {
		t.Fatal(err)
	}
	matches := map[string][]string{}
	for line := range strings.Lines(string(out)) {
		file, text, _ := strings.Cut(strings.TrimSpace(line), ":")
		pkg := "./" + path.Dir(file)
		matches[pkg] = append(matches[pkg], strings.TrimPrefix(text, "func "))
	}
	return matches
}

func TestSeedFileMatchesTheRandomTests(t *testing.T) {
	seed.SkipIfShort(t) // needs git
	t.Chdir("../..")
	entries, err := readEntries()
	if err != nil {
		t.Fatal(err)
	}
	tests, unlisted := grepTests(t, "^func Test[A-Za-z0-9_]*"), grepTests(t, `seed\.Of\(`)
	for _, e := range entries {
		switch {
		case e.pkg == makeTarget:
			delete(unlisted, "./test/"+e.tests)
			if out, err := exec.Command("make", "--dry-run", "--silent", "JAVA_21=jdk", "COMMIT=none", e.tests).Output(); err != nil || len(out) == 0 {
				t.Errorf("%s: make has no commands for the target (%v)", e, err)
			}
			continue
		case e.tests == ".":
			delete(unlisted, e.pkg)
		}
		for pattern := range strings.SplitSeq(e.tests, "|") {
			if !slices.ContainsFunc(tests[e.pkg], regexp.MustCompile(pattern).MatchString) {
				t.Errorf("%s: %q matches no test", e, pattern)
			}
		}
	}
	for pkg := range unlisted {
		t.Errorf("%s has random tests; add a line such as %q to %s", pkg, entry{batch{parallel, pkg, ".", 10_001, 0}, 1}, seedFile)
	}
}

func TestInvalidLinesAreRejected(t *testing.T) {
	for line, want := range map[string]string{
		"parallel ./fsm . 1 1":     "want the columns",
		"quick ./fsm . 1 1 1":      "mode:",
		"parallel fsm . 1 1 1":     "package:",
		"parallel ./fsm . new 1 1": "column 4:",
		"parallel ./fsm . 1 1 0":   "batches:",
	} {
		if _, err := parseEntry(line); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
}

// runSeeds runs the command in a new module. Its Go test and its make target pass only with a seed below 100.
func runSeeds(t *testing.T, lines string, o options) (string, error) {
	seed.SkipIfShort(t) // needs the compiler
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"go.mod": "module example\ngo 1.26\n", seedFile: lines,
		"Makefile": "small: ; @test $${#PAWL_SEED} -le 2\n",
		"p/p_test.go": `package p; import ("os"; "testing")
			func TestSmall(t *testing.T) { if len(os.Getenv("PAWL_SEED")) > 2 { t.Error("failed with runs", os.Getenv("PAWL_RUNS")) } }`,
	} {
		if err := os.MkdirAll(path.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var out strings.Builder
	err := run(t.Context(), &out, o)
	return out.String(), err
}

func TestGateRunsEveryRecordedBatch(t *testing.T) {
	t.Setenv("PAWL_SEED", "new")
	out, err := runSeeds(t, "parallel ./p Small 1 50 3 # a comment\nparallel ./p Renamed 1 0 1\nserial make small 7 0 1\n", options{})
	for _, want := range []string{"3 passed, 2 failed", "failed with runs 50", "with:\n  PAWL_SEED=101 PAWL_RUNS=50 go test ./p -run 'Small'", "matches no test"} {
		if err == nil || !strings.Contains(out, want) {
			t.Errorf("got %v, want an error and %q in:\n%s", err, want, out)
		}
	}
}

func TestSearchPrintsALineThatFailsTheGate(t *testing.T) {
	const recorded = "serial make small 1 5 2\n"
	if out, err := runSeeds(t, recorded, options{}); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	out, err := runSeeds(t, recorded, options{search: time.Hour})
	_, line, found := strings.Cut(out, "Add this line to "+seedFile+":")
	if err == nil || !found {
		t.Fatalf("got %v, want an error and a new line in:\n%s", err, out)
	}
	if out, err := runSeeds(t, recorded+line, options{}); err == nil || !strings.Contains(out, "2 passed, 1 failed") {
		t.Errorf("got %v, want one failed batch in:\n%s", err, out)
	}
}

func TestRunWithoutABatchFails(t *testing.T) {
	for _, o := range []options{{only: "large"}, {search: time.Nanosecond}} {
		if out, err := runSeeds(t, "serial make small 1 0 1\n", o); err == nil || !strings.Contains(err.Error(), "no batch") {
			t.Errorf("%+v: got %v, want an error\n%s", o, err, out)
		}
	}
}
