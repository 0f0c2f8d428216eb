package inject

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/internal/testwait"
)

func TestDiskAndClockAreBrokenAsOrderedAndHealed(t *testing.T) {
	data := filepath.Join(t.TempDir(), "n1")
	b, err := Open(data)
	if err != nil {
		t.Fatal(err)
	}
	f, err := b.FS.Open("log", os.O_RDWR|os.O_CREATE, disk.FilePerm)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	write := func() error { _, err := f.WriteAt([]byte("x"), 0); return err }
	if err := write(); err != nil {
		t.Fatal(err)
	}
	order := func(o string) {
		t.Helper()
		if err := Order(data, o); err != nil {
			t.Fatal(err)
		}
	}
	order("full")
	testwait.Until(t, "the disk is full", func() bool { return errors.Is(write(), syscall.ENOSPC) })
	testwait.Until(t, "that is told", func() bool { return Felt(data, "full") })
	order("ahead")
	testwait.Until(t, "the clock is ahead", func() bool { return time.Until(b.Wall()) > clockBy/2 })
	if err := write(); err != nil {
		t.Errorf("the disk is still full: %v", err)
	}
	order("")
	testwait.Until(t, "the clock is right", func() bool { return time.Until(b.Wall()) < time.Minute })
}

func TestRepeatedOrderNeedsItsOwnConfirmation(t *testing.T) {
	data := filepath.Join(t.TempDir(), "n1")
	(&Injector{path: orderPath(data)}).felt("slow")
	if err := Order(data, "slow"); err != nil || Felt(data, "slow") {
		t.Errorf("got error %v and confirmation %t, want neither", err, Felt(data, "slow"))
	}
}

func TestPowerLossSkipsOnlyTheVoteStore(t *testing.T) {
	for name, want := range map[string]string{"raft/stable.db": "kept", "history/1.history": ""} {
		data := filepath.Join(t.TempDir(), "n1")
		if err := os.MkdirAll(filepath.Join(data, "raft"), disk.FolderPerm); err != nil {
			t.Fatal(err)
		}
		b, err := Open(data)
		file := filepath.Join(data, name)
		if err := errors.Join(err, os.MkdirAll(filepath.Dir(file), disk.FolderPerm), os.WriteFile(file, []byte("kept"), disk.FilePerm)); err != nil {
			t.Fatal(err)
		}
		b.fs.Crash(disk.KeepNone)
		if got, err := os.ReadFile(file); string(got) != want {
			t.Errorf("%s: got %q and %v, want %q", name, got, err, want)
		}
	}
}
