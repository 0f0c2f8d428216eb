package main

import (
	"fmt"
	"maps"
	"os"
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
	// slow means that only "make released-all" runs the program.
	slow bool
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
func selectPrograms(programs []*program, all bool) (selected []*program) {
	omitted := map[string][]string{}
	for _, p := range programs {
		if reason := p.reasonToOmit(selected, all); reason != "" {
			heading := p.release.version + ", " + reason
			omitted[heading] = append(omitted[heading], p.name)
		} else {
			selected = append(selected, p)
		}
	}
	for _, heading := range slices.Sorted(maps.Keys(omitted)) {
		fmt.Printf("not run (%s): %s\n", heading, strings.Join(omitted[heading], " "))
	}
	return selected
}

func (p *program) reasonToOmit(selected []*program, all bool) string {
	switch {
	case p.private:
		return "tests of private names"
	case all:
		return ""
	case p.slow:
		return "slow, left to make released-all"
	case len(p.differences) > 0:
		return ""
	case p.isIdenticalIn(p.release.root, p.files...):
		return "identical to the current files, which other suites run"
	case strings.HasPrefix(p.name, "sdk/") && p.isIdenticalIn(p.release.root, p.name):
		// Otherwise one edit of a shared helper would make CI run all tests of an SDK twice.
		return "only test helpers differ, left to make released-all"
	}
	for _, other := range selected {
		if other.name == p.name && len(other.differences) == 0 && p.isIdenticalIn(other.release.dir, p.files...) {
			return "identical to " + other.release.version
		}
	}
	return ""
}

// isIdenticalIn reports whether another source tree has these files of the program, with the same content.
func (p *program) isIdenticalIn(tree string, files ...string) bool {
	return !slices.ContainsFunc(files, func(name string) bool {
		content, err := os.ReadFile(tree + "/" + name)
		return err != nil || string(content) != p.release.files[name]
	})
}
