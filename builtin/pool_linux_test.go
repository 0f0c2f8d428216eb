package builtin

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// The test runs itself from a copy of the test binary, and replaces that copy as an upgrade does.
func TestChildrenRunTheSameBinaryAfterItsFileWasReplaced(t *testing.T) {
	const copyVariable = "PAWL_TEST_BINARY_COPY"
	if binary := os.Getenv(copyVariable); binary != "" {
		pool := newPool(t, Limit)
		if err := os.Remove(binary); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(binary, []byte("#!/bin/sh\n"), 0o700); err != nil {
			t.Fatal(err)
		}
		if o := evaluate(t, pool, Job{Language: script, Source: "1 + 1"}); string(o.Result) != "2" {
			t.Errorf("got %+v, want 2", o)
		}
		return
	}
	binary := filepath.Join(t.TempDir(), "pawl")
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("cp", self, binary).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	run := exec.CommandContext(t.Context(), binary, "-test.run=^"+t.Name()+"$")
	run.Env = append(os.Environ(), copyVariable+"="+binary)
	if out, err := run.CombinedOutput(); err != nil {
		t.Errorf("%v:\n%s", err, out)
	}
}

func TestCanceledCheckDoesNotKillItsChild(t *testing.T) {
	p := newPool(t, time.Minute)
	job := Job{Language: JSONSchema, Source: `{"type":"integer"}`, Input: []byte(`1`)}
	valid := evaluate(t, p, job)
	child := p.idle[0]
	// A stopped child stands in for a slow one.
	if err := child.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	if _, err := syscall.Wait4(child.cmd.Process.Pid, nil, syscall.WUNTRACED, nil); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	result := make(chan error, 1)
	go func() {
		_, err := p.Evaluate(ctx, Job{Language: JSONSchema, Source: job.Source, Input: []byte(`"text"`)})
		result <- err
	}()
	await(t, "the check has a slot", func() bool { return len(p.prompt) == 1 })
	cancel()
	if err := <-result; !errors.Is(err, context.Canceled) {
		t.Fatalf("the canceled check: got %v, want %v", err, context.Canceled)
	}
	if err := child.cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatalf("the child did not survive the cancellation: %v", err)
	}
	if got := evaluate(t, p, job); string(got.Result) != string(valid.Result) {
		t.Errorf("the next check: got %s, want %s", got.Result, valid.Result)
	}
	if len(p.idle) != 1 || p.idle[0] != child {
		t.Error("the next check ran in a new child")
	}
}
