package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const breakEntry = `[{kind: break, change: It stalls., conflict: It must stall., option: None.,
  failures: [{programs: [0.3.0 a.py], test: pay, output: stalled}]}]`

func newProgram(version, source string) *program {
	r := &release{version: version, files: map[string]string{"a.py": source, "helper.py": "helper"}}
	return &program{release: r, name: "a.py", files: []string{"a.py", "helper.py"}}
}

func writeFile(t *testing.T, dir, name, text string) string {
	file := filepath.Join(dir, name)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestFailuresMustMatchTheList(t *testing.T) {
	listed := result{"pay", true, "it stalled"}
	for _, c := range []struct {
		kind    string
		results []result
		want    string
	}{
		{"break", []result{listed, {test: "ship"}}, "<nil>"},
		{"break", []result{listed, {"ship", true, "it stalled"}}, `"ship" failed, and is not listed`},
		{"break", []result{{test: "pay"}}, `"pay" passed`},
		{"break", []result{{test: "ship"}}, `"pay" did not run`},
		{"break", []result{{"pay", true, "paid twice"}}, "without the listed output"},
		{"race", []result{{test: "pay"}}, "<nil>"},
		{"race", []result{{"pay", true, "paid twice"}}, "without the listed output"},
	} {
		p := newProgram("0.3.0", "")
		if err := assignDifferences([]byte(strings.Replace(breakEntry, "break", c.kind, 1)), []*program{p}); err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(p.verify(c.results)); !strings.Contains(got, c.want) {
			t.Errorf("%s with %v: got %s, want %s", c.kind, c.results, got, c.want)
		}
	}
}

func TestInvalidEntriesAreRejected(t *testing.T) {
	for _, c := range []struct{ from, to, want string }{
		{"break", "accepted", "must name the wrong result"},
		{"break", "other", "want accepted, addition, break or race"},
		{"conflict: It must stall., ", "", "a break needs conflict and option"},
		{"option: None.,", "", "a break needs conflict and option"},
		{"a.py", "b.py", `programs contains "0.3.0 b.py"`},
		{", output: stalled", "", "needs programs, test and output"},
		{"output", "outptu", "outptu"},
	} {
		err := assignDifferences([]byte(strings.Replace(breakEntry, c.from, c.to, 1)), []*program{newProgram("0.3.0", "")})
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("got %v, want %s", err, c.want)
		}
	}
}

func TestOlderProgramsRunOnlyIfTheyDifferOrHaveAnExpectedFailure(t *testing.T) {
	p, last := newProgram("0.4.0", "test"), newProgram("0.5.0", "test")
	check := func(situation string, want ...*program) {
		t.Helper()
		if got := selectPrograms([]*program{p, last}); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", situation, got, want)
		}
	}
	check("identical", last)
	p.differences = []difference{{}}
	check("expected failure", p, last)
	p.differences, last.release.files["helper.py"] = nil, "edited"
	check("edited helper of an example", p, last)
	p.name, p.files[0] = "sdk/a.py", "sdk/a.py"
	p.release.files[p.name] = "test"
	check("deleted since", p, last)
	last.release.files[p.name] = "test"
	check("edited helper of an SDK test", last)
	last.release.files[p.name] = "edited"
	check("edited SDK test", p, last)
}

func TestProgramOfSeveralOlderReleasesRunsOnce(t *testing.T) {
	programs := []*program{newProgram("0.3.0", "first"), newProgram("0.4.0", "second"), newProgram("0.5.0", "second"), newProgram("0.6.0", "third")}
	if got, want := selectPrograms(programs), []*program{programs[0], programs[2], programs[3]}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestOlderGoPackageSkipsTheTestsOfIdenticalFiles(t *testing.T) {
	const same = "func TestA(t *testing.T) {}\nfunc TestAB(t *testing.T) {}\nfunc TestMain(m *testing.M) {}"
	newPackage := func(version, edited string) *program {
		r := &release{version: version, files: map[string]string{"sdk/e2e/a_test.go": same, "sdk/e2e/b_test.go": edited}}
		return &program{release: r, name: "sdk/e2e", files: r.below("sdk/e2e")}
	}
	p, last := newPackage("0.4.0", "func TestB(t *testing.T) {}"), newPackage("0.5.0", "func TestC(t *testing.T) {}")
	p.differences = []difference{{Test: "TestAB/plain"}}
	selectPrograms([]*program{p, last})
	if want := []string{"TestA"}; !slices.Equal(p.skipped, want) || last.skipped != nil {
		t.Errorf("got %q and %q in the last release, want %q and nothing", p.skipped, last.skipped, want)
	}
}

func failures(results []result) string {
	var names []string
	for _, r := range results {
		if r.failed {
			names = append(names, r.test)
		}
	}
	return strings.Join(names, " ")
}

func TestGoFailureDoesNotHideOtherFailures(t *testing.T) {
	const (
		subtest = `{"Action":"fail","Test":"A/b"}` + "\n" + `{"Action":"fail","Test":"A"}` + "\n"
		end     = `{"Action":"output","Output":"FAIL\n"}` + "\n"
	)
	for events, want := range map[string]string{
		subtest + end: "A/b",
		`{"Action":"output","Test":"A","Output":"    a.go:1: a node crashed"}` + "\n" + subtest + end: "A/b A",
		subtest + `{"Action":"run","Test":"B"}`:                                                       "A/b B process",
		end:                                                                                           "process",
	} {
		if got := failures(goResults(result{processCheck, true, events})); got != want {
			t.Errorf("got %q, want %q for\n%s", got, want, events)
		}
	}
}

func TestEmptyOrTruncatedJUnitReportFails(t *testing.T) {
	for report, want := range map[string]string{
		`<testsuite><testcase name="a"/><testcase name="b"><error/></testcase></testsuite>`: "b",
		`<testsuite><testcase name="a"><skipped/></testcase></testsuite>`:                   "process",
		`<testsuites><testcase name="/empty.test.js"/></testsuites>`:                        "process",
		`<testsuite><testcase name="a"/>`:                                                   "process",
	} {
		if got := failures(junitResults(writeFile(t, t.TempDir(), "report.xml", report), result{})); got != want {
			t.Errorf("got %q, want %q for %s", got, want, report)
		}
	}
}
