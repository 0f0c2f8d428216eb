package builtin

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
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
