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

// Renewed tells of a data folder that was emptied for a new node.
type Renewed struct {
	Was   fsm.NodeID // the node that it was; zero when that cannot be read
	Kept  string     // the folder, in the data folder, with what was there
	Proof bool       // the new node can prove whose place it takes, and needs no token
	Peers []string   // where it will look for the others
}

// asidePrefix begins the names of folders with what was there before.
const asidePrefix = "before-"

// Renew empties the data folder of a node that is stopped, so that it begins as a new one and gets
// all from the other nodes. What was there is kept beside. It may be repeated after a crash.
func Renew(dir string, now time.Time) (Renewed, error) {
	fsys, err := disk.Dir(dir)
	if err != nil {
		return Renewed{}, err
	}
	lock, err := fsys.Lock("LOCK")
	if err != nil {
		return Renewed{}, fmt.Errorf("stop the node first: %w", err)
	}
	r, err := renew(fsys, now)
	return r, errors.Join(err, lock.Close())
}

// WouldRenew answers as Renew would, and changes nothing.
func WouldRenew(dir string, now time.Time) (Renewed, error) {
	if _, err := os.Stat(dir); err != nil {
		return Renewed{}, err
	}
	fsys, err := disk.Dir(dir)
	if err != nil {
		return Renewed{}, err
	}
	if err := unlocked(dir); err != nil {
		return Renewed{}, fmt.Errorf("stop the node first: %w", err)
	}
	r, _, err := planRenewal(fsys, now, func(former) error { return nil })
	return r, err
}

// renew is Renew for who has the lock.
func renew(fsys disk.FS, now time.Time) (Renewed, error) {
	r, entries, err := planRenewal(fsys, now, func(was former) error {
		return writeSealed(fsys, formerFile, formerMagic, formerVersion, was.encode())
	})
	if err != nil {
		return r, err
	}
	return r, aside(disk.FollowLinks(fsys), entries, r.Kept)
}

// planRenewal finds what is to be put aside. It has note keep who the node was, unless an earlier
// try has done so.
func planRenewal(fsys disk.FS, now time.Time, note func(former) error) (r Renewed, entries []fs.DirEntry, err error) {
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
		if was, err = leaving(fsys); err != nil {
			return r, nil, err
		}
		if err := note(was); err != nil {
			return r, nil, err
		}
	}
	return Renewed{Was: was.node, Proof: was.key != nil, Peers: was.peers, Kept: asidePrefix + now.UTC().Format("20060102T150405")}, entries, nil
}

// renewedBefore reports whether the folder has what was there before it was emptied.
func renewedBefore(fsys disk.FS) (bool, error) {
	entries, err := fsys.ReadDir(".")
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return strings.HasPrefix(e.Name(), asidePrefix) }), err
}

// leaving reads who the node is, as far as that can be read.
func leaving(fsys disk.FS) (x former, err error) {
	ids := &identities{fs: fsys}
	if body, err := readSealed(fsys, identityFile, identityMagic, identityVersion); err == nil && ids.id.decode(body) == nil && ids.id.Admitted {
		x.node, x.key = ids.id.Node, ids.id.Key
	}
	members, err := ids.loadMembers()
	if err != nil {
		return x, nil // they may be damaged, too: --join has to say where others are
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

// aside moves what is in a folder to one below it. The identity goes first: without it no start
// takes the rest for whole.
func aside(fsys disk.FS, entries []fs.DirEntry, to string) error {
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
