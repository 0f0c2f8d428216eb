package main

import (
	"embed"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

//go:embed bugs/*.txt
var files embed.FS

// bug is a plausible programming mistake, with the tests that should detect it.
type bug struct {
	name   string
	wrong  string // describes the incorrect behaviour
	places []place
	sdk    *sdk      // nil for a bug in Go code
	layers []layer   // cheapest first
	chaos  *chaosRun // if set, this run must detect the bug too
	// ledgerRule, if set, is the rule of the ledger test that the bug must violate. Such a bug needs no layers.
	ledgerRule string
	// ledgerFamily, if set, is the only family that the ledger test runs.
	ledgerFamily string
}

// place is a replacement of whole lines in a source file.
type place struct{ file, old, now string }

// layer is the tests of a package, or those that match a pattern. For the Python and TypeScript SDKs, pkg is the
// directory of the tests, and tests has the form FILE::NAME.
type layer struct{ pkg, tests string }

// readBugs returns all bugs, sorted by name.
func readBugs() ([]*bug, error) {
	entries, err := files.ReadDir("bugs")
	if err != nil {
		return nil, err
	}
	var bugs []*bug
	for _, e := range entries {
		text, err := files.ReadFile("bugs/" + e.Name())
		if err != nil {
			return nil, err
		}
		b, err := parse(strings.TrimSuffix(e.Name(), ".txt"), string(text))
		if err != nil {
			return nil, err
		}
		bugs = append(bugs, b)
	}
	return bugs, nil
}

// parse reads a bug file. The first lines describe the bug. Each change follows as in a patch without line numbers: a
// line "--- FILE", then lines prefixed with "-" (removed), a space (context) or "+" (added). The last lines name the
// layers, each a package with an optional test pattern. A line "chaos RUN PATTERN" names a chaos run and its failure.
// A line "ledger RULE" names a rule of the ledger test, and "ledger/FAMILY RULE" also limits that test to a family.
func parse(name, text string) (*bug, error) {
	b := &bug{name: name}
	var at *place
	for n, line := range strings.Split(strings.TrimSuffix(text, "\n"), "\n") {
		file, begins := strings.CutPrefix(line, "--- ")
		switch {
		case begins:
			b.places = append(b.places, place{file: file})
			at = &b.places[len(b.places)-1]
		case line == "":
			at = nil
		case at != nil && line[0] == '-':
			at.old += line[1:] + "\n"
		case at != nil && line[0] == '+':
			at.now += line[1:] + "\n"
		case at != nil && line[0] == ' ':
			at.old += line[1:] + "\n"
			at.now += line[1:] + "\n"
		case at == nil && strings.HasPrefix(line, "./"):
			pkg, tests, _ := strings.Cut(line, " ")
			b.layers = append(b.layers, layer{pkg: pkg, tests: tests})
		case at == nil && len(b.places) > 0 && strings.HasPrefix(line, "chaos "):
			runName, pattern, _ := strings.Cut(strings.TrimPrefix(line, "chaos "), " ")
			reason, err := regexp.Compile(pattern)
			if err != nil || pattern == "" {
				return nil, fmt.Errorf("%s.txt:%d: a chaos run needs a regular expression for its failure", name, n+1)
			}
			b.chaos = &chaosRun{runName, reason}
		case at == nil && len(b.places) > 0 && (strings.HasPrefix(line, "ledger ") || strings.HasPrefix(line, "ledger/")):
			family, rule, _ := strings.Cut(strings.TrimPrefix(line, "ledger"), " ")
			b.ledgerFamily, b.ledgerRule = strings.TrimPrefix(family, "/"), rule
		case at == nil && len(b.places) == 0:
			b.wrong = strings.TrimSpace(b.wrong + " " + line)
		default:
			return nil, fmt.Errorf("%s.txt:%d: neither a place nor a layer: %s", name, n+1, line)
		}
	}
	if b.wrong == "" || len(b.places) == 0 || len(b.layers) == 0 && b.ledgerRule == "" {
		return nil, fmt.Errorf("%s.txt: needs to say what is wrong, a place and a layer", name)
	}
	b.sdk = sdkOf(b.places[0].file)
	if b.mixesLanguages() {
		return nil, fmt.Errorf("%s.txt: the changes and the tests must all belong to Go, or all to one SDK", name)
	}
	return b, nil
}

// mixesLanguages reports whether the bug has a change or a test that does not belong to the language of its first change.
func (b *bug) mixesLanguages() bool {
	return slices.ContainsFunc(b.places, func(p place) bool { return sdkOf(p.file) != b.sdk }) ||
		slices.ContainsFunc(b.layers, func(l layer) bool { return sdkTestedBy(l) != b.sdk }) ||
		b.sdk != nil && (b.chaos != nil || b.ledgerRule != "")
}

// change returns the affected source files of the checkout at root with the bug applied. The old lines of each place
// must occur exactly once.
func (b *bug) change(root string) (map[string]string, error) {
	changed := map[string]string{}
	for _, p := range b.places {
		source, ok := changed[p.file]
		if !ok {
			text, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(p.file)))
			if err != nil {
				return nil, fmt.Errorf("%s does not fit any more: %w", b.name, err)
			}
			source = "\n" + string(text)
		}
		if n := strings.Count(source, "\n"+p.old); n != 1 || p.old == "" {
			return nil, fmt.Errorf("%s does not fit any more: %s has its old lines %d times, want once", b.name, p.file, n)
		}
		changed[p.file] = strings.Replace(source, "\n"+p.old, "\n"+p.now, 1)
	}
	for file, source := range changed {
		changed[file] = source[1:]
	}
	return changed, nil
}
