package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/cluster/datakey"
	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/spill"
)

// nodeEntries are the files and directories that a node creates at the top of its data directory,
// apart from LOCK. Everything else there belongs to the operator or the file system.
var nodeEntries = []string{identityFile, membersFile, witnessFile, newestFile, formerFile, removedFile, seedFile, reserveFile, erasureFile, datakey.File, "raft", historyFolder, spill.Folder}

// isNodeEntry reports whether a name at the top of a data directory is in nodeEntries, or is the
// temporary file of such an entry.
func isNodeEntry(name string) bool {
	return slices.Contains(nodeEntries, strings.TrimSuffix(name, ".new"))
}

// isForeign reports whether an entry inside one of the node's directories is not the node's data. Such
// entries exist when the directory is a mount point.
func isForeign(e fs.DirEntry) bool {
	return e.Name() == "lost+found" || strings.HasPrefix(e.Name(), asidePrefix) || strings.HasPrefix(e.Name(), ".")
}

// holdsData reports whether name is a file, or a directory with an entry of the node. The
// subdirectories of raft count only if they hold data, because they may be mount points.
func holdsData(fsys disk.FS, name string) bool {
	entries, err := disk.FollowLinks(fsys).ReadDir(name)
	if err != nil {
		f, err := fsys.Open(name, os.O_RDONLY, 0)
		if err == nil {
			_ = f.Close() // it was opened for reading
		}
		return !errors.Is(err, fs.ErrNotExist)
	}
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		return !isForeign(e) && (name != "raft" || holdsData(fsys, path.Join(name, e.Name())))
	})
}

// CheckUnused returns an error if a directory holds data of a node, or if a node is running in it. It
// accepts a missing directory, and one with other files, as a server does.
func CheckUnused(dir string) error {
	fsys := disk.Path(dir)
	entries, err := fsys.ReadDir(".")
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	for _, e := range entries {
		if isNodeEntry(e.Name()) && holdsData(fsys, e.Name()) {
			return fmt.Errorf("%s is not empty: it contains %q, which belongs to a node; name a directory without a node's data", dir, e.Name())
		}
	}
	return unlocked(dir)
}
