package main

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/jepsen/seed"
)

// inRepository changes to a new git repository with these files.
func inRepository(t *testing.T, files map[string]string) {
	seed.SkipIfShort(t) // needs git and the compiler
	t.Chdir(t.TempDir())
	files["go.mod"] = "module " + module + "\ngo 1.26\n"
	for name, text := range files {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := exec.Command("git", "init", "-q").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

func goTest(body string) string {
	return "package p\nimport \"testing\"\nfunc TestIt(t *testing.T) { " + body + " }\n"
}

func TestTestsOfOtherModulesAndLanguagesNeedASuite(t *testing.T) {
	inRepository(t, map[string]string{"a/a_test.go": goTest(""), "b/go.mod": "", "b/c/c_test.go": goTest(""), "d/test_d.py": "", "e/e.test.ts": ""})
	required, orphans, err := assignTests([]suite{{target: "node", otherTests: []string{"e"}}, {target: "sample", group: ci, goTests: []string{"a"}},
		{target: defaultSuite, group: "clusters"}})
	if want := []testID{{"b/c", "TestIt"}, {"d", "test_d.py"}}; err != nil || !slices.Equal(orphans, want) {
		t.Errorf("got the orphans %v (%v), want %v", orphans, err, want)
	}
	for _, id := range []string{"ci/sample", "clusters/" + defaultSuite} {
		if got, want := required[id], []testID{{"a", "TestIt"}}; !slices.Equal(got, want) {
			t.Errorf("%s has %v, want %v", id, got, want)
		}
	}
}

func TestOneRunReportsEveryKindOfFailure(t *testing.T) {
	inRepository(t, map[string]string{
		"Makefile": `.PHONY: good bad crash skip subtest tagged hidden
good bad crash skip subtest tagged: ; @go test $(TEST_FLAGS) ./$@
hidden: ; @-go test $(TEST_FLAGS) ./bad
flaky flaky-packages flaky-build: ; @test -e $@.ran || { touch $@.ran; exit 1; }
broken-packages no-tool: ; @no-such-tool
downloaded offline unbuilt: ; @true
`,
		"good/p_test.go":    goTest(`t.Log("noise")`),
		"bad/p_test.go":     goTest(`t.Error("the reason")`),
		"crash/p_test.go":   goTest(`go func() { panic("the crash") }(); select {}`),
		"skip/p_test.go":    goTest(`t.Skip()`),
		"subtest/p_test.go": goTest(`t.Run("part", func(t *testing.T) { t.Skip() })`),
		"tagged/p.go":       "package p\n",
		"tagged/p_test.go":  "//go:build never\n\n" + goTest(""),
	})
	cases := []struct {
		suite
		want string
	}{
		{suite{target: "bad"}, "FAILED, tests failed: 1"},
		{suite{target: "hidden"}, "FAILED, tests failed: 1"},
		{suite{target: "crash"}, "FAILED"},
		{suite{target: "skip"}, "FAILED, tests skipped or not run: 1"},
		{suite{target: "subtest"}, "FAILED, tests skipped or not run: 1"},
		{suite{target: "tagged"}, "FAILED, tests skipped or not run: 1"},
		{suite{target: "flaky"}, "FAILED, make flaky: exit status 2"},
		{suite{target: "no-tool"}, "FAILED, make no-tool"},
		{suite{target: "offline", download: "broken-packages"}, "FAILED, could not run: make broken-packages"},
		{suite{target: "unbuilt", build: "flaky-build"}, "FAILED, could not run: make flaky-build"},
		{suite{target: "downloaded", download: "flaky-packages"}, "passed"},
		{suite{target: "good"}, "passed"},
	}
	var table []suite
	for _, c := range cases {
		c.goTests = []string{c.target}
		table = append(table, c.suite)
	}
	t.Setenv("MAKEFLAGS", "i")
	out, err := runTable(t, table...)
	if err == nil || !strings.HasPrefix(err.Error(), "10 of 12 ") {
		t.Errorf("got %v, want 10 of 12 failed suites", err)
	}
	t.Log(out)
	for _, c := range cases {
		if !regexp.MustCompile(`(?m)^ci/` + c.target + `( +\d+ s){5}  ` + c.want).MatchString(out) {
			t.Errorf("the summary does not report %s as %q", c.target, c.want)
		}
	}
	for text, want := range map[string]bool{"the reason": true, "panic: the crash": true, "subtest TestIt/part": true, "ok  \t" + module + "/good": true, "noise": false} {
		if got := strings.Contains(out, text); got != want {
			t.Errorf("the output contains %q: got %t, want %t", text, got, want)
		}
	}
}

func TestInventoryIgnoresStringsAndComments(t *testing.T) {
	source := "package p\nconst s = `\nfunc TestA(t *testing.T) {}`\n/*\nfunc TestB(t *testing.T) {}*/\nfunc TestC(t *testing.T) {}\n"
	if got := goTestNames([]byte(source)); len(got) != 1 || got[0] != "TestC" {
		t.Errorf("got %v, want only TestC", got)
	}
}

func TestUnknownSuiteIsRejectedWithTheChoices(t *testing.T) {
	if _, err := selectSuites("lint", "caos"); err == nil || !strings.Contains(err.Error(), "chaos") {
		t.Errorf("got %v, want an error that lists the suites", err)
	}
}

func TestNamesSelectGroupsAndSuites(t *testing.T) {
	for names, want := range map[string]string{
		"ledger":                "ci/ledger",
		"functions/ledger":      "functions/ledger",
		"s3 ledger ci/ledger":   "clusters/s3 ci/ledger",
		"planted functions/mcp": "on-demand/planted functions/mcp",
	} {
		selected, err := selectSuites(strings.Fields(names)...)
		var got []string
		for _, s := range selected {
			got = append(got, s.id())
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %v (%v), want %s", names, got, err, want)
		}
	}
	if selected, err := selectSuites("clusters"); len(selected) != len(clusters) {
		t.Errorf("got %d suites (%v), want %d", len(selected), err, len(clusters))
	}
}

// runTable runs suites of the group ci in the working directory, and returns the output.
func runTable(t *testing.T, table ...suite) (string, error) {
	for i := range table {
		table[i].group = cmp.Or(table[i].group, ci)
	}
	required, _, err := assignTests(table)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	err = (&runner{out: &out, required: required}).runAll(t.Context(), slices.DeleteFunc(table, func(s suite) bool { return s.group != ci }))
	return out.String(), err
}

func TestTestsRunInOrderBesideTheBackgroundLane(t *testing.T) {
	inRepository(t, map[string]string{"Makefile": `pipe: ; @mkfifo pipe
first: ; @echo $$(nice) $(SIZE) >pipe; touch first.done
second: ; @test -e first.done
linter: ; @echo got $$(cat pipe) at $$(nice)
`})
	own, err := exec.Command("nice").Output()
	if err != nil {
		t.Fatal(err)
	}
	out, err := runTable(t, suite{target: "first", sample: "SIZE=small", build: "pipe"}, suite{target: "second"}, suite{target: "linter", background: true})
	if want := "==> ci/linter\ngot " + strings.TrimSpace(string(own)) + " small at 19\n"; err != nil || !strings.Contains(out, want) {
		t.Errorf("got %v, want %q in:\n%s", err, want, out)
	}
}

func TestStuckSuiteIsStopped(t *testing.T) {
	inRepository(t, map[string]string{"Makefile": "hang: ; @tail -f /dev/null\n"})
	// The budget cancels out the constant part of the timeout.
	out, err := runTable(t, suite{target: "hang", budget: (100*time.Millisecond - minTimeout) / timeoutRatio})
	if err == nil || !strings.Contains(out, "FAILED, timed out after 100ms") {
		t.Errorf("got %v, want a timeout:\n%s", err, out)
	}
}

func TestOverrunIsOnlyAWarning(t *testing.T) {
	inRepository(t, map[string]string{"Makefile": "slow fast: ; @true\n"})
	out, err := runTable(t, suite{target: "slow", budget: time.Nanosecond}, suite{target: "fast", budget: time.Hour})
	if err != nil || !regexp.MustCompile(`(?m)^ci/slow .* passed, but over budget\nci/fast .* passed$`).MatchString(out) {
		t.Errorf("got %v, want a warning about only the suite slow:\n%s", err, out)
	}
}

func TestSummaryNamesTheOwnersOfSkippedTestsAndEndsWithMakeTest(t *testing.T) {
	inRepository(t, map[string]string{
		"Makefile":    "test: ; @go test $(TEST_FLAGS) ./...\nlast: ; @true\n",
		"a/p_test.go": goTest(`t.Skip()`),
	})
	out, err := runTable(t, suite{target: readmeSuite}, suite{target: "last"}, suite{target: defaultSuite, group: "clusters"})
	if err != nil || !regexp.MustCompile(`(?s)other suites:\n  clusters/test-long +1\n.*\nok  \t[^\n]*\n$`).MatchString(out) {
		t.Errorf("got %v, want one skipped test, and go test's line at the end:\n%s", err, out)
	}
}

func TestSharedTargetIsMadeOnce(t *testing.T) {
	inRepository(t, map[string]string{"Makefile": ".PHONY: shared\nshared: ; @echo building\na b: shared ; @echo running\n"})
	out, err := runTable(t, suite{target: "a", build: "shared"}, suite{target: "b", build: "shared"})
	if err != nil || strings.Count(out, "building") != 1 || strings.Count(out, "running") != 2 {
		t.Errorf("got %v, want one build and two runs:\n%s", err, out)
	}
}

func TestOnlyAFailedSuiteKeepsItsLogs(t *testing.T) {
	inRepository(t, map[string]string{"Makefile": "good bad: ; @touch \"$$PAWL_TEST_LOGS/node\"; test $@ = good\n"})
	out, err := runTable(t, suite{target: "good"}, suite{target: "bad", sample: "SIZE=small"})
	kept, _ := filepath.Glob(logDirectory + "/ci/*/node")
	if err == nil || !slices.Equal(kept, []string{logDirectory + "/ci/bad/node"}) || !strings.Contains(out, logDirectory+"/ci/bad.\nRepeat with: make bad SIZE=small\n") {
		t.Errorf("got %v and the logs %v, want the output to name only those of bad:\n%s", err, kept, out)
	}
}
