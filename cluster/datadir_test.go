package cluster

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
)

var operatorFiles = []string{"lost+found/#12", ".profile", ".snapshot/daily", "pawl.yaml", "secret.key", "history/lost+found/#13"}

// operatorDir returns a symbolic link to a directory with foreign files, whose history is another link.
func operatorDir(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "link")
	err := errors.Join(os.Symlink(t.TempDir(), dir), os.Symlink(t.TempDir(), filepath.Join(dir, historyFolder)))
	for _, name := range operatorFiles {
		file := filepath.Join(dir, name)
		err = errors.Join(err, os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, nil, 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestCommandsAcceptTheDataDirectoriesThatAServerAccepts(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		dir := operatorDir(t)
		if err := CheckUnused(dir); err != nil {
			t.Errorf("before the first start: %v", err)
		}
		c := newCluster(t, 3, func(i int, n *node) {
			if i == 0 {
				n.cfg.Dir, n.cfg.FS = dir, nil
			}
		})
		defer func() { c.stopAll() }()
		c.token() // waits until all nodes are upgraded
		c.agree()
		n := c.nodes[0]
		n.stop()
		entries, err := os.ReadDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			if name := e.Name(); name != "LOCK" && !isNodeEntry(name) && !strings.Contains(strings.Join(operatorFiles, " "), name) {
				t.Errorf("the node has created %s, which is missing from nodeEntries", name)
			}
		}
		if err := CheckUnused(dir); err == nil {
			t.Error("the directory of a node counts as unused")
		}
		lostFound := filepath.Join(dir, "lost+found")
		if err := os.Chmod(lostFound, 0); err != nil {
			t.Fatal(err)
		}
		if f, err := Inspect(dir, nil); err != nil || f.Size < 1<<20 {
			t.Errorf("inspect: got %d bytes, %v", f.Size, err)
		}
		if s, err := OpenStopped(dir, nil, nil, slog.New(slog.DiscardHandler)); err != nil || s.Close() != nil {
			t.Errorf("recover: %v", err)
		}
		if _, err := RebuildNode(dir, time.Now()); errors.Join(err, os.Chmod(lostFound, 0o700)) != nil {
			t.Fatal(err)
		}
		for _, name := range operatorFiles {
			if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
				t.Errorf("after the rebuild: %v", err)
			}
		}
		n.restart()
		c.until(20*time.Second, "rebuilt voter", func() bool { return c.voting() == "n0 n1 n2" && len(c.leader().p.Members.servers()) == 3 })
	})
}

// mountedFS refuses to move files out of raft, and to read its lost+found.
type mountedFS struct{ disk.FS }

func (m mountedFS) Rename(from, to string) error {
	if strings.HasPrefix(from, "raft/") != strings.HasPrefix(to, "raft/") {
		return syscall.EXDEV
	}
	return m.FS.Rename(from, to)
}

func (m mountedFS) ReadDir(name string) ([]fs.DirEntry, error) {
	if name == "raft/lost+found" {
		return nil, fs.ErrPermission
	}
	return m.FS.ReadDir(name)
}

func TestNodeWithItsLogOnAnotherVolumeCanBeRebuilt(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer func() { c.stopAll() }()
		c.token() // waits until all nodes are upgraded
		n := c.others(c.leader())[0]
		n.stop()
		if err := n.fs.MkdirAll("raft/lost+found", disk.FolderPerm); err != nil {
			t.Fatal(err)
		}
		r, err := rebuildNode(mountedFS{n.fs}, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		if kept, err := n.fs.ReadDir("raft/wal/" + r.Kept); err != nil || len(kept) == 0 {
			t.Errorf("got %v, %v, want the old log on its volume", kept, err)
		}
		n.restart()
		c.until(20*time.Second, "rebuilt voter", func() bool { return c.voting() == "n0 n1 n2" && len(c.leader().p.Members.servers()) == 3 })
	})
}
