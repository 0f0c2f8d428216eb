package spill

import (
	"runtime"
	"testing"

	"github.com/pawlhq/pawl/cluster/disk"
)

func TestEraseKeepsOnlyDataThatWasReadOrCreatedSinceTheMark(t *testing.T) {
	fsys := disk.Mem()
	s := open(t, fsys, nil)
	inState, inOldView := s.Now([]byte("state")), s.Now([]byte("old view"))
	s.Now([]byte("unreferenced"))
	mark := s.Mark()
	inState()
	created := s.Now([]byte("new"))
	if err := s.EraseUnread(t.Context(), mark); err != nil {
		t.Fatal(err)
	}
	if got := contents(t, fsys); got != "statenew" || s.Bytes() != int64(len(got)) {
		t.Errorf("got %q and a size of %d, want only the two blobs", got, s.Bytes())
	}
	runtime.GC()
	if got := string(inState()) + "," + string(inOldView()) + "," + string(created()); got != "state,old view,new" {
		t.Errorf("got %q, want all three blobs to be readable", got)
	}
}

func TestEraseReportsFilesThatAreTooLargeForMemory(t *testing.T) {
	fsys := disk.Mem()
	s := open(t, fsys, nil)
	inOldView := s.Now(make([]byte, maxUnspilled+1))
	if err := s.EraseUnread(t.Context(), s.Mark()); err == nil || files(fsys) != 1 {
		t.Errorf("got %v and %d files, want an error and the file", err, files(fsys))
	}
	runtime.KeepAlive(inOldView)
	if err := s.EraseUnread(t.Context(), s.Mark()); err != nil || files(fsys) != 0 {
		t.Errorf("after the View was released: got %v and %d files, want neither", err, files(fsys))
	}
}
