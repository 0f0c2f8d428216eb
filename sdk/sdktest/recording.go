package sdktest

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	pawl "github.com/pawlhq/pawl/sdk"
)

// Record writes the recording of an execution to a temporary file, and returns its path. An error fails the test.
func Record[Out any](c *Cluster, run *pawl.Execution[Out], opts ...pawl.RecordOption) string {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	path := filepath.Join(c.t.TempDir(), "recording.json")
	file, err := os.Create(path)
	if err == nil {
		err = errors.Join(run.Record(ctx, file, opts...), file.Close())
	}
	if err != nil {
		c.t.Fatalf("sdktest: %v", err)
	}
	return path
}

// AssertSame replays a recording, and fails the test with the first difference; see pawl.ReplayOutcome.AssertSame. It
// needs no cluster.
func AssertSame(t testing.TB, file string, opts ...pawl.ReplayOption) {
	t.Helper()
	outcome, err := pawl.ReplayContext(t.Context(), file, opts...)
	if err == nil {
		err = outcome.AssertSame()
	}
	if err != nil {
		t.Errorf("sdktest: %v", err)
	}
}
