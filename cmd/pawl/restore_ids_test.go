package main

import (
	"context"
	"path/filepath"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/seed"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

func TestTwoRestoresOfABackupIssueDifferentIDs(t *testing.T) {
	seed.SkipIfShort(t)
	c := sdktest.Start(t, 1, `{"name":"ship","version":1,"tasks":[{"name":"w","taskReferenceName":"w","type":"WAIT"}]}`)
	at := func(address string) shell { return shell{t, []string{"PAWL_ADDR=" + address, "PAWL_OUTPUT=json"}} }
	start := func(s shell) string { return field(t, s.want(0, "execution", "start", "ship").out, "executionId") }
	old := at(c.Address(0))
	ids := []string{start(old)}
	file := filepath.Join(t.TempDir(), "backup.pawl")
	old.want(0, "backup", "create", file)
	for range 2 {
		f, err := fleet.New(testlog.Dir(t), 1, "lan")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { f.Stop() })
		old.want(0, "backup", "restore", file, "--data", f.Nodes[0].Dir)
		ctx, cancel := context.WithTimeout(t.Context(), runLimit)
		err = f.Start(ctx)
		if cancel(); err != nil {
			t.Fatal(err)
		}
		restored := at(f.Addresses()[0])
		restored.want(0, "execution", "get", ids[0])
		id := start(restored)
		if slices.Contains(ids, id) || id < ids[0] {
			t.Errorf("got %s after %v, want a new id that sorts after the first", id, ids)
		}
		ids = append(ids, id)
	}
}
