package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/fsm"
)

// Rebuild describes a data directory that was emptied for a node rebuild.
type Rebuild struct {
	Was   fsm.NodeID // the previous node id; zero if it is unreadable
	Kept  string     // the subdirectory that holds the old data
	Proof bool       // the node can prove its previous identity, so it needs no join token
	Peers []string   // the addresses that the node will join
}

// asidePrefix starts the names of the subdirectories that hold the data from before a rebuild.
const asidePrefix = "before-"

// RebuildNode empties the data directory of a stopped node, so that it starts as a new node and copies all
// data from its peers. The old data moves to a subdirectory. It is safe to call RebuildNode again after a
// crash.
func RebuildNode(dir string, now time.Time) (Rebuild, error) {
	fsys, err := disk.Dir(dir)
	if err != nil {
		return Rebuild{}, err
	}
	lock, err := fsys.Lock("LOCK")
	if err != nil {
		return Rebuild{}, fmt.Errorf("stop the node first: %w", err)
	}
	r, err := rebuildNode(fsys, now)
	return r, errors.Join(err, lock.Close())
}

// DryRunRebuild returns the result of RebuildNode without changing anything.
func DryRunRebuild(dir string, now time.Time) (Rebuild, error) {
	if _, err := os.Stat(dir); err != nil {
		return Rebuild{}, err
	}
	fsys, err := disk.Dir(dir)
	if err != nil {
		return Rebuild{}, err
	}
	if err := unlocked(dir); err != nil {
		return Rebuild{}, fmt.Errorf("stop the node first: %w", err)
	}
	r, _, err := planRebuild(fsys, now, func(former) error { return nil })
	return r, err
}

// rebuildNode implements RebuildNode. The caller holds the lock of the directory.
func rebuildNode(fsys disk.FS, now time.Time) (Rebuild, error) {
	r, entries, err := planRebuild(fsys, now, func(was former) error {
		return writeSealed(fsys, formerFile, formerMagic, formerVersion, was.encode())
	})
	if err != nil {
		return r, err
	}
	return r, moveAside(disk.FollowLinks(fsys), entries, r.Kept)
}

// planRebuild lists the entries to move aside. It passes the node's old identity to save, unless an earlier
// attempt saved it.
func planRebuild(fsys disk.FS, now time.Time, save func(former) error) (r Rebuild, entries []fs.DirEntry, err error) {
	if entries, err = fsys.ReadDir("."); err != nil {
		return r, nil, err
	}
	entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool {
		return !isNodeEntry(e.Name()) || e.Name() == reserveFile || e.Name() == formerFile
	})
	was, err := readFormer(fsys)
	if err != nil || was.node.IsZero() && len(was.peers) == 0 {
		if len(entries) == 0 {
			return r, nil, errors.New("the directory contains no node data")
		}
		if was, err = formerIdentity(fsys); err != nil {
			return r, nil, err
		}
		if err := save(was); err != nil {
			return r, nil, err
		}
	}
	return Rebuild{Was: was.node, Proof: was.key != nil, Peers: was.peers, Kept: asidePrefix + now.UTC().Format("20060102T150405")}, entries, nil
}

// wasRebuilt reports whether the directory holds data from before a rebuild.
func wasRebuilt(fsys disk.FS) (bool, error) {
	entries, err := fsys.ReadDir(".")
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return strings.HasPrefix(e.Name(), asidePrefix) && e.Name() != rejoinAside }), err
}

// formerIdentity returns the node's id, key and peers, omitting any that are unreadable.
func formerIdentity(fsys disk.FS) (x former, err error) {
	ids := &identities{fs: fsys}
	if body, err := readSealed(fsys, identityFile, identityMagic, identityVersion); err == nil && ids.id.decode(body) == nil && ids.id.Admitted {
		x.node, x.key, x.keyRequired = ids.id.Node, ids.id.Key, ids.id.KeyRequired
	}
	members, err := ids.loadMembers()
	if err != nil {
		return x, nil // the member list may be damaged too; the operator must then pass --join
	}
	for _, m := range members {
		if m.ID != x.node && m.PeerAddr != "" {
			x.peers = append(x.peers, m.PeerAddr)
		}
	}
	if len(members) == 1 {
		return x, errors.New("this is the only node of its cluster, so no peer has its data: restore a backup (`pawl backup restore`), or recover the readable data (`pawl node recover`)")
	}
	return x, nil
}

// moveAside moves entries to a subdirectory. It moves the identity file first, so that a node cannot start
// from partially moved data.
func moveAside(fsys disk.FS, entries []fs.DirEntry, to string) error {
	if err := fsys.MkdirAll(to, disk.FolderPerm); err != nil {
		return err
	}
	slices.SortStableFunc(entries, func(a, b fs.DirEntry) int {
		switch identityFile {
		case a.Name():
			return -1
		case b.Name():
			return 1
		}
		return 0
	})
	for _, e := range entries {
		if err := moveAll(fsys, e, ".", to, to); err != nil {
			return err
		}
	}
	return fsys.SyncDir(".")
}

// moveAll moves a file, or the contents of a directory, from one directory to another. Symbolic links
// to directories and mount points stay in place: their files move to a subdirectory named kept.
func moveAll(fsys disk.FS, e fs.DirEntry, from, to, kept string) error {
	source, target := path.Join(from, e.Name()), path.Join(to, e.Name())
	inside, err := fsys.ReadDir(source)
	switch {
	case !e.IsDir() && err != nil:
		err := moveFile(fsys, source, target)
		if errors.Is(err, syscall.EXDEV) {
			err = moveFile(fsys, source, path.Join(from, kept, e.Name()))
		}
		return err
	case err != nil:
		return err
	case !e.IsDir():
		target = path.Join(source, kept)
	}
	for _, child := range slices.DeleteFunc(inside, isForeign) {
		if err := moveAll(fsys, child, source, target, kept); err != nil {
			return err
		}
	}
	if err := fsys.SyncDir(source); err != nil || !e.IsDir() {
		return err
	}
	_ = fsys.Remove(source) // fails for a mount point or with foreign entries; a node can use the directory anyway
	return nil
}

func moveFile(fsys disk.FS, source, target string) error {
	dir := path.Dir(target)
	if err := fsys.MkdirAll(dir, disk.FolderPerm); err != nil {
		return err
	}
	if err := fsys.Rename(source, target); err != nil {
		return err
	}
	return fsys.SyncDir(dir)
}
