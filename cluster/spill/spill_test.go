package spill

import (
	"bytes"
	"io"
	"log/slog"
	"runtime"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/fsm"
)

func open(t *testing.T, fsys disk.FS, g *guard.Guard) *Store {
	t.Helper()
	s, err := Open(fsys, false, g, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func files(fsys disk.FS) int {
	list, _ := fsys.ReadDir(Folder)
	return len(list)
}

func TestFileLastsAsLongAsSomebodyHasIt(t *testing.T) {
	fsys := disk.Mem()
	s := open(t, fsys, nil)
	kept, dropped := s.Later([]byte("kept")), s.Later([]byte("dropped"))
	if string(kept()) != "kept" || files(fsys) != 0 {
		t.Fatal("it cannot be read before it is written, or was written at once")
	}
	if s.Flush(); files(fsys) != 2 || string(dropped()) != "dropped" {
		t.Fatalf("got %d files, want 2 that can be read", files(fsys))
	}
	for end := time.Now().Add(time.Minute); files(fsys) > 1 && time.Now().Before(end); s.Flush() {
		runtime.GC()
	}
	if s.Bytes() != 4 || files(fsys) != 1 || string(kept()) != "kept" {
		t.Errorf("got %d bytes in %d files, want 4 in one", s.Bytes(), files(fsys))
	}
	if open(t, fsys, nil); files(fsys) != 0 {
		t.Error("a start leaves old files")
	}
}

func TestWhatTheDiskRefusesStaysInMemoryAndIsWrittenLater(t *testing.T) {
	fsys := disk.Faulty(disk.Mem(), disk.Plan{})
	s := open(t, fsys, nil)
	fsys.Add(disk.Rule{Ops: disk.OpWrite, Do: disk.Full})
	read := s.Now([]byte("payload"))
	if !s.Failing() || files(fsys) != 0 || string(read()) != "payload" {
		t.Fatalf("got %d files and %q, want it in memory", files(fsys), read())
	}
	fsys.Clear()
	if s.Flush(); s.Failing() || files(fsys) != 1 || string(read()) != "payload" {
		t.Errorf("got %d files, want it written", files(fsys))
	}
}

func TestFileThatReadsOtherwiseEndsTheNode(t *testing.T) {
	for _, fault := range []disk.Fault{disk.Flip, disk.Fail} {
		t.Run(fault.String(), func(t *testing.T) {
			fsys, exit := disk.Faulty(disk.Mem(), disk.Plan{}), 0
			read := open(t, fsys, guard.New(guard.Options{Stderr: io.Discard, Exit: func(code int, _ string) { exit = code }})).Now([]byte("payload"))
			fsys.Add(disk.Rule{Ops: disk.OpRead, Do: fault})
			defer func() {
				if _, lost := recover().(fsm.Lost); !lost || exit != guard.Code(disk.ErrInjected) {
					t.Errorf("got a panic %v and exit %d, want that of a disk that fails", lost, exit)
				}
			}()
			read()
		})
	}
}

func TestEncryptedFileHoldsNoPlaintext(t *testing.T) {
	fsys := disk.Mem()
	s, err := Open(fsys, true, nil, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	read := s.Now([]byte("payload"))
	if data, err := disk.ReadFile(fsys, file{number: 1}.name()); err != nil || bytes.Contains(data, []byte("payload")) || string(read()) != "payload" {
		t.Errorf("got the file %q, %v and the data %q", data, err, read())
	}
}
