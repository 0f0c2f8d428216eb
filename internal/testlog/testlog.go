// Package testlog keeps the logs of the nodes and workers that tests start. Tests and test clusters use it.
//
// If the environment variable PAWL_TEST_LOGS names a directory, the logs are written below it. They then survive the
// deletion of a test's temporary directory, and a timeout that kills the test. This package never deletes them.
package testlog

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// Variable is the environment variable that names the directory for logs.
const Variable = "PAWL_TEST_LOGS"

const (
	// maxTail limits the bytes of one log that a failure message includes.
	maxTail = 2000
	// maxName keeps a generated name below the 255 bytes that file systems allow.
	maxName = 200
)

// Test is the part of testing.TB that this package uses.
type Test interface {
	Cleanup(func())
	Failed() bool
	Fatal(args ...any)
	Logf(format string, args ...any)
	TempDir() string
}

// Dir returns a temporary directory for a test. If the test fails, it prints the end of each *.log file in that directory.
func Dir(t Test) string {
	dir := t.TempDir()
	t.Cleanup(func() {
		if !t.Failed() {
			return
		}
		names, _ := fs.Glob(os.DirFS(dir), "*.log") // The pattern is valid.
		for _, name := range names {
			path := filepath.Join(dir, name)
			if target, err := os.Readlink(path); err == nil {
				name = target
			}
			if text := Tail(path); text != "" {
				t.Logf("the end of %s:\n%s", name, text)
			}
		}
	})
	return dir
}

// File returns a new log that stays open until the test ends. If the test fails, it prints the end of the log.
func File(t Test, name string) *os.File {
	f, err := Open(filepath.Join(Dir(t), fileName(name)+".log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() }) // The writes are not buffered.
	return f
}

// Open opens a log for appending, and creates it if necessary. If PAWL_TEST_LOGS is set, it creates the log in that
// directory, and makes path a symbolic link to it.
func Open(path string) (*os.File, error) {
	if _, err := os.Lstat(path); Enabled() && errors.Is(err, fs.ErrNotExist) {
		f, err := Create(strings.TrimPrefix(strings.TrimSuffix(path, ".log"), os.TempDir()))
		if err != nil {
			return nil, err
		}
		if err := errors.Join(os.Symlink(f.Name(), path), f.Close()); err != nil {
			return nil, err
		}
	}
	return os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
}

// Enabled reports whether PAWL_TEST_LOGS is set.
func Enabled() bool { return os.Getenv(Variable) != "" }

// Create creates a log in the directory PAWL_TEST_LOGS, which must be set. A random suffix makes its name unique.
func Create(name string) (*os.File, error) {
	dir := os.Getenv(Variable)
	if !filepath.IsAbs(dir) { // Each package runs its tests in its own directory.
		return nil, fmt.Errorf("%s: %q is not an absolute path", Variable, dir)
	}
	f, err := os.CreateTemp(dir, fileName(name)+".*.log")
	if err != nil {
		return nil, fmt.Errorf("%s must name a writable directory: %w", Variable, err)
	}
	return f, nil
}

// Tail returns the end of a log, or the text of the error if the log cannot be read.
func Tail(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return err.Error()
	}
	defer f.Close()
	_, _ = f.Seek(-maxTail, io.SeekEnd) // It fails for a shorter log, which is then read from its start.
	text, err := io.ReadAll(io.LimitReader(f, maxTail))
	if err != nil {
		return err.Error()
	}
	return strings.TrimSpace(string(text))
}

var separators = regexp.MustCompile(`\W+`)

func fileName(name string) string {
	return strings.Trim(separators.ReplaceAllString(name[max(0, len(name)-maxName):], "-"), "-")
}
