package backup

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
)

// restoreDir restores a backup into a new data directory, and closes the backup.
func restoreDir(t *testing.T, b *Backup) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "data")
	if err := errors.Join(b.Restore(dir), b.Close()); err != nil {
		t.Fatal(err)
	}
	return dir
}

// checkRestoredHistory restores a backup of v, and compares the archived executions with want.
func checkRestoredHistory(t *testing.T, b *Backup, v fsm.View, want []fsm.ExecID) {
	t.Helper()
	if _, ended := b.Executions(); ended != len(want) {
		t.Errorf("index %d: the backup reports %d ended executions, want %d", v.Index(), ended, len(want))
	}
	s, err := history.Open(history.Options{Dir: cluster.HistoryDir(restoreDir(t, b))})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if got := archived(t, s, v); !slices.Equal(sorted(got), sorted(want)) {
		t.Errorf("index %d: got the executions %v, want %v", v.Index(), got, want)
	}
}

func sorted(ids []fsm.ExecID) []fsm.ExecID {
	return slices.SortedFunc(slices.Values(ids), fsm.ExecID.Compare)
}

// backupFile returns an uncompressed backup of v.
func (c *testCluster) backupFile(v fsm.View) []byte {
	c.t.Helper()
	p := c.leader().p
	var file bytes.Buffer
	if err := Write(&file, Info{Cluster: p.Cluster}, v, p.Archive.Store()); err != nil {
		c.t.Fatal(err)
	}
	return file.Bytes()
}

func readFile(t *testing.T, file []byte) *Backup {
	t.Helper()
	b, err := Read(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestRestoreToAnyIndexHasTheHistoryOfThatIndex(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		k := keep(newCluster(t, 1))
		defer k.stop()
		k.saved()
		var views []fsm.View
		var ids []fsm.ExecID
		for round := range 4 {
			ids = append(ids, k.archive(fmt.Sprint("round", round), 5)...)
			views = append(views, k.saved())
			time.Sleep(testDay)
		}
		k.until(time.Minute, "full backups", func() bool { return len(k.shelf.names("full-")) >= 3 })
		for i, v := range views {
			checkRestoredHistory(t, k.rebuilt(store.Target{Index: v.Index()}, v), v, ids[:5*(i+1)])
		}
		k.verified(0)
		name := k.shelf.names("ended-")[0]
		k.shelf.mu.Lock()
		k.shelf.objects[name][100] ^= 1
		k.shelf.mu.Unlock()
		k.verified(1)
	})
}

func TestBackupFileHasTheHistory(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer c.stopAll()
		ids := c.archive("first", 10)
		v := c.view()
		c.archive("later", 3)
		file := c.backupFile(v)
		checkRestoredHistory(t, readFile(t, file), v, ids)
		if _, err := Read(bytes.NewReader(file[:len(file)-100])); err == nil {
			t.Error("a truncated backup was accepted")
		}
	})
}

func TestRestoredClusterHasTheHistory(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		old := newCluster(t, 1)
		ids := old.archive("old", 10)
		file := old.backupFile(old.view())
		old.stopAll()
		dir := restoreDir(t, readFile(t, file))
		c := newCluster(t, 1, func(cfg *cluster.Config) { cfg.Dir = dir })
		defer c.stopAll()
		ids = append(ids, c.archive("new", 3)...)
		if got := archived(t, c.leader().p.Archive.Store(), c.view()); !slices.Equal(sorted(got), sorted(ids)) {
			t.Errorf("got the executions %v, want %v", got, ids)
		}
	})
}
