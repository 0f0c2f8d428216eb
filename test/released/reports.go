package main

import (
	"encoding/json"
	"encoding/xml"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
)

// goResults parses the output of test2json. A test that did not finish has failed.
func goResults(process result) (results []result) {
	var all strings.Builder
	running, hasOwnError, finished := map[string]string{}, map[string]bool{}, false
	for line := range strings.Lines(process.output) {
		var e struct{ Action, Test, Output string }
		if json.Unmarshal([]byte(line), &e) != nil {
			e.Output = line
		}
		all.WriteString(e.Output)
		switch {
		case e.Test == "":
			finished = finished || e.Output == "PASS\n" || e.Output == "FAIL\n"
		case e.Action == "run" || e.Action == "output":
			running[e.Test] += e.Output
			hasOwnError[e.Test] = hasOwnError[e.Test] || goLogLine.MatchString(e.Output) && !strings.Contains(e.Output, "PAWL_SEED=")
		case e.Action == "skip":
			delete(running, e.Test)
		case e.Action == "pass" || e.Action == "fail":
			// A failed subtest also fails its parents. Such a parent counts only if it logged something itself.
			inherited := slices.ContainsFunc(results, func(r result) bool { return r.failed && strings.HasPrefix(r.test, e.Test+"/") })
			if !inherited || hasOwnError[e.Test] {
				results = append(results, result{e.Test, e.Action == "fail", running[e.Test]})
			}
			delete(running, e.Test)
		}
	}
	for _, test := range slices.Sorted(maps.Keys(running)) {
		results = append(results, result{test, true, running[test]})
	}
	process.output = all.String()
	return withProcessFailure(results, process, finished)
}

var goLogLine = regexp.MustCompile(`^\s+\w+\.go:\d+: `)

// junitElement is a suite, a test case or an outcome in a JUnit XML report.
type junitElement struct {
	XMLName  xml.Name
	Name     string         `xml:"name,attr"`
	Text     string         `xml:",chardata"`
	Children []junitElement `xml:",any"`
}

// junitResults parses the report of pytest or Node.
func junitResults(file string, process result) []result {
	var root junitElement
	text, err := os.ReadFile(file)
	if err == nil {
		err = xml.Unmarshal(text, &root)
	}
	if err != nil {
		process.output += "read the report: " + err.Error()
	}
	results := root.results()
	for i, r := range results {
		if strings.HasSuffix(r.test, ".test.js") { // Node reports a crashed or empty file as a test, without its output.
			results[i] = result{processCheck, true, process.output}
		}
	}
	return withProcessFailure(results, process, err == nil)
}

func (e junitElement) results() (results []result) {
	own := result{test: e.Name}
	for _, child := range e.Children {
		switch child.XMLName.Local {
		case "skipped":
			return nil
		case "failure", "error":
			own.failed, own.output = true, own.output+child.Text
		default:
			results = append(results, child.results()...)
		}
	}
	if e.XMLName.Local == "testcase" {
		results = append(results, own)
	}
	return results
}

// withProcessFailure adds a failure if the test runner did not finish, ran no test, or failed without a failed test.
func withProcessFailure(results []result, process result, finished bool) []result {
	if !finished || len(results) == 0 || process.failed && !slices.ContainsFunc(results, func(r result) bool { return r.failed }) {
		return append(results, result{processCheck, true, process.output})
	}
	return results
}
