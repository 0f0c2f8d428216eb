package snap

import (
	"bytes"
	"testing"

	"github.com/pawlhq/pawl/cluster/disk"
)

// FuzzSnapshotFile checks that a changed file is either rejected or still yields the original contents.
func FuzzSnapshotFile(f *testing.F) {
	const name = "snap/1-2.snap"
	want, original := stream(2, 50), disk.Mem()
	must(f, take(open(f, original, testOptions), 2, 1, want))
	file, err := disk.ReadFile(original, name)
	must(f, err)
	f.Add(file)
	f.Add(file[:len(file)-footerSize])
	f.Add(append(bytes.Clone(file), 0))
	f.Fuzz(func(t *testing.T, file []byte) {
		fsys := disk.Mem()
		must(t, fsys.MkdirAll("snap", 0o700))
		must(t, disk.Replace(fsys, name, file))
		s, err := Open(fsys, testOptions, quiet())
		if err != nil {
			return
		}
		if got, err := content(s, "1-2"); err == nil && !bytes.Equal(got, want) {
			t.Errorf("got %x, want %x", got, want)
		}
	})
}
