package doctor

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/pawlhq/pawl/backup"
	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/cmd/pawl/server"
)

// Folder looks at the data folder of a node that does not run.
func Folder(dir string) *Report {
	f, err := server.Inspect(dir)
	r := &Report{Of: "folder " + dir}
	if !f.Node.IsZero() {
		r.Of = fmt.Sprintf("folder %s of node %s, %s", dir, f.Node, size(uint64(f.Size)))
	}
	if f.Cluster != "" {
		r.Of += fmt.Sprintf(", of a cluster of %s, with entries up to %d and a snapshot up to %d", count(len(f.Members), "node"), f.Last, f.Snapshot)
	}
	if err == nil && f.Node.IsZero() {
		r.Of += ", which a node would begin with"
	}
	switch {
	case errors.Is(err, fs.ErrNotExist) && f.Total == 0:
		r.add(Broken, "", "there is no such folder", "name the one that the node had")
	case errors.Is(err, disk.ErrLocked):
		r.add(Warning, "", "a node runs with this folder: "+err.Error(), "ask the node: pawl doctor --address ADDRESS")
		return r
	case err != nil:
		r.add(Broken, "", err.Error(), ways[guard.StartCode(err)])
	}
	if err == nil && f.Cluster != "" {
		r.storedHistory(dir, len(f.Members))
	}
	for _, d := range f.Damaged {
		r.add(Warning, "", d.Error(), "nothing: the node starts from another, and the next snapshot takes its place; look after the disk")
	}
	if f.Spoilt > 0 {
		r.add(Warning, "", count(f.Spoilt, "file")+" of ended executions cannot be read", "nothing: the node gets them from the others; look after the disk")
	}
	if f.Copy {
		r.add(Warning, "", "the folder is a copy: the node takes part once all others have said how far they are", "start all others")
	}
	switch {
	case f.Total == 0:
	case f.Free < f.LeastFree:
		r.add(Broken, "", fmt.Sprintf("the disk is full: %s are free, and a start needs %s", size(f.Free), size(f.LeastFree)), "docs/operations.md#disk-and-memory-limits")
	case f.Free < f.Total/10:
		r.add(Warning, "", fmt.Sprintf("the disk has %s free of %s", size(f.Free), size(f.Total)), "docs/operations.md#disk-and-memory-limits")
	}
	r.sort()
	return r
}

// storedHistory adds a finding if the history in a data directory is incomplete.
func (r *Report) storedHistory(dir string, members int) {
	switch err := backup.CheckStopped(dir); {
	case err == nil:
	case !errors.As(err, new(*backup.IncompleteError)):
		r.add(Warning, "", "the history could not be checked: "+err.Error(), "start the node, and run pawl doctor --address ADDRESS")
	case members > 1:
		r.add(Warning, "", err.Error(), "start the node: it copies them from another node that has them")
	default:
		r.add(Broken, "", err.Error(), "no other node has them: restore a backup (docs/backups.md), or start the node and run pawl cluster accept-loss")
	}
}

// ways says what to do about a folder with which a node would end with a code.
var ways = map[int]string{
	guard.ExitConfig:   "name the folder that the node had, and run this as its user",
	guard.ExitDamaged:  "put the folder back as it was when the node last ran; else docs/codes.md#exit-codes",
	guard.ExitIdentity: "start the node with its own folder: docs/codes.md#exit-codes",
	guard.ExitVersion:  "start it with the version that ran last, or a newer one",
	guard.ExitStorage:  "look after the disk, and at who may read the folder",
	guard.ExitNoSpace:  "docs/operations.md#disk-and-memory-limits",
}

func size(n uint64) string {
	if n >= 1<<30 {
		return fmt.Sprintf("%.1f GiB", float64(n)/(1<<30))
	}
	return fmt.Sprintf("%d MiB", n>>20)
}
