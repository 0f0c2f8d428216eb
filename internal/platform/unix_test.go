//go:build unix

package platform

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestLockKeepsOthersOutUntilItIsClosed(t *testing.T) {
	dir := t.TempDir()
	open := func() *os.File {
		f, err := os.Open(dir)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { f.Close() })
		return f
	}
	first := open()
	lock, err := Lock(first)
	if err != nil {
		t.Fatal(err)
	}
	copyDescriptor(t, first)
	if _, err := LockShared(open()); !errors.Is(err, ErrLocked) {
		t.Errorf("got %v, want ErrLocked", err)
	}
	if err := lock.Close(); err != nil {
		t.Fatal(err)
	}
	for reader := range 2 {
		if _, err := LockShared(open()); err != nil {
			t.Errorf("reader %d: got %v, want the lock", reader, err)
		}
	}
}

// copyDescriptor keeps a copy of a descriptor until the test ends, like a child process between fork and exec.
func copyDescriptor(t *testing.T, c syscall.Conn) {
	raw, err := c.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var duplicate int
	if failed := raw.Control(func(fd uintptr) { duplicate, err = syscall.Dup(int(fd)) }); failed != nil || err != nil {
		t.Fatal(failed, err)
	}
	t.Cleanup(func() { syscall.Close(duplicate) })
}

func TestTemporaryFileLeavesNothing(t *testing.T) {
	name := filepath.Join(t.TempDir(), "f")
	f, err := OpenTemporary(name, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteString("x"); errors.Join(err, f.Close()) != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(name); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %v, want no file", err)
	}
}
