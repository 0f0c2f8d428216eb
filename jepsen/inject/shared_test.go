package inject

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/pawlhq/pawl/cluster/disk"
)

func TestPowerLossInASharedDirectoryAffectsOnlyOwnUnsyncedFiles(t *testing.T) {
	actual, content := disk.Path(t.TempDir()), bytes.Repeat([]byte("x"), 16<<10)
	d := &sharedDir{FS: actual, shadow: disk.Faulty(disk.Mem(), disk.Plan{Seed: 1}), files: map[string]bool{}}
	if err := errors.Join(disk.Replace(d, "synced", content), disk.Replace(actual, "foreign", content)); err != nil {
		t.Fatal(err)
	}
	const unsynced = 10
	for i := range unsynced {
		f, err := d.Open(fmt.Sprint(i), os.O_RDWR|os.O_CREATE, disk.FilePerm)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteAt(content, 0); errors.Join(err, f.Close()) != nil {
			t.Fatal(err)
		}
	}
	d.shadow.Add(orders["fail"]...)
	if err := disk.Replace(d, "failing", content); !errors.Is(err, disk.ErrInjected) {
		t.Errorf("with a failing disk: got %v", err)
	}
	d.losePower()
	intact := func(name string) bool {
		got, _ := disk.ReadFile(actual, name)
		return bytes.Equal(got, content)
	}
	survivors := 0
	for i := range unsynced {
		if intact(fmt.Sprint(i)) {
			survivors++
		}
	}
	if !intact("synced") || !intact("foreign") || survivors == unsynced {
		t.Errorf("synced: %t, foreign: %t, unsynced files that survived: %d", intact("synced"), intact("foreign"), survivors)
	}
}
