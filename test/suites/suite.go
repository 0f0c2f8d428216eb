package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// suite is a make target that checks Pawl, or a fixed sample of that target.
type suite struct {
	target string
	// sample lists the make variables that select a part of the target, such as MODES=replay. A variable contains no space.
	sample string
	// group says when the suite runs. It is copied from the group that lists the suite.
	group string
	// budget is the time that the suite may occupy a machine with two cores, without its downloads and its build.
	// The summary warns about an overrun, which fails nothing.
	budget time.Duration
	// background suites do not depend on real time. They run at the lowest priority, beside the other suites.
	background bool
	// needsDisk keeps the suite's temporary files on the disk, because it measures latency or memory, or runs containers that hide /dev/shm.
	needsDisk bool
	// download lists the make targets that fetch packages. Only these are retried, so they must not compile our code.
	download string
	// build lists the make targets that compile for the suite. They finish before the suite starts.
	build string
	// goTests selects the Go tests that must pass in this suite; a skipped test or subtest fails it. A selector is
	// a directory, optionally followed by a space and a regular expression for test names.
	goTests []string
	// otherTests lists the directories whose tests run in another program, such as pytest, which reports only an exit status.
	otherTests []string
}

// group is a list of suites that run together: CI, a part of the release gate, or the suites that run on demand.
type group struct {
	name string
	// setup is the budget for the downloads and builds of all suites, with warm caches and a changed state machine.
	setup  time.Duration
	suites []suite
	// search is the duration of the search that follows the suites, if any.
	search time.Duration
}

const (
	ci       = "ci"
	onDemand = "on-demand"

	// groupBudget limits the budgets of CI, and those of each part of the release gate.
	groupBudget = 35 * time.Minute
	// groupTimeout stops a stuck run, so that it reports its results before the CI service stops it.
	groupTimeout = 88 * time.Minute
	// A suite's timeout is minTimeout plus timeoutRatio times its budget, so that a slow machine fails nothing.
	minTimeout, timeoutRatio = 10 * time.Minute, 4

	// defaultSuite must pass every Go test of the main module that no other suite runs at full size.
	defaultSuite = "test-long"
	// readmeSuite is the README's test command. A successful run of CI ends with its output.
	readmeSuite = "test"
)

// id is unique, because a group lists a target only once.
func (s suite) id() string { return s.group + "/" + s.target }

// command returns the shell command that repeats the suite.
func (s suite) command() string { return strings.TrimSpace("make " + s.target + " " + s.sample) }

// timeout only detects a suite that is stuck. A background suite gets only idle CPU time, so the run's timeout bounds it.
func (s suite) timeout() time.Duration {
	if s.background {
		return groupTimeout
	}
	return minTimeout + timeoutRatio*s.budget
}

// budget returns the sum of the group's budgets.
func (g group) budget() time.Duration {
	sum := g.setup + g.search
	for _, s := range g.suites {
		sum += s.budget
	}
	return sum
}

// allSuites returns the suites of all groups, in the order of the table.
func allSuites() (all []suite) {
	for _, g := range groups {
		for _, s := range g.suites {
			s.group = g.name
			all = append(all, s)
		}
	}
	return all
}

// gateParts returns the names of the groups that form the release gate.
func gateParts() (names []string) {
	for _, g := range groups {
		if g.name != ci && g.name != onDemand {
			names = append(names, g.name)
		}
	}
	return names
}

// selectSuites returns the suites that the names select. A name is a group, GROUP/TARGET, or a target. A target that
// is in several groups selects the first one, so the target of a CI suite selects CI's sample.
func selectSuites(names ...string) (selected []suite, err error) {
	all := allSuites()
	for _, name := range names {
		found := slices.DeleteFunc(slices.Clone(all), func(s suite) bool { return s.group != name })
		if i := slices.IndexFunc(all, func(s suite) bool { return s.target == name || s.id() == name }); i >= 0 {
			found = all[i : i+1]
		}
		if len(found) == 0 {
			text := fmt.Sprintf("%q is not a suite or a group; use GROUP, SUITE or GROUP/SUITE from this list:", name)
			for _, s := range all {
				text += fmt.Sprintf("\n  %-14s %s", s.group, s.target)
			}
			return nil, errors.New(text)
		}
		for _, s := range found {
			if !slices.ContainsFunc(selected, func(other suite) bool { return other.id() == s.id() }) {
				selected = append(selected, s)
			}
		}
	}
	return selected, nil
}

// goTestSample returns the variables that limit defaultSuite to the tests of these selectors. Commas separate the
// packages and the names, so that the command needs no quotes.
func goTestSample(selectors ...string) string {
	var packages, names []string
	for _, selector := range selectors {
		dir, pattern, _ := strings.Cut(selector, " ")
		packages, names = append(packages, "./"+dir), append(names, strings.Split(pattern, "|")...)
	}
	return "PACKAGES=" + strings.Join(slices.Compact(packages), ",") + " RUN=" + strings.Join(names, ",")
}
