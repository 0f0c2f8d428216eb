package doctor

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/pawlhq/pawl/backup"
	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/server"
)

// Folder checks the data directory of a stopped node. keys may be nil unless the directory is encrypted.
func Folder(dir string, keys *keyring.Source) *Report {
	f, err := server.Inspect(dir, keys)
	r := &Report{Of: "data directory " + dir}
	if !f.Node.IsZero() {
		r.Of = fmt.Sprintf("data directory %s of node %s, %s", dir, f.Node, size(uint64(f.Size)))
	}
	if f.Cluster != "" {
		r.Of += fmt.Sprintf(", in a cluster of %s, with log entries up to %d and a snapshot up to %d", count(len(f.Members), "node"), f.Last, f.Snapshot)
	}
	if err == nil && f.Node.IsZero() {
		r.Of += ", which holds no node data yet"
	}
	switch {
	case errors.Is(err, fs.ErrNotExist) && f.Total == 0:
		r.add(Broken, "", "the directory does not exist", "pass the node's data directory")
	case errors.Is(err, disk.ErrLocked):
		r.add(Warning, "", "a running node is using this directory: "+err.Error(), "check the running node with pawl doctor --address ADDRESS")
		return r
	case errors.As(err, new(*keyring.MissingKeyError)):
		r.add(Broken, "", err.Error(), "this is not a sign of damage; see docs/encryption.md#missing-keys-and-damaged-files")
	case err != nil:
		r.add(Broken, "", err.Error(), ways[guard.StartCode(err)])
	}
	if err == nil && f.Cluster != "" {
		r.storedHistory(dir, keys, len(f.Members))
	}
	if f.Encrypted {
		r.unencrypted("", uint64(f.Unencrypted))
	}
	for _, d := range f.Damaged {
		r.add(Warning, "", d.Error(), "check the disk; the node starts from another snapshot, and the next snapshot replaces this one")
	}
	if f.Spoilt > 0 {
		r.add(Warning, "", count(f.Spoilt, "file")+" of archived executions cannot be read", "check the disk; the node copies the executions from the other nodes")
	}
	if f.Copy {
		r.add(Warning, "", "the directory is a copy, so the node joins only after all other nodes have reported their log positions", "start all other nodes")
	}
	switch {
	case f.Total == 0:
	case f.Free < f.LeastFree:
		r.add(Broken, "", fmt.Sprintf("the disk is full: %s are free, and the node needs %s to start", size(f.Free), size(f.LeastFree)), "docs/operations.md#disk-and-memory-limits")
	case f.Free < f.Total/10:
		r.add(Warning, "", fmt.Sprintf("low disk space: %s free of %s", size(f.Free), size(f.Total)), "docs/operations.md#disk-and-memory-limits")
	}
	r.sort()
	return r
}

// storedHistory adds a finding if the history in a data directory is incomplete.
func (r *Report) storedHistory(dir string, keys *keyring.Source, members int) {
	switch err := backup.CheckStopped(dir, keys); {
	case err == nil:
	case !errors.As(err, new(*backup.IncompleteError)):
		r.add(Warning, "", "the history could not be checked: "+err.Error(), "start the node, and run pawl doctor --address ADDRESS")
	case members > 1:
		r.add(Warning, "", err.Error(), "start the node: it copies them from another node that has them")
	default:
		r.add(Broken, "", err.Error(), "no other node has them: start the node, and run pawl backup refill or pawl cluster accept-loss")
	}
}

// unencrypted adds a finding if a node that encrypts its files still has some from before it had a key.
func (r *Report) unencrypted(node string, bytes uint64) {
	if bytes > 0 {
		r.add(Warning, node, "files from before the node had a cluster key are not encrypted yet: "+size(max(bytes, 1<<20)),
			"the running node replaces them within 24 hours; pawl retention erase does it now")
	}
}

// ways maps the exit code that a data directory would cause to the suggested fix.
var ways = map[int]string{
	guard.ExitConfig:   "pass the node's data directory, and run this command as the node's user",
	guard.ExitDamaged:  "restore the directory to its state when the node last ran, or see docs/codes.md#exit-codes",
	guard.ExitIdentity: "start the node with its own data directory: docs/codes.md#exit-codes",
	guard.ExitVersion:  "start the node with the version that it last ran, or a newer one",
	guard.ExitStorage:  "check the disk and the permissions of the directory",
	guard.ExitNoSpace:  "docs/operations.md#disk-and-memory-limits",
}

func size(n uint64) string {
	if n >= 1<<30 {
		return fmt.Sprintf("%.1f GiB", float64(n)/(1<<30))
	}
	return fmt.Sprintf("%d MiB", n>>20)
}
