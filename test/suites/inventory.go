package main

import (
	"go/scanner"
	"go/token"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

// testID names a Go test or subtest, or a test file in another language.
type testID struct{ dir, name string }

var (
	goTestFunction = regexp.MustCompile(`^func ((?:Test|Fuzz)\w*)\(\w* ?\*testing\.[TF]\)`)
	otherTestFile  = regexp.MustCompile(`^test_.*\.py$|_test\.py$|\.(test|spec)\.[cm]?[jt]sx?$|Test\.java$`)
)

// assignTests finds all tests below the working directory. It returns the Go tests that each suite must pass, by the
// suite's id, and the tests that no suite runs whole. It reads the source, so a build tag cannot hide a test.
func assignTests(table []suite) (required map[string][]testID, orphans []testID, err error) {
	files, err := listFiles()
	if err != nil {
		return nil, nil, err
	}
	required = map[string][]testID{}
	for _, file := range files {
		id := testID{path.Dir(file), path.Base(file)}
		if slices.ContainsFunc(table, func(s suite) bool { return selects(s.otherTests, id) }) {
			continue
		}
		if otherTestFile.MatchString(id.name) {
			orphans = append(orphans, id)
		}
		if !strings.HasSuffix(file, "_test.go") {
			continue
		}
		source, err := os.ReadFile(file)
		if err != nil && !os.IsNotExist(err) { // git lists a deleted file until the deletion is staged
			return nil, nil, err
		}
		for _, id.name = range goTestNames(source) {
			owners := ownersOf(table, id)
			if len(owners) == 0 {
				orphans = append(orphans, id)
			}
			for _, s := range owners {
				required[s.id()] = append(required[s.id()], id)
			}
		}
	}
	return required, orphans, nil
}

// ownersOf returns the suites that must pass a Go test. CI runs only samples, so its suites do not relieve defaultSuite.
func ownersOf(table []suite, id testID) []suite {
	owners := slices.DeleteFunc(slices.Clone(table), func(s suite) bool { return !selects(s.goTests, id) })
	if inMainModule(id.dir) && !slices.ContainsFunc(owners, func(s suite) bool { return s.group != ci }) {
		if i := slices.IndexFunc(table, func(s suite) bool { return s.target == defaultSuite && s.group != ci }); i >= 0 {
			owners = append(owners, table[i])
		}
	}
	return owners
}

// listFiles returns the files below the working directory that git does not ignore.
func listFiles() ([]string, error) {
	out, err := git("ls-files", "-z", "--cached", "--others", "--exclude-standard")
	return strings.Split(out, "\x00"), err
}

// goTestNames returns the tests that a Go file declares. It ignores the text of strings and comments.
func goTestNames(source []byte) (names []string) {
	file := token.NewFileSet().AddFile("", -1, len(source))
	var s scanner.Scanner
	s.Init(file, source, nil, 0)
	for {
		switch position, kind, _ := s.Scan(); kind {
		case token.EOF:
			return names
		case token.FUNC:
			if match := goTestFunction.FindSubmatch(source[file.Offset(position):]); match != nil {
				names = append(names, string(match[1]))
			}
		}
	}
}

func selects(selectors []string, id testID) bool {
	return slices.ContainsFunc(selectors, func(selector string) bool {
		dir, names, _ := strings.Cut(selector, " ")
		matched, _ := path.Match(dir, id.dir) // a malformed pattern selects nothing
		return matched && regexp.MustCompile(names).MatchString(id.name)
	})
}

func inMainModule(dir string) bool {
	for ; dir != "."; dir = path.Dir(dir) {
		if _, err := os.Stat(dir + "/go.mod"); err == nil {
			return false
		}
	}
	return true
}
