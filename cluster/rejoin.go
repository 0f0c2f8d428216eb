package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/cluster/wire"
	"github.com/pawlhq/pawl/fsm"
)

// A node with AutoJoin does not exit when it is removed. It records the removal and is opened again. Open then
// leaves the data untouched until the cluster would admit the node, moves the data aside, and joins as a new node.

const (
	// removedFile exists while the directory holds the data of a removed member.
	removedFile    = "removed"
	removedMagic   = "PAWLRM01"
	removedVersion = 1
	// rejoinAside holds the data from before the last rejoin. Each rejoin deletes the previous copy.
	rejoinAside = asidePrefix + "rejoin"
)

// ErrRemoved means that a node with AutoJoin was removed from its cluster. The caller should open it again.
var ErrRemoved = errors.New("the node was removed from the cluster")

// Removed returns a channel that is closed when a node with AutoJoin learns of its removal. The caller should
// then close the node and open it again.
func (p *Parts) Removed() <-chan struct{} { return p.removed }

// onRemoval ends the process, or records the removal of a node with AutoJoin.
func (p *Parts) onRemoval() {
	if !p.cfg.AutoJoin {
		p.deps.Exit(guard.ExitIdentity, peer.RefusedExpelled.String()+". "+guard.RebuildAdvice)
		return
	}
	p.removal.Do(func() {
		if err := writeSealed(p.cfg.FS, removedFile, removedMagic, removedVersion, nil); err != nil {
			_ = p.Guard.Fail(err) // it ends the process
			return
		}
		p.deps.Log.Info("this node was removed from the cluster: it waits until the cluster size includes it again")
		close(p.removed)
	})
}

// untilRemoved runs a step of Open that waits for peers, and returns ErrRemoved if they report the node's removal.
func (p *Parts) untilRemoved(ctx context.Context, step func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-p.removed:
			cancel()
		case <-ctx.Done():
		}
	}()
	err := step(ctx)
	if err != nil && p.removed.isSet() {
		return ErrRemoved
	}
	return err
}

// rejoin empties the directory of a removed node once the cluster would admit it. It does nothing for other nodes.
func (p *Parts) rejoin(ctx context.Context) error {
	fsys := p.cfg.FS
	if !holdsData(fsys, removedFile) {
		return nil
	}
	if !holdsData(fsys, formerFile) { // otherwise an earlier process has started to move the data
		if !p.cfg.AutoJoin {
			return nil // its peers refuse it, and it exits
		}
		if err := p.awaitVacancy(ctx); err != nil {
			return err
		}
		if err := deleteRejoinCopy(disk.FollowLinks(fsys), "."); err != nil {
			return fmt.Errorf("delete %s: %w", rejoinAside, err)
		}
	}
	_, entries, err := planRebuild(fsys, p.deps.Now(), func(was former) error {
		return writeSealed(fsys, formerFile, formerMagic, formerVersion, was.encode())
	})
	if err != nil {
		return err
	}
	entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return e.Name() == removedFile })
	if err := moveAside(disk.FollowLinks(fsys), entries, rejoinAside); err != nil {
		return fmt.Errorf("move the data to %s: %w", rejoinAside, err)
	}
	if err := fsys.Remove(removedFile); err != nil {
		return err
	}
	p.deps.Log.Info("the cluster size includes this node again: it joins as a new member", "kept", rejoinAside)
	return fsys.SyncDir(".")
}

// awaitVacancy returns when the cluster would admit this removed node. Members refuse the node's own id, so it
// asks under a temporary one. It keeps the cluster's id, which prevents empty nodes from bootstrapping.
func (p *Parts) awaitVacancy(ctx context.Context) error {
	old, err := readIdentity(p.cfg.FS)
	if err != nil || !old.id.Admitted { // a node that never stored its admission has no data to keep
		return err
	}
	asker := &Parts{cfg: p.cfg, deps: p.deps, Guard: guard.New(guard.Options{Exit: p.deps.Exit, Kill: p.deps.Kill}), removed: make(latch)}
	asker.cfg.FS, asker.cfg.removedFrom, asker.deps.Connected = disk.Mem(), old.id.Genesis, nil
	ids, err := readIdentity(asker.cfg.FS)
	if err != nil {
		return err
	}
	ids.id.Cluster, ids.id.Genesis, ids.id.Incarnation = old.id.Cluster, old.id.Genesis, old.id.Incarnation
	if err = asker.begin(ids); err == nil {
		err = asker.connect(ids)
	}
	if err == nil {
		err = asker.founder.run(ctx)
	}
	return errors.Join(err, asker.release())
}

// isRemoved reports whether the node only asks for a vacancy; see Parts.awaitVacancy.
func (c Config) isRemoved() bool { return c.removedFrom != [16]byte{} }

// declineJoin answers a join request on a removed node: it neither admits the node nor knows the leader.
func declineJoin(context.Context, fsm.NodeID, []byte) ([]byte, error) {
	return wire.Marshal(admission{})
}

// deleteRejoinCopy deletes the directories named rejoinAside in dir and in the node's directories below it.
// There are several if parts of the data are on other file systems.
func deleteRejoinCopy(fsys disk.FS, dir string) error {
	entries, _ := fsys.ReadDir(dir) // it fails for a file
	for _, e := range entries {
		var err error
		switch name := path.Join(dir, e.Name()); {
		case e.Name() == rejoinAside:
			err = deleteTree(fsys, name, e)
		case !e.Type().IsRegular() && !isForeign(e) && isNodeEntry(strings.Split(name, "/")[0]):
			err = deleteRejoinCopy(fsys, name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// deleteTree deletes a file, or a directory with its contents. It does not follow symbolic links.
func deleteTree(fsys disk.FS, name string, e fs.DirEntry) error {
	if e.IsDir() {
		entries, err := fsys.ReadDir(name)
		if err != nil {
			return err
		}
		for _, child := range entries {
			if err := deleteTree(fsys, path.Join(name, child.Name()), child); err != nil {
				return err
			}
		}
	}
	return fsys.Remove(name)
}
