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
	// skipped lists the Go tests that do not run, because a later release has the same ones.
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
// The argument must be ordered by release, oldest first.
func selectPrograms(programs []*program) (selected []*program) {
	var releases []*release
	for _, p := range programs {
		releases = append(releases, p.release)
	}
	releases = slices.Compact(releases)
	omitted := map[string][]string{}
	for _, p := range programs {
		later := releases[slices.Index(releases, p.release)+1:]
		if reason := p.reasonToOmit(later); reason != "" {
			heading := p.release.version + ", " + reason
			omitted[heading] = append(omitted[heading], p.name)
		} else {
			p.skipped = p.goTestsRepeatedIn(later)
			selected = append(selected, p)
		}
	}
	for _, heading := range slices.Sorted(maps.Keys(omitted)) {
		fmt.Printf("not run (%s): %s\n", heading, strings.Join(omitted[heading], " "))
	}
	return selected
}

func (p *program) reasonToOmit(later []*release) string {
	if p.private {
		return "tests of private names"
	}
	if len(p.differences) > 0 {
		return ""
	}
	for _, other := range slices.Backward(later) {
		switch {
		case p.isIdenticalIn(other, p.files...):
			return "identical in " + other.version
		case len(p.sdkTestFiles()) > 0 && p.isIdenticalIn(other, p.sdkTestFiles()...):
			// Otherwise one edit of a shared helper would run all tests of an SDK again.
			return "only test helpers differ from " + other.version
		}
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
