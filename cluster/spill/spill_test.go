package spill

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"runtime"
	"strings"
	"sync"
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

// contents returns the bytes of all spill files.
func contents(t *testing.T, fsys disk.FS) (all string) {
	t.Helper()
	list, _ := fsys.ReadDir(Folder)
	for _, f := range list {
		data, err := disk.ReadFile(fsys, Folder+"/"+f.Name())
		if err != nil {
			t.Fatal(err)
		}
		all += string(data)
	}
	return all
}

func compact(t *testing.T, s *Store) {
	t.Helper()
	if err := s.Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// smallDisk reports a size of 6,400 bytes, so a segment holds 100 bytes and the reserve is 640.
type smallDisk struct {
	disk.FS
	free uint64
}

func (d *smallDisk) Space() (disk.Space, error) { return disk.Space{Total: 6400, Free: d.free}, nil }

func TestSegmentsAreRewrittenWithinTheReserveWhileTheyAreRead(t *testing.T) {
	fsys := &smallDisk{FS: disk.Mem(), free: 6400}
	s := open(t, fsys, nil)
	var kept, deleted []func() []byte
	for i := range 50 {
		kept, deleted = append(kept, s.Now(fmt.Appendf(nil, "keep %05d", i))), append(deleted, s.Now([]byte("deleted...")))
	}
	if runtime.KeepAlive(deleted); files(fsys) != 10 {
		t.Fatalf("got %d files, want 10", files(fsys))
	}
	check := func() {
		for i, read := range kept {
			if got, want := string(read()), fmt.Sprintf("keep %05d", i); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	}
	mark := s.Mark()
	check()
	fsys.free = 100
	if err := s.EraseUnread(t.Context(), mark); !errors.Is(err, errDiskFull) {
		t.Errorf("on a full disk: got %v, want %v", err, errDiskFull)
	}
	fsys.free = 500
	var readers sync.WaitGroup
	readers.Go(func() { runtime.GC(); check() })
	err := s.EraseUnread(t.Context(), mark)
	readers.Wait()
	if got := contents(t, fsys); err != nil || len(got) != 500 || strings.Contains(got, "deleted") {
		t.Errorf("got %v and %q, want only the kept blobs", err, got)
	}
	runtime.GC()
	check()
	if read := s.Now([]byte("new")); !s.Failing() || string(read()) != "new" {
		t.Error("new data was written into the reserve")
	}
}

func TestCompactionReclaimsUnreferencedData(t *testing.T) {
	fsys := disk.Mem()
	s := open(t, fsys, nil)
	kept, dropped := s.Later([]byte("kept")), s.Later([]byte("dropped"))
	if string(kept()) != "kept" || files(fsys) != 0 {
		t.Fatal("it cannot be read before it is written, or was written at once")
	}
	if s.Flush(); contents(t, fsys) != "keptdropped" || string(dropped()) != "dropped" {
		t.Fatalf("got %d files, want both blobs in one", files(fsys))
	}
	for end := time.Now().Add(time.Minute); s.Bytes() > 4 && time.Now().Before(end); compact(t, s) {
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
	if compact(t, s); !s.Failing() || files(fsys) != 0 || string(read()) != "payload" {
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
	if data := contents(t, fsys); data == "" || strings.Contains(data, "payload") || string(read()) != "payload" {
		t.Errorf("got the file %q and the data %q", data, read())
	}
}
