package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// layerTime is the timeout for the tests of one layer. The slowest take a minute or two.
const layerTime = 5 * time.Minute

// subtestsTold is the time that a failed test gets to print its failed subtests.
const subtestsTold = 100 * time.Millisecond

// noBug is the bug name that selects the original code.
const noBug = ""

// errNotFound reports that all layers passed.
var errNotFound = errors.New("no test fails")

// workspace is a checkout in which bugs are planted, with a temporary directory for the build outputs.
type workspace struct {
	root, temp string
	short      bool            // the tests run at the size that CI uses
	combined   string          // the overlay file of the schemata
	included   map[string]bool // the names of the bugs in that overlay
	built      map[string]bool // the paths of the test binaries that exist
	passed     map[layer]bool  // the tests that passed without a bug
	originals  map[*sdk]string // the directories of the SDKs' copies without a bug
}

// finding is the first test that failed.
type finding struct {
	layer layer
	test  string
	after time.Duration // test time until the failure, including earlier layers
}

func newWorkspace(ctx context.Context) (*workspace, error) {
	root, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}").Output()
	if err != nil {
		return nil, fmt.Errorf("find the module: %w", err)
	}
	temp, err := os.MkdirTemp("", "planted")
	return workspaceAt(strings.TrimSpace(string(root)), temp), err
}

func workspaceAt(root, temp string) *workspace {
	return &workspace{root: root, temp: temp, built: map[string]bool{}, passed: map[layer]bool{}, originals: map[*sdk]string{}}
}

func (f *workspace) clear() { _ = os.RemoveAll(f.temp) } // the system deletes any leftovers

// prepare writes the combined overlay of the bugs, and must be called before they are planted. It also compiles the changed
// packages, because one compiler error in that overlay would affect all bugs.
func (f *workspace) prepare(ctx context.Context, bugs []*bug) error {
	s, err := combine(f.root, bugs)
	if err != nil {
		return err
	}
	f.included = s.bugs
	if f.combined, err = f.writeOverlay(s.sources()); err != nil || len(s.bugs) == 0 {
		return err
	}
	args := []string{"build", "-overlay", f.combined, "-o", os.DevNull}
	for file := range s.files {
		args = append(args, "./"+path.Dir(file))
	}
	if err := f.compile(ctx, args...); err != nil {
		return fmt.Errorf("compile the bugs: %w", err)
	}
	return nil
}

// plant runs the layers of a bug in order until a test fails. It returns errNotFound if all pass. Any other error
// means that it is unknown whether the tests detect the bug.
func (f *workspace) plant(ctx context.Context, b *bug) (finding, error) {
	if b.sdk != nil {
		return f.plantInSDK(ctx, b)
	}
	overlay, err := f.overlay(b)
	if err != nil {
		return finding{}, err
	}
	var ran time.Duration
	for _, l := range b.layers {
		program, err := f.testBinary(ctx, overlay, l.pkg)
		if err != nil {
			return finding{}, err
		}
		test, took, err := f.try(ctx, program, b.name, l.pkg, l.tests)
		ran += took
		if err != nil {
			return finding{}, err
		}
		if test != "" {
			return finding{l, test, ran}, f.passes(ctx, l.pkg, test)
		}
	}
	return finding{after: ran}, errNotFound
}

// overlay returns the path of an overlay file that contains the bug. It prefers the combined overlay.
func (f *workspace) overlay(b *bug) (string, error) {
	if f.included[b.name] {
		return f.combined, nil
	}
	changed, err := b.change(f.root)
	if err != nil {
		return "", err
	}
	return f.writeOverlay(changed)
}

// writeOverlay writes the changed files and a compiler overlay file to a new directory. It returns the overlay file's path.
func (f *workspace) writeOverlay(changed map[string]string) (string, error) {
	dir, err := os.MkdirTemp(f.temp, "overlay")
	if err != nil {
		return "", err
	}
	replace := map[string]string{}
	for file, source := range changed {
		copied := filepath.Join(dir, strings.ReplaceAll(file, "/", "-"))
		if err := os.WriteFile(copied, []byte(source), 0o600); err != nil {
			return "", err
		}
		replace[filepath.Join(f.root, filepath.FromSlash(file))] = copied
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	name := filepath.Join(dir, "overlay.json")
	return name, os.WriteFile(name, list, 0o600)
}

// testBinary returns the path of the test binary of a package. It builds the binary once for each overlay.
func (f *workspace) testBinary(ctx context.Context, overlay, pkg string) (string, error) {
	program := filepath.Join(filepath.Dir(overlay), strings.ReplaceAll(pkg[2:], "/", "-")+".test")
	if !f.built[program] {
		if err := f.compile(ctx, "test", "-c", "-vet=off", "-overlay", overlay, "-o", program, pkg); err != nil {
			return "", fmt.Errorf("build the tests of %s: %w", pkg, err)
		}
		f.built[program] = true
	}
	return program, nil
}

// compile runs the go command in the checkout. An error includes the command's output.
func (f *workspace) compile(ctx context.Context, args ...string) error {
	c := exec.CommandContext(ctx, "go", args...)
	c.Dir = f.root
	if out, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	return nil
}

// passes checks that a test passes in the combined binary with no bug selected, which shows that the bug caused its failure.
func (f *workspace) passes(ctx context.Context, pkg, test string) error {
	top, _, _ := strings.Cut(test, "/")
	control := layer{pkg, "^" + top + "$"}
	if f.passed[control] {
		return nil
	}
	program, err := f.testBinary(ctx, f.combined, pkg)
	if err != nil {
		return err
	}
	failed, _, err := f.try(ctx, program, noBug, pkg, control.tests)
	if err == nil && failed != "" {
		err = fmt.Errorf("%s fails without the bug too", failed)
	}
	f.passed[control] = err == nil
	return err
}

// environmentWith returns an environment that selects the named bug in a process and its children.
func environmentWith(bugName string) []string {
	return append(os.Environ(), bugVariable+"="+bugName)
}

// try runs tests until the first failure and returns the name of that test, or an empty name if all pass.
func (f *workspace) try(ctx context.Context, program, bugName, pkg, tests string) (test string, took time.Duration, err error) {
	ctx, stop := context.WithTimeout(ctx, layerTime)
	defer stop()
	c := exec.CommandContext(ctx, program, "-test.v", "-test.failfast", "-test.paniconexit0", "-test.run="+tests)
	c.Dir = filepath.Join(f.root, filepath.FromSlash(pkg))
	c.Env = environmentWith(bugName)
	if f.short {
		c.Args = append(c.Args, "-test.short")
		if tests != "" { // CI runs the long tests that a bug names.
			c.Env = append(c.Env, "PAWL_LONG=1")
		}
	}
	c.WaitDelay = time.Second // lets child processes notice that the test binary has exited
	said := &testOutput{begun: time.Now(), stop: stop}
	c.Stdout, c.Stderr = said, said
	err = c.Run()
	code := -1
	if c.ProcessState != nil {
		code = c.ProcessState.ExitCode()
	}
	switch {
	case said.failed != "":
		return said.failed, said.after, nil
	case said.nothing:
		return "", 0, fmt.Errorf("%s has no test %s", pkg, tests)
	case ctx.Err() != nil:
		return "", 0, fmt.Errorf("the tests of %s did not end within %s; the last that began is %s", pkg, layerTime, said.last)
	case code < 0:
		return "", 0, fmt.Errorf("the tests of %s did not come to their end; the last that began is %s: %w", pkg, said.last, err)
	case code > 0: // a panic outside a test, or an exit: the output names no failed test
		return said.last, time.Since(said.begun), nil
	}
	return "", time.Since(said.begun), nil
}

// testOutput parses the output of running tests. It stops them after the first failure.
type testOutput struct {
	begun time.Time
	stop  func()

	line    []byte // the incomplete last line
	last    string // the last test that started
	failed  string // the first failed test, or its failed subtest
	after   time.Duration
	nothing bool // no test matches the pattern
}

var (
	began = regexp.MustCompile(`^=== RUN +(\S+)`)
	fails = regexp.MustCompile(`^ *--- FAIL: (\S+)`)
)

// Write parses each complete line of the output.
func (t *testOutput) Write(b []byte) (int, error) {
	t.line = append(t.line, b...)
	for {
		line, rest, whole := bytes.Cut(t.line, []byte("\n"))
		if !whole {
			return len(b), nil
		}
		t.hear(line)
		t.line = rest
	}
}

func (t *testOutput) hear(line []byte) {
	if m := began.FindSubmatch(line); m != nil {
		t.last = string(m[1])
	}
	if m := fails.FindSubmatch(line); m != nil {
		switch name := string(m[1]); {
		case t.failed == "":
			t.failed, t.after = name, time.Since(t.begun)
			time.AfterFunc(subtestsTold, t.stop)
		case strings.HasPrefix(name, t.failed+"/"):
			t.failed = name
		}
	}
	t.nothing = t.nothing || bytes.Contains(line, []byte("no tests to run"))
}
