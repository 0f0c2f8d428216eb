package disk

import (
	"io/fs"
	"os"
	"path/filepath"
)

// Path returns a directory that is looked up by its path in every call. Unlike Dir, it follows
// symbolic links that lead out of the directory, notices when the directory is replaced or mounted
// again, and does not create it.
func Path(path string) FS { return &dir{path: path, root: byPath(path)} }

// FollowLinks returns Path for the directory of a Dir, and any other FS unchanged.
func FollowLinks(fsys FS) FS {
	if d, ok := fsys.(*dir); ok {
		return Path(d.path)
	}
	return fsys
}

// resolver resolves names relative to a directory. *os.Root implements it.
type resolver interface {
	Open(name string) (*os.File, error)
	OpenFile(name string, flag int, perm fs.FileMode) (*os.File, error)
	Rename(from, to string) error
	Remove(name string) error
	MkdirAll(name string, perm fs.FileMode) error
	FS() fs.FS
}

type byPath string

func (p byPath) join(name string) string {
	// filepath.Join would remove "link/.." from the path without following the link.
	return string(p) + string(filepath.Separator) + filepath.FromSlash(name)
}

func (p byPath) Open(name string) (*os.File, error) { return os.Open(p.join(name)) }
func (p byPath) Rename(from, to string) error       { return os.Rename(p.join(from), p.join(to)) }
func (p byPath) Remove(name string) error           { return os.Remove(p.join(name)) }
func (p byPath) FS() fs.FS                          { return os.DirFS(string(p)) }

func (p byPath) OpenFile(name string, flag int, perm fs.FileMode) (*os.File, error) {
	return os.OpenFile(p.join(name), flag, perm)
}

func (p byPath) MkdirAll(name string, perm fs.FileMode) error {
	if _, err := os.Stat(string(p)); err != nil {
		return err
	}
	return os.MkdirAll(p.join(name), perm)
}
