package disk

import (
	"errors"
	"testing"
)

func TestSyncOfADeletedFileFails(t *testing.T) {
	fsys := Path(t.TempDir())
	f, err := fsys.Open("spare", createNew, FilePerm)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := errors.Join(fsys.Rename("spare", "log"), f.Sync(), fsys.Remove("log")); err != nil {
		t.Fatal(err)
	}
	if err := f.Sync(); !errors.Is(err, ErrDeleted) {
		t.Errorf("got %v, want %v", err, ErrDeleted)
	}
}
