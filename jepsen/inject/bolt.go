package inject

import (
	"io/fs"
	"path"
	"slices"

	"github.com/pawlhq/pawl/cluster/disk"
)

// isBoltFile reports whether bbolt writes a file without the server's disk.FS or a disk.Direct, and syncs each
// change. Faults skip such a file: a power loss would reset it to its content at the server's start.
func isBoltFile(name string) bool { return path.Clean(name) == "raft/stable.db" }

// withoutBolt is a data directory that hides the bbolt files.
type withoutBolt struct{ disk.FS }

// ReadDir lists a directory.
func (w withoutBolt) ReadDir(name string) ([]fs.DirEntry, error) {
	entries, err := w.FS.ReadDir(name)
	return slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return isBoltFile(path.Join(name, e.Name())) }), err
}

// withBolt is the data directory with fault injection. Access to the bbolt files bypasses the faults.
type withBolt struct {
	*disk.FaultFS
	whole disk.FS
}

// Open opens or creates a file.
func (w withBolt) Open(name string, flag int, perm fs.FileMode) (disk.File, error) {
	if isBoltFile(name) {
		return w.whole.Open(name, flag, perm)
	}
	return w.FaultFS.Open(name, flag, perm)
}
