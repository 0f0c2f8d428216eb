package cluster

import (
	"errors"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cluster/archive"
	"github.com/pawlhq/pawl/cluster/datakey"
	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/cluster/spill"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/keyring"
)

func diskRing(t *testing.T, keys ...keyring.Key) *keyring.Ring {
	t.Helper()
	r, err := keyring.New(keys...)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// restartWithKeys restarts a node with cluster keys.
func (n *node) restartWithKeys(keys ...keyring.Key) {
	n.stop()
	n.cfg.Keys = keyring.NewSource(diskRing(n.c.t, keys...))
	n.restart()
}

// storedFiles returns the contents of all files below a directory.
func storedFiles(fsys disk.FS, dir string, into map[string]string) map[string]string {
	entries, _ := fsys.ReadDir(dir)
	for _, e := range entries {
		if name := path.Join(dir, e.Name()); e.IsDir() {
			storedFiles(fsys, name, into)
		} else {
			data, _ := disk.ReadFile(fsys, name)
			into[name] = string(data)
		}
	}
	return into
}

func (n *node) unencryptedBytes() int64 {
	return n.p.stores.log.Stats().Unencrypted + n.p.stores.snaps.UnencryptedBytes() + n.p.Archive.Store().UnencryptedBytes()
}

// Each node in turn needs a snapshot and history from the others. The last one has no key.
func TestEncryptedAndPlainNodesExchangeSnapshotsAndHistory(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := archivingCluster(t, 3)
		defer c.stopAll()
		ids, key := c.archiveSome(eraseMarker, 5), keyring.NewKey()
		c.nodes[0].restartWithKeys(key)
		c.nodes[1].restartWithKeys(key)
		for _, away := range []*node{c.nodes[0], c.nodes[2]} {
			away.stop()
			if err := os.RemoveAll(away.cfg.history); err != nil {
				t.Fatal(err)
			}
			ids = append(ids, c.archiveSome(eraseMarker+away.name, 5)...)
			c.compact()
			away.restart()
			if c.wantAlone(ids, away); !away.installedSnapshot() {
				t.Errorf("%s needed no snapshot", away.name)
			}
		}
		c.loseHistory(c.nodes[0], c.nodes[1]) // only the plain node has it now
		c.wantAlone(ids, c.nodes[0])
		c.wantAlone(ids, c.nodes[1])
		for _, n := range c.nodes {
			found := false
			for _, data := range storedFiles(disk.Path(n.cfg.history), ".", map[string]string{}) {
				found = found || strings.Contains(data, eraseMarker)
			}
			if found != (n.cfg.Keys == nil) {
				t.Errorf("%s has plaintext in its history: %t", n.name, found)
			}
		}
	})
}

func TestErasureEncryptsOldFilesAndTheOldClusterKeyCanBeRetired(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := archivingCluster(t, 1)
		defer c.stopAll()
		n, old, promoted := c.nodes[0], keyring.NewKey(), keyring.NewKey()
		ids := c.archiveSome(eraseMarker, 5)
		c.must(&fsm.PutVariable{Name: "kept", Value: eraseMarker})
		c.snapshots()
		n.restartWithKeys(old)
		for range 3 { // only the log needs these keys
			if c.agree(); n.p.cfg.dataKeys.Rotate() != nil {
				t.Fatal("the rotation failed")
			}
		}
		if n.unencryptedBytes() == 0 || len(n.filesWithMarker(".")) == 0 || n.p.cfg.dataKeys.Len() != 4 {
			t.Fatalf("got %d unencrypted bytes and %d keys, want some bytes and 4 keys", n.unencryptedBytes(), n.p.cfg.dataKeys.Len())
		}
		if r := c.erase(n)[n.name]; !r.Done || n.unencryptedBytes() != 0 || len(n.filesWithMarker(".")) > 0 || n.p.cfg.dataKeys.Len() > 2 {
			t.Fatalf("got %+v, %d unencrypted bytes, plaintext in %v and %d keys", r, n.unencryptedBytes(), n.filesWithMarker("."), n.p.cfg.dataKeys.Len())
		}
		n.cfg.Keys.Replace(diskRing(t, promoted, old))
		ids = append(ids, c.archiveSome("b", 5)...)
		n.kill(disk.KeepNone)
		n.restartWithKeys(promoted)
		c.wantAlone(ids, n)
		if _, format, err := readSealedVersion(n.fs, identityFile, identityMagic, identityVersion); err != nil || format < uint16(encryptedFormat) {
			t.Errorf("the identity has format %d, %v, which older binaries accept", format, err)
		}
	})
}

func TestStartWithoutTheRightKeysChangesNothing(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		dir, key := t.TempDir(), keyring.NewKey()
		c := newCluster(t, 1, func(_ int, n *node) { n.cfg.Dir, n.cfg.FS, n.cfg.Keys = dir, nil, keyring.NewSource(diskRing(t, key)) })
		defer c.stopAll()
		n, right, keyFile := c.nodes[0], c.nodes[0].cfg.Keys, filepath.Join(dir, datakey.File)
		outdated, _ := os.ReadFile(keyFile)
		n.restartWithKeys(key)
		c.mustPropose(c.leader(), "kept")
		n.stop()
		current, _ := os.ReadFile(keyFile)
		for name, test := range map[string]struct {
			keys    *keyring.Source
			keyFile []byte
			code    int
			text    string
		}{
			"no cluster key":    {nil, current, guard.ExitConfig, "--keys"},
			"wrong cluster key": {keyring.NewSource(keyring.Generate()), current, guard.ExitConfig, key.String()},
			"damaged key file":  {right, current[1:], guard.ExitDamaged, "datakeys is damaged"},
			"outdated key file": {right, outdated, guard.ExitDamaged, "datakeys is missing or older than the data"},
			"lost key file":     {right, nil, guard.ExitDamaged, "datakeys is missing or older than the data"},
		} {
			err := errors.Join(os.WriteFile(keyFile, test.keyFile, 0o600), os.WriteFile(filepath.Join(dir, "LOCK"), []byte("0\n"), 0o600))
			if test.keyFile == nil {
				err = errors.Join(err, os.Remove(keyFile))
			}
			if err != nil {
				t.Fatal(err)
			}
			before := storedFiles(disk.Path(dir), ".", map[string]string{})
			n.cfg.Keys = test.keys
			if err := n.open(time.Minute); guard.Code(err) != test.code || !strings.Contains(err.Error(), test.text) {
				t.Fatalf("%s: got %v, want exit code %d and %q", name, err, test.code, test.text)
			}
			if _, err := Inspect(dir, test.keys); guard.Code(err) != test.code {
				t.Errorf("%s: inspecting returns %v, want exit code %d", name, err, test.code)
			}
			after := storedFiles(disk.Path(dir), ".", map[string]string{})
			if test.code != guard.ExitConfig {
				after["LOCK"] = before["LOCK"]
			}
			if !reflect.DeepEqual(after, before) {
				t.Errorf("%s: the data directory has changed", name)
			}
		}
		if err := os.WriteFile(keyFile, current, 0o600); err != nil {
			t.Fatal(err)
		}
		n.restartWithKeys(key)
		if v, err := read(c.leader(), time.Minute); err != nil || !has(v, "kept") {
			t.Errorf("with the right keys: got %v, want the data", err)
		}
	})
}

func TestHistoryThatIsAbsentDuringOneStartStaysReadable(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := archivingCluster(t, 1)
		defer c.stopAll()
		n, key := c.nodes[0], keyring.NewKey()
		n.restartWithKeys(key)
		ids := c.archiveSome("a", 5)
		n.restartWithKeys(key)
		if c.agree(); !c.erase(n)[n.name].Done { // only the history needs the first data key now
			t.Fatal("the erasure failed")
		}
		n.stop()
		volume := filepath.Join(t.TempDir(), "volume")
		if err := os.Rename(n.cfg.history, volume); err != nil {
			t.Fatal(err)
		}
		n.restart()
		c.untilHistory(n, archive.Lost)
		n.stop()
		if err := errors.Join(os.RemoveAll(n.cfg.history), os.Rename(volume, n.cfg.history)); err != nil {
			t.Fatal(err)
		}
		n.restart()
		c.wantAlone(ids, n)
	})
}

func TestOldClusterKeyIsNeededUntilTheDataKeysAreEncryptedAgain(t *testing.T) {
	old, promoted := keyring.NewKey(), keyring.NewKey()
	source := keyring.NewSource(diskRing(t, old))
	dataKeys, err := datakey.Load(disk.Mem(), source, nil)
	if err != nil {
		t.Fatal(err)
	}
	m := &Members{cfg: Config{Keys: source, dataKeys: dataKeys}}
	want := func(err error, ids ...keyring.ID) {
		t.Helper()
		if got := m.neededKeyIDs(); err != nil || !reflect.DeepEqual(got, ids) {
			t.Fatalf("got the needed keys %v, %v, want %v", got, err, ids)
		}
	}
	want(dataKeys.Rotate())
	source.Replace(diskRing(t, promoted, old))
	want(nil, old.ID())
	want(dataKeys.Rotate())
}

func TestInspectLeavesSpillFilesUnchanged(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		dir := t.TempDir()
		c := newCluster(t, 1, func(_ int, n *node) { n.cfg.Dir, n.cfg.FS = dir, nil })
		defer c.stopAll()
		c.mustPropose(c.leader(), "kept")
		c.snapshots()
		c.nodes[0].stop()
		files := filepath.Join(dir, spill.Folder)
		if err := errors.Join(os.MkdirAll(files, 0o700), os.WriteFile(filepath.Join(files, "1"), []byte("payload"), 0o600)); err != nil {
			t.Fatal(err)
		}
		before := storedFiles(disk.Path(dir), ".", map[string]string{})
		if _, err := Inspect(dir, nil); err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(storedFiles(disk.Path(dir), ".", map[string]string{}), before) {
			t.Error("the data directory has changed")
		}
	})
}
