package main

import (
	"errors"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
)

func TestEveryBugFitsTheSource(t *testing.T) {
	f, err := newWorkspace(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer f.clear()
	bugs, err := readBugs()
	if err != nil {
		t.Fatal(err)
	}
	runs, err := os.ReadFile(filepath.Join(f.root, "jepsen", "chaos", "chaos.mk"))
	if err != nil {
		t.Fatal(err)
	}
	tests := map[string][]string{}
	for _, b := range bugs {
		if b.chaos != nil && !strings.Contains(string(runs), "\nCHAOS_"+b.chaos.name+" =") {
			t.Errorf("%s: there is no chaos run %q", b.name, b.chaos.name)
		}
		changed, err := b.change(f.root)
		if err != nil {
			t.Error(err)
		}
		for file, source := range changed {
			if b.sdk != nil {
				continue // A syntax error needs the SDK's tools, and is reported when the bug is planted.
			}
			if _, err := parser.ParseFile(token.NewFileSet(), file, source, parser.SkipObjectResolution); err != nil {
				t.Errorf("%s: %v", b.name, err)
			}
		}
		if slices.ContainsFunc(b.places, func(p place) bool { return p.old == p.now }) {
			t.Errorf("%s has a patch that changes nothing", b.name)
		}
		for _, l := range b.layers {
			if b.sdk != nil {
				checkSDKLayer(t, f.root, b, l)
				continue
			}
			if tests[l.pkg] == nil {
				tests[l.pkg] = testNames(t, filepath.Join(f.root, l.pkg))
			}
			for pattern := range strings.SplitSeq(l.tests, "|") {
				top, _, _ := strings.Cut(pattern, "/")
				if !slices.ContainsFunc(tests[l.pkg], regexp.MustCompile(top).MatchString) {
					t.Errorf("%s: %s has no test that matches %q", b.name, l.pkg, pattern)
				}
			}
		}
	}
	if len(bugs) < 20 {
		t.Errorf("%d bugs, want 20 or more", len(bugs))
	}
}

var testFunction = regexp.MustCompile(`(?m)^func (Test\w+)\(`)

// testNames lists the tests of the package in dir.
func testNames(t *testing.T, dir string) (names []string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range testFunction.FindAllSubmatch(source, -1) {
			names = append(names, string(m[1]))
		}
	}
	return names
}

func TestOnlyATestThatFailsFindsABug(t *testing.T) {
	if seed.Short(t) {
		t.Skip("rebuilds a package")
	}
	f, err := newWorkspace(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer f.clear()
	if err := f.prepare(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	const old = "-const keepUndo = 1 << 14\n"
	for name, test := range map[string]struct{ place, layer, want string }{
		"harmless":       {old + "+const keepUndo = 1 << 13\n", "./fsm/store", errNotFound.Error()},
		"not to compile": {old, "./fsm/store", "undefined: keepUndo"},
		"out of date":    {"-const keepUndo = 1 << 15\n", "./fsm/store", "does not fit any more"},
		"nowhere to see": {old + "+const keepUndo = 1 << 13\n", "./fsm/store TestNothing", "no test TestNothing"},
	} {
		b, err := parse(name, "What is wrong.\n\n--- fsm/store/log.go\n"+test.place+"\n"+test.layer+"\n")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.plant(t.Context(), b); err == nil || errors.Is(err, errNotFound) != (name == "harmless") || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want %s", name, err, test.want)
		}
	}
}

func TestSampleDependsOnlyOnItsSeed(t *testing.T) {
	first, err := sample(8, 1)
	same, _ := sample(8, 1)
	other, _ := sample(8, 2)
	if err != nil || len(first) != 8 || !slices.Equal(first, same) || slices.Equal(first, other) {
		t.Errorf("got %v, %v and %v (%v), want two equal samples of 8 bugs and a different one", first, same, other, err)
	}
	if _, err := sample(1<<20, 1); err == nil {
		t.Error("got no error for a sample that exceeds the number of bugs")
	}
}
