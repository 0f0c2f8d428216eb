package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// layerTime bounds the tests of one layer. The longest take a minute or two.
const layerTime = 5 * time.Minute

// subtestsTold is how long a test that failed has to name its subtests that did.
const subtestsTold = 100 * time.Millisecond

// errNotFound says that all layers passed.
var errNotFound = errors.New("no test fails")

// field is where bugs are planted: a checkout, and a folder for all that is made of it.
type field struct {
	root, temp string
	sound      map[string]string // test programs without a bug, by package
}

// finding is the first test that failed.
type finding struct {
	layer layer
	test  string
	after time.Duration // that tests ran, those of earlier layers included
}

func newField(ctx context.Context) (*field, error) {
	root, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}").Output()
	if err != nil {
		return nil, fmt.Errorf("find the module: %w", err)
	}
	temp, err := os.MkdirTemp("", "planted")
	return &field{root: strings.TrimSpace(string(root)), temp: temp, sound: map[string]string{}}, err
}

func (f *field) clear() { _ = os.RemoveAll(f.temp) } // what is left is the system's to remove

// plant looks for a bug, layer by layer. The error is errNotFound when all pass; any other says
// why it cannot be told whether the tests see it.
func (f *field) plant(ctx context.Context, b *bug) (finding, error) {
	overlay, err := f.overlay(b)
	if err != nil {
		return finding{}, err
	}
	program := filepath.Join(f.temp, "planted.test")
	built := ""
	var ran time.Duration
	for _, l := range b.layers {
		if l.pkg != built {
			if err := f.build(ctx, l.pkg, program, "-overlay", overlay); err != nil {
				return finding{}, err
			}
			built = l.pkg
		}
		test, took, err := f.try(ctx, program, l.pkg, l.tests)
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

// overlay writes the changed files, and for the compiler which ones they stand for.
func (f *field) overlay(b *bug) (string, error) {
	changed, err := b.change(f.root)
	if err != nil {
		return "", err
	}
	replace := map[string]string{}
	for file, source := range changed {
		copied := filepath.Join(f.temp, strings.ReplaceAll(file, "/", "-"))
		if err := os.WriteFile(copied, []byte(source), 0o600); err != nil {
			return "", err
		}
		replace[filepath.Join(f.root, filepath.FromSlash(file))] = copied
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	name := filepath.Join(f.temp, "overlay.json")
	return name, os.WriteFile(name, list, 0o600)
}

// build makes the test program of a package.
func (f *field) build(ctx context.Context, pkg, program string, flags ...string) error {
	c := exec.CommandContext(ctx, "go", append(append([]string{"test", "-c", "-vet=off", "-o", program}, flags...), pkg)...)
	c.Dir = f.root
	if out, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("build the tests of %s: %w\n%s", pkg, err, out)
	}
	return nil
}

// passes makes sure that a test fails for the bug, and not without it.
func (f *field) passes(ctx context.Context, pkg, test string) error {
	program, ok := f.sound[pkg]
	if !ok {
		program = filepath.Join(f.temp, strings.ReplaceAll(pkg[2:], "/", "-")+".test")
		if err := f.build(ctx, pkg, program); err != nil {
			return err
		}
		f.sound[pkg] = program
	}
	whole, _, _ := strings.Cut(test, "/")
	again, _, err := f.try(ctx, program, pkg, "^"+whole+"$")
	if err == nil && again != "" {
		err = fmt.Errorf("%s fails without the bug too", again)
	}
	return err
}

// try runs tests up to the first that fails, whose name it gives; none when all pass.
func (f *field) try(ctx context.Context, program, pkg, tests string) (test string, took time.Duration, err error) {
	ctx, stop := context.WithTimeout(ctx, layerTime)
	defer stop()
	c := exec.CommandContext(ctx, program, "-test.v", "-test.failfast", "-test.paniconexit0", "-test.run="+tests)
	c.Dir = filepath.Join(f.root, filepath.FromSlash(pkg))
	c.WaitDelay = time.Second // for children of the tests, which notice that these are gone
	said := &talk{begun: time.Now(), stop: stop}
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
	case code > 0: // a panic elsewhere, or an exit: no test is named
		return said.last, time.Since(said.begun), nil
	}
	return "", time.Since(said.begun), nil
}

// talk is what tests say while they run. It stops them once one has failed.
type talk struct {
	begun time.Time
	stop  func()

	line    []byte // the last, as far as it has come
	last    string // test that began
	failed  string // the first that did, or the subtest of it
	after   time.Duration
	nothing bool // there is no such test
}

var (
	began = regexp.MustCompile(`^=== RUN +(\S+)`)
	fails = regexp.MustCompile(`^ *--- FAIL: (\S+)`)
)

// Write takes in what was said.
func (t *talk) Write(b []byte) (int, error) {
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

func (t *talk) hear(line []byte) {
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
