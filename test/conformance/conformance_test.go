//go:build unix

package conformance_test

import (
	"errors"
	"flag"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawlhq/pawl/jepsen/seed"
)

var (
	serverBinary = flag.String("pawl", "", "the pawl binary; without it, only a few cases run")
	languageList = flag.String("languages", "", "directories in programs, separated by spaces or commas; all by default")
	rulesList    = flag.String("rules", "", "forward-only or classic; both by default")
	modeList     = flag.String("modes", "", "plain, replay or faults, separated by spaces or commas; all by default")
	casePattern  = flag.String("cases", "", "a regular expression that selects cases")
	deadline     = flag.Duration("deadline", 10*time.Minute, "the time limit of a case; the default allows for a busy machine")
)

// mode is a way to run the cases; see README.md.
type mode string

const (
	plain  mode = "plain"
	replay mode = "replay"
	faults mode = "faults"
)

// rules selects how the programs declare their functions and entities.
type rules string

const (
	forwardOnly rules = "forward-only"
	classic     rules = "classic"
)

// programs holds the commands that start the program under test and the Go program.
type programs struct {
	tested, reference string
	language          string // of the program under test
}

func TestConformance(t *testing.T) {
	if *serverBinary == "" {
		t.Skip(`run "make conformance"`)
	}
	runSuites(t, startProcesses)
}

// runSuites runs the selected cases on a new cluster for each language, rule set and mode.
func runSuites(t *testing.T, startCluster func(*testing.T) cluster) {
	selected := selectCases(t, *casePattern)
	reference := buildReference(t)
	ruleSets := choose(t, *rulesList, []rules{forwardOnly, classic})
	modes := choose(t, *modeList, []mode{plain, replay, faults})
	for _, language := range choose(t, *languageList, languages(t)) {
		t.Run(language, func(t *testing.T) {
			p := programs{tested: reference, reference: reference, language: language}
			if language != "go" {
				p.tested = prepare(t, language)
			}
			for _, rules := range ruleSets {
				var all sync.WaitGroup
				for _, m := range modes {
					all.Go(func() {
						t.Run(suiteName(rules, m), func(t *testing.T) { newSuite(t, rules, m, p, startCluster(t)).runCases(selected) })
					})
				}
				all.Wait()
			}
		})
	}
}

// suiteName returns the name of a subtest. test/released expects the classic names to be the same in every release.
func suiteName(r rules, m mode) string {
	if r == classic {
		return string(m)
	}
	return string(r) + "-" + string(m)
}

// TestSmoke keeps the driver and the Go program working between runs of the whole suite.
func TestSmoke(t *testing.T) {
	seed.SkipIfShort(t)
	reference := buildReference(t)
	newSuite(t, forwardOnly, replay, programs{reference, reference, "go"}, startInProcess(t)).runCases(selectCases(t, "F0[1-3]|F1[01]|Payloads|Saga"))
}

// choose returns the items that a flag lists, or all of them.
func choose[T ~string](t *testing.T, list string, all []T) (chosen []T) {
	for item := range strings.FieldsSeq(strings.ReplaceAll(list, ",", " ")) {
		chosen = append(chosen, T(item))
		if !slices.Contains(all, T(item)) {
			t.Fatalf("found %q, want one of %v", item, all)
		}
	}
	if len(chosen) == 0 {
		return all
	}
	return chosen
}

func languages(t *testing.T) (names []string) {
	entries, err := os.ReadDir("programs")
	check(t, err)
	for _, e := range entries {
		if e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names
}

func selectCases(t *testing.T, pattern string) []func(*run) {
	re, err := regexp.Compile(pattern)
	check(t, err)
	selected := slices.DeleteFunc(slices.Clone(cases), func(c func(*run)) bool { return !re.MatchString(caseName(c)) })
	if len(selected) == 0 {
		t.Fatalf("no case matches %q", pattern)
	}
	return selected
}

// caseName returns the name of a case's function, without the prefix "case".
func caseName(c func(*run)) string {
	_, name, _ := strings.Cut(runtime.FuncForPC(reflect.ValueOf(c).Pointer()).Name(), ".case")
	name, _, _ = strings.Cut(name, ".") // A function literal has the name of its case.
	return name
}

func buildReference(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "program")
	if out, err := exec.Command("go", "build", "-ldflags=-s -w", "-o", path, "./programs/go").CombinedOutput(); err != nil {
		t.Fatalf("build the Go program: %v\n%s", err, out)
	}
	return path
}

// prepare runs the optional prepare script of a language, and returns the path of its run script.
func prepare(t *testing.T, language string) string {
	dir, err := filepath.Abs(filepath.Join("programs", language))
	check(t, err)
	cmd := exec.Command(filepath.Join(dir, "prepare"))
	cmd.Dir = dir
	if _, err := os.Stat(cmd.Path); !errors.Is(err, fs.ErrNotExist) {
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("prepare %s: %v\n%s", language, err, out)
		}
	}
	return filepath.Join(dir, "run")
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
