package fleet_test

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
)

func TestCleanEndsTheServersOfAnOwnerThatHasGone(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "run")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	f, err := fleet.New(dir, 1, "lan")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Stop()
	if err := f.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := fleet.Clean(dir); !errors.Is(err, fleet.ErrRuns) || !f.Nodes[0].Running() {
		t.Fatalf("got %v, want that the fleet is in use", err)
	}
	f.Nodes[0].Signal(syscall.SIGSTOP)
	testwait.Until(t, "the process to freeze", func() bool { return fleet.Frozen(f.Nodes[0].PID()) })
	// Simulate that this process has died and another process has reused its id.
	if err := os.WriteFile(filepath.Join(dir, "owner"), []byte("1 another program"), 0o600); err != nil {
		t.Fatal(err)
	}
	if ended, err := fleet.Clean(dir); ended != 1 || err != nil {
		t.Errorf("got %d, %v, want one server ended", ended, err)
	}
	if _, err := f.Nodes[0].Ended(t.Context()); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(dir); !os.IsNotExist(err) {
		t.Errorf("the folder stays: %v", err)
	}
	if _, err := fleet.Clean(t.TempDir()); err == nil {
		t.Error("a folder that no fleet has made was removed")
	}
}
