package main

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	// passFile has a line for each part of the release gate, with the commit of its last pass.
	passFile = "test/suites/passed.txt"
	// passFileHeader starts the file.
	passFileHeader = "# The commit at which each part last passed. \"make release-check\" and \"make sweep\" update this file.\n"
	// never replaces the commit of a part that has not passed yet.
	never = "never"
	// unknownAge is the age of a part that has never passed, or whose commit is not in this repository.
	unknownAge = math.MaxInt
)

// pass is a line of passFile.
type pass struct{ part, commit string }

// selectors are the make variables with which a user changes what a suite runs. They reach the runner as environment variables.
var selectors = strings.Fields(`PAWL_SEED PAWL_RUNS PAWL_BINARY PACKAGES RUN LANGUAGES RULES MODES CASES BUGS SHORT FAMILIES SEEDS LEDGER_FLAGS PROGRAMS RELEASED_FROM
	CONSOLE_TESTS CHAOS_SEED SECURE SHIP_FLAGS`)

// testSelector matches the flags with which go test runs less.
var testSelector = regexp.MustCompile(`(^|\s)--?(test\.)?(short|run|skip)\b`)

// checkParts returns an error unless every name is a part of the gate, and the parts will run as the table defines them.
func checkParts(names []string) error {
	for _, name := range names {
		if !slices.Contains(gateParts(), name) {
			return fmt.Errorf("PART: %q is not one of %s", name, strings.Join(gateParts(), ", "))
		}
	}
	for _, name := range selectors {
		if os.Getenv(name) != "" {
			return fmt.Errorf("%s is set, but a recorded pass needs the whole part; unset it, or run the suite's own make target", name)
		}
	}
	if flag := testSelector.FindString(os.Getenv("GOFLAGS")); flag != "" {
		return fmt.Errorf("GOFLAGS has %s, but a recorded pass needs the whole part; remove that flag", strings.TrimSpace(flag))
	}
	return nil
}

// readPasses returns a pass for each part, in their order. A part without a line has never passed. After a
// merge, a part can have several lines, and the newest pass counts.
func readPasses() (passes []pass, err error) {
	text, err := os.ReadFile(passFile)
	if err != nil {
		return nil, err
	}
	newest := map[string]pass{}
	for i, line := range strings.Split(string(text), "\n") {
		fields := strings.Fields(line)
		if len(fields) == 0 || strings.HasPrefix(line, "#") {
			continue
		}
		if len(fields) != 2 || !slices.Contains(gateParts(), fields[0]) {
			return nil, fmt.Errorf("%s:%d: got %q, want one of %s, and a commit; delete the line",
				passFile, i+1, line, strings.Join(gateParts(), ", "))
		}
		p := pass{fields[0], fields[1]}
		if other, ok := newest[p.part]; !ok || p.age() < other.age() {
			newest[p.part] = p
		}
	}
	for _, part := range gateParts() {
		passes = append(passes, pass{part, cmp.Or(newest[part].commit, never)})
	}
	return passes, nil
}

// recordPass changes the line of a part in passFile.
func recordPass(passed pass) error {
	passes, err := readPasses()
	if err != nil {
		return err
	}
	text := passFileHeader
	for _, p := range passes {
		if p.part == passed.part {
			p = passed
		}
		text += fmt.Sprintf("%-14s %s\n", p.part, p.commit)
	}
	return os.WriteFile(passFile, []byte(text), 0o644)
}

// age returns the number of commits that the pass has not tested.
func (p pass) age() int {
	out, _ := git("rev-list", "--count", p.commit+"..HEAD", "--") // an error leaves no number
	if commits, err := strconv.Atoi(out); err == nil && p.commit != never {
		return commits
	}
	return unknownAge
}

// oldestPart returns the part with the highest age. Among equals, it returns the first.
func oldestPart(passes []pass) string {
	return slices.MaxFunc(passes, func(a, b pass) int { return cmp.Compare(a.age(), b.age()) }).part
}

// describePasses returns a table with the age of each part.
func describePasses() string {
	passes, err := readPasses()
	if err != nil {
		return fmt.Sprintf("\nThe ages of the release gate's parts are unknown: %v\n", err)
	}
	text := "\nThe last pass of each part of the release gate:\n"
	for _, p := range passes {
		age := ", which is not in this repository; a shallow clone needs git fetch --unshallow"
		switch commits := p.age(); {
		case p.commit == never:
			age = ""
		case commits != unknownAge:
			date, _ := git("log", "-1", "--format=%cs", p.commit, "--") // age has found the commit
			age = fmt.Sprintf(" of %s; commits since then: %d", date, commits)
		}
		text += fmt.Sprintf("  %-14s %s%s\n", p.part, p.commit, age)
	}
	return text + fmt.Sprintf("\"make sweep\" runs the oldest, which is %s.\n", oldestPart(passes))
}
