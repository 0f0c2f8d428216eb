package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// program is a Go package, a test file or a conformance worker of a release.
type program struct {
	release *release
	// name is the path in the release.
	name string
	// files lists the program's source files and helpers.
	files []string
	// private means that the program tests private names, so it never runs.
	private bool
	// skipped lists the Go tests that do not run, because the last release has the same ones.
	skipped []string
	// build compiles a Go program once. It is nil for other languages.
	build func() result
	run   func(*program) []result

	differences []difference
}

// result is the outcome of a test, or of one of the checks below. Skipped tests have no result.
type result struct {
	test   string
	failed bool
	output string
}

const (
	// compileCheck is the compilation or the type check of a program.
	compileCheck = "compile"
	// processCheck fails if a test runner crashes, times out or runs no test.
	processCheck = "process"
)

func (p *program) String() string { return p.release.version + " " + p.name }

// selectPrograms returns the programs to run, and prints the reason for omitting each of the others.
// The argument must end with the programs of the last release.
func selectPrograms(programs []*program) (selected []*program) {
	last := programs[len(programs)-1].release
	omitted := map[string][]string{}
	for _, p := range programs {
		if reason := p.reasonToOmit(last); reason != "" {
			heading := p.release.version + ", " + reason
			omitted[heading] = append(omitted[heading], p.name)
		} else {
			p.skipped = p.goTestsRepeatedIn(last)
			selected = append(selected, p)
		}
	}
	for _, heading := range slices.Sorted(maps.Keys(omitted)) {
		fmt.Printf("not run (%s): %s\n", heading, strings.Join(omitted[heading], " "))
	}
	return selected
}

func (p *program) reasonToOmit(last *release) string {
	switch {
	case p.private:
		return "tests of private names"
	case p.release == last || len(p.differences) > 0:
		return ""
	case p.isIdenticalIn(last, p.files...):
		return "identical in " + last.version
	case len(p.sdkTestFiles()) > 0 && p.isIdenticalIn(last, p.sdkTestFiles()...):
		// Otherwise one edit of a shared helper would run all tests of an SDK again.
		return "only test helpers differ from " + last.version
	}
	return ""
}

// sdkTestFiles returns the files that contain the program's tests, or nil if the program is not part of an SDK.
func (p *program) sdkTestFiles() []string {
	if !strings.HasPrefix(p.name, "sdk/") {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(p.files), func(name string) bool {
		return name != p.name && !goTest.MatchString(p.release.files[name])
	})
}

// isIdenticalIn reports whether another release has these files of the program, with the same content.
func (p *program) isIdenticalIn(other *release, files ...string) bool {
	return !slices.ContainsFunc(files, func(name string) bool {
		content, ok := other.files[name]
		return !ok || content != p.release.files[name]
	})
}
