package breaker

import (
	"io/fs"
	"path"
	"slices"

	"github.com/pawlhq/pawl/cluster/disk"
)

// bolted reports whether bbolt writes a file or folder, past the server's disk.FS and with a sync for
// each change. Such are kept out of what is broken: a power cut would give them back as they were when
// the server began.
func bolted(name string) bool {
	name = path.Clean(name)
	return name == "raft/stable.db" || name == "history" || path.Dir(name) == "history"
}

// withoutBolt is a data folder that does not show them.
type withoutBolt struct{ disk.FS }

// ReadDir lists a folder.
func (w withoutBolt) ReadDir(name string) ([]fs.DirEntry, error) {
	entries, err := w.FS.ReadDir(name)
	return slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return bolted(path.Join(name, e.Name())) }), err
}

// withBolt is the broken folder, with them as they are.
type withBolt struct {
	disk.FS
	whole disk.FS
}

// Open opens or creates a file.
func (w withBolt) Open(name string, flag int, perm fs.FileMode) (disk.File, error) {
	if bolted(name) {
		return w.whole.Open(name, flag, perm)
	}
	return w.FS.Open(name, flag, perm)
}
