package testlog

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// recorder is a test with a fixed result. It collects the messages that the test would print.
type recorder struct {
	*testing.T
	failed   bool
	messages string
}

func (r *recorder) Failed() bool { return r.failed }

func (r *recorder) Logf(format string, args ...any) { r.messages += fmt.Sprintf(format, args...) }

var firstLines = "first line\n" + strings.Repeat("\n", maxTail)

// runWorker runs a test whose worker restarts once, and returns the test's messages.
func runWorker(t *testing.T, failed bool) string {
	r := &recorder{failed: failed}
	t.Run("case", func(t *testing.T) {
		r.T = t
		first := File(r, "worker 1")
		second, err := Open(first.Name())
		if err != nil {
			t.Fatal(err)
		}
		defer second.Close()
		fmt.Fprint(first, firstLines)
		fmt.Fprint(second, "last line")
	})
	return r.messages
}

func TestOnlyAFailedTestPrintsTheEndOfItsLog(t *testing.T) {
	t.Setenv(Variable, "")
	for failed, want := range map[bool]string{true: "the end of worker-1.log:\nlast line", false: ""} {
		if got := runWorker(t, failed); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestLogOutlivesItsTest(t *testing.T) {
	dir := t.TempDir()
	t.Setenv(Variable, dir)
	messages := runWorker(t, true)
	logs, _ := filepath.Glob(filepath.Join(dir, "*TestLogOutlivesItsTest*worker-1.*.log"))
	if len(logs) != 1 || !strings.Contains(messages, logs[0]) {
		t.Fatalf("got the logs %q and the message %q, want one log that the message names", logs, messages)
	}
	if text, err := os.ReadFile(logs[0]); string(text) != firstLines+"last line" {
		t.Errorf("got %q (%v), want the output of both processes", text, err)
	}
}

func TestInvalidDirectoryIsReported(t *testing.T) {
	for _, dir := range []string{"logs", filepath.Join(t.TempDir(), "missing")} {
		t.Setenv(Variable, dir)
		if _, err := Open(filepath.Join(t.TempDir(), "n1.log")); err == nil || !strings.Contains(err.Error(), Variable) {
			t.Errorf("%s: got %v, want an error that names the variable", dir, err)
		}
	}
}
