package main

import (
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

func TestEveryTestIsInASuite(t *testing.T) {
	seed.SkipIfShort(t) // needs git
	t.Chdir("../..")
	required, orphans, err := assignTests(suites)
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range orphans {
		t.Errorf("%s in %s is in no suite; add it to test/suites/table.go", id.name, id.dir)
	}
	for _, s := range suites {
		for _, selector := range s.goTests {
			if !slices.ContainsFunc(required[s.target], func(id testID) bool { return selects([]string{selector}, id) }) {
				t.Errorf("suite %s: %q selects no test", s.target, selector)
			}
		}
		for _, pattern := range s.otherTests {
			if found, _ := filepath.Glob(pattern); len(found) == 0 {
				t.Errorf("suite %s: there is no directory %s", s.target, pattern)
			}
		}
	}
}

// Make does nothing, and succeeds, for a target that is only declared phony or that names a directory.
func TestEverySuiteRunsCommands(t *testing.T) {
	seed.SkipIfShort(t)
	for _, s := range suites {
		for target := range strings.FieldsSeq(s.target + " " + s.download + " " + s.build) {
			if dryRun(t, target) == "" {
				t.Errorf("make --dry-run %s printed nothing, want its commands", target)
			}
		}
	}
}

// inRepository changes to a new git repository with these files.
func inRepository(t *testing.T, files map[string]string) {
	seed.SkipIfShort(t) // needs git and the compiler
	t.Chdir(t.TempDir())
	files["go.mod"] = "module " + module + "\ngo 1.26\n"
	for name, text := range files {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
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
	required, orphans, err := assignTests([]suite{{target: "node", otherTests: []string{"e"}}})
	if want := []testID{{"b/c", "TestIt"}, {"d", "test_d.py"}}; err != nil || !slices.Equal(orphans, want) {
		t.Errorf("got the orphans %v (%v), want %v", orphans, err, want)
	}
	if got, want := required[defaultSuite], []testID{{"a", "TestIt"}}; !slices.Equal(got, want) {
		t.Errorf("the default suite has %v, want %v", got, want)
	}
}

func TestOneRunReportsEveryKindOfFailure(t *testing.T) {
	inRepository(t, map[string]string{
		"Makefile": `.PHONY: good bad crash skip subtest tagged hidden
good bad crash skip subtest tagged: ; @go test $(TEST_FLAGS) ./$@
hidden: ; @-go test $(TEST_FLAGS) ./bad
flaky flaky-packages flaky-build: ; @test -e $@.ran || { touch $@.ran; exit 1; }
broken-packages no-tool: ; @no-such-tool
hang: ; @tail -f /dev/null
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
		{suite{target: "hang", timeout: 100 * time.Millisecond}, "FAILED, timed out after 100ms"},
		{suite{target: "offline", download: "broken-packages"}, "FAILED, could not run: make broken-packages"},
		{suite{target: "unbuilt", build: "flaky-build"}, "FAILED, could not run: make flaky-build"},
		{suite{target: "downloaded", download: "flaky-packages"}, "passed"},
		{suite{target: "good"}, "passed"},
	}
	var table []suite
	for _, c := range cases {
		if c.goTests = []string{c.target}; c.timeout == 0 {
			c.timeout = setupTimeout
		}
		table = append(table, c.suite)
	}
	required, _, err := assignTests(table)
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("MAKEFLAGS", "i")
	var out strings.Builder
	if err := (runner{out: &out, required: required}).runAll(t.Context(), table); err == nil || !strings.HasPrefix(err.Error(), "11 of 13 ") {
		t.Errorf("got %v, want 11 of 13 failed suites", err)
	}
	t.Log(&out)
	for _, c := range cases {
		if !regexp.MustCompile(`(?m)^` + c.target + ` +exclusive( +\d+ s){4}  ` + c.want).MatchString(out.String()) {
			t.Errorf("the summary does not report %s as %q", c.target, c.want)
		}
	}
	for text, want := range map[string]bool{"the reason": true, "panic: the crash": true, "subtest TestIt/part": true, "ok  \t" + module + "/good": true, "noise": false} {
		if got := strings.Contains(out.String(), text); got != want {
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

func TestOnlySkippedAndReducedTestsRunAgain(t *testing.T) {
	source, err := os.ReadFile("../../jepsen/seed/seed.go")
	if err != nil {
		t.Fatal(err)
	}
	inRepository(t, map[string]string{
		"Makefile":  "test: ; @go test $(TEST_FLAGS) -short ./p\ntest-long: ; @echo \"again: $$LONG_TESTS in $$LONG_PACKAGES.\"\n",
		"p/seed.go": string(source),
		"p/p_test.go": `package seed
import "testing"
func TestWhole(t *testing.T) {}
func TestLong(t *testing.T) { SkipIfShort(t) }
func TestLongPart(t *testing.T) { t.Run("part", func(t *testing.T) { SkipIfShort(t) }) }
func TestRandom(t *testing.T) { t.Run("part", func(t *testing.T) { Runs(t, 10) }) }
`})
	table := []suite{{target: shortSuite, timeout: setupTimeout}, {target: defaultSuite, afterShort: true, timeout: setupTimeout}}
	required, _, err := assignTests(table)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	err = runner{out: &out, required: required}.runAll(t.Context(), table)
	for _, want := range []string{"again: TestLong|TestLongPart|TestRandom in ./p.", "tests skipped or not run: 3"} {
		if err == nil || !strings.Contains(out.String(), want) {
			t.Errorf("got %v, want a failure and %q in:\n%s", err, want, &out)
		}
	}
}

// A test that reads the flag itself would never run at full size in CI.
func TestOnlyPackageSeedReadsTheShortFlag(t *testing.T) {
	seed.SkipIfShort(t) // needs git
	out, err := exec.CommandContext(t.Context(), "git", "-C", "../..", "grep", "-l", `testing\.Short(`, "--", "*.go").Output()
	if string(out) != "jepsen/seed/seed.go\n" {
		t.Errorf("use seed.Short instead of testing.Short in these files (%v):\n%s", err, out)
	}
}

func TestWaitingSuitesRunAtTheSameTime(t *testing.T) {
	inRepository(t, map[string]string{"Makefile": "pipe: ; @mkfifo pipe\nwrite: ; @echo hello >pipe\nread: ; @cat pipe; false\n"})
	table := []suite{{target: "write", build: "pipe", class: waits, timeout: setupTimeout}, {target: "read", class: waits, timeout: setupTimeout}}
	var out strings.Builder
	err := runner{out: &out}.runAll(t.Context(), table)
	if err == nil || err.Error() != "1 of 2 suites failed: read" || !strings.Contains(out.String(), "==> make read\nhello\n") {
		t.Errorf("got %v, want separate outputs and the failure of read:\n%s", err, &out)
	}
}

func TestComputeSuiteHasTheLowestPriority(t *testing.T) {
	seed.SkipIfShort(t) // needs GNU nice
	inRepository(t, map[string]string{"Makefile": "show: ; @echo priority $$(nice)\n"})
	var out strings.Builder
	err := runner{out: &out}.runAll(t.Context(), []suite{{target: "show", class: compute, timeout: setupTimeout}})
	if err != nil || !strings.Contains(out.String(), "priority 19\n") {
		t.Errorf("got %v, want priority 19:\n%s", err, &out)
	}
}

func TestSharedTargetIsMadeOnce(t *testing.T) {
	inRepository(t, map[string]string{"Makefile": ".PHONY: shared\nshared: ; @echo building\na b: shared ; @echo running\n"})
	var out strings.Builder
	table := []suite{{target: "a", build: "shared", timeout: setupTimeout}, {target: "b", build: "shared", timeout: setupTimeout}}
	if err := (runner{out: &out}).runAll(t.Context(), table); err != nil || strings.Count(out.String(), "building") != 1 || strings.Count(out.String(), "running") != 2 {
		t.Errorf("got %v, want one build and two runs:\n%s", err, &out)
	}
}

func TestOnlyAFailedSuiteKeepsItsLogs(t *testing.T) {
	inRepository(t, map[string]string{"Makefile": "good bad: ; @touch \"$$PAWL_TEST_LOGS/node\"; test $@ = good\n"})
	var out strings.Builder
	err := runner{out: &out}.runAll(t.Context(), []suite{{target: "good", timeout: setupTimeout}, {target: "bad", timeout: setupTimeout}})
	kept, _ := filepath.Glob(logDirectory + "/*/node")
	if err == nil || !slices.Equal(kept, []string{logDirectory + "/bad/node"}) || !strings.Contains(out.String(), logDirectory+"/bad.\n") {
		t.Errorf("got %v and the logs %v, want the output to name only those of bad:\n%s", err, kept, &out)
	}
}

func TestUnknownSuiteIsRejectedWithTheChoices(t *testing.T) {
	if _, err := selectSuites([]string{"lint", "caos"}); err == nil || !strings.Contains(err.Error(), "chaos") {
		t.Errorf("got %v, want an error that lists the suites", err)
	}
}
