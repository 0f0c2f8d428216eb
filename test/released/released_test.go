package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const breakEntry = `[{kind: break, change: It stalls., conflict: It must stall., option: None.,
  failures: [{programs: [0.3.0 a.py], test: pay, output: stalled}]}]`

func newProgram(t *testing.T, version, source string) *program {
	r := &release{version: version, root: t.TempDir(), dir: t.TempDir(), files: map[string]string{"a.py": source, "helper.py": "helper"}}
	for name, text := range r.files {
		writeFile(t, r.dir, name, text)
	}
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
		p := newProgram(t, "0.3.0", "")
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
		err := assignDifferences([]byte(strings.Replace(breakEntry, c.from, c.to, 1)), []*program{newProgram(t, "0.3.0", "")})
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("got %v, want %s", err, c.want)
		}
	}
}

func TestOnlyIdenticalProgramsWithoutDifferencesAreOmitted(t *testing.T) {
	older, p := newProgram(t, "0.3.0", "test"), newProgram(t, "0.4.0", "test")
	check := func(situation string, all, want bool, selected ...*program) {
		t.Helper()
		if got := p.reasonToOmit(selected, all) != ""; got != want {
			t.Errorf("%s: omitted is %v, want %v", situation, got, want)
		}
	}
	check("deleted since", false, false)
	check("identical to another release", false, true, older)
	older.differences = []difference{{}}
	check("identical to a failing program", false, false, older)
	writeFile(t, p.release.root, "a.py", "test")
	writeFile(t, p.release.root, "helper.py", "edited")
	check("edited helper", false, false)
	writeFile(t, p.release.root, "helper.py", "helper")
	check("unchanged", false, true)
	check("complete run", true, false)
	p.differences = []difference{{}}
	check("listed", false, false)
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
