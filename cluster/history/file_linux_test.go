package history

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/types"
)

// residentKB is what the mapping of a file adds to the memory of the process.
func residentKB(t *testing.T, path string) (kb int) {
	t.Helper()
	maps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(maps), path+"\n")
	_, rest, _ = strings.Cut(rest, "Rss:")
	if _, err := fmt.Sscan(rest, &kb); err != nil {
		t.Fatalf("%s is not mapped: %v", path, err)
	}
	return kb
}

func TestFilesThatAreNotReadTakeNoMemory(t *testing.T) {
	o := Options{Dir: t.TempDir(), blockMost: 2, fileMost: 20}
	s := open(t, o)
	for index := uint64(1); index <= 50; index++ {
		entry{left: []*types.Kept{kept(int(index), index)}}.add(t, s, index)
		if err := s.Sync(t.Context(), index); err != nil {
			t.Fatal(err)
		}
	}
	if kb := residentKB(t, s.files[0].path); kb != 0 {
		t.Errorf("a file that is full takes %d KB", kb)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = open(t, o)
	if kb := residentKB(t, s.files[0].path); kb != 0 {
		t.Errorf("after a start it takes %d KB", kb)
	}
	if k, err := s.Get(kept(1, 1).Exec, 50); k == nil || err != nil {
		t.Errorf("got %v and %v, want its first execution", k, err)
	}
}
