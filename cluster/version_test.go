package cluster

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/cluster/snap"
	"github.com/pawlhq/pawl/fsm"
)

// folderWith is a folder with one snapshot. what becomes of its stream is told by change.
func folderWith(t *testing.T, s *fsm.State, o snap.Options, change func([]byte)) disk.FS {
	t.Helper()
	fs := disk.Mem()
	snaps, err := snap.Open(fs, o, guard.New(guard.Options{}))
	if err == nil {
		err = snaps.Tidy()
	}
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if err := writeState(&b, s.View(), 5); err != nil {
		t.Fatal(err)
	}
	change(b.Bytes())
	sink, err := snaps.Create(raft.SnapshotVersionMax, 5, 1, raft.Configuration{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := sink.Write(b.Bytes()); err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
	return fs
}

// The first released program reads files of version 1, and takes a State that it does not know for a
// damaged one.
func TestFirstProgramReadsSnapshotsUntilTheVersionIsRaised(t *testing.T) {
	now := snap.Options{Newest: uint16(fsm.Newest), Version: versionOf}
	for _, c := range []struct {
		state *fsm.State
		code  int
	}{{fsm.Blank(0), guard.ExitOK}, {fsm.New(0), guard.ExitVersion}} {
		fs := folderWith(t, c.state, now, func([]byte) {})
		if _, err := snap.Open(fs, now, guard.New(guard.Options{})); err != nil {
			t.Errorf("State of version %d: %v", c.state.Version(), err)
		}
		_, err := snap.Open(fs, snap.Options{}, guard.New(guard.Options{}))
		if code := guard.Code(err); code != c.code {
			t.Errorf("State of version %d ends the first program with %d, want %d: %v", c.state.Version(), code, c.code, err)
		}
	}
}

func TestSnapshotOfANewerProgramIsNotCalledDamaged(t *testing.T) {
	fs := folderWith(t, fsm.New(0), snap.Options{}, func(b []byte) { b[len(streamMagic)] = byte(fsm.Newest) + 1 })
	snaps, err := snap.Open(fs, snap.Options{}, guard.New(guard.Options{}))
	if err != nil {
		t.Fatal(err)
	}
	_, _, err = loadNewest(snaps, nil, 0, testLog(t))
	if guard.Code(err) != guard.ExitVersion || !strings.Contains(fmt.Sprint(err), guard.RunNewer) {
		t.Errorf("got %v, exit code %d, want %d", err, guard.Code(err), guard.ExitVersion)
	}
}

// A client may come before the leader has a link to each of the others.
func TestNewClusterBeginsWithTheVersionOfItsFounders(t *testing.T) {
	for third, want := range map[fsm.Version]fsm.Version{fsm.Newest: fsm.Newest, fsm.Version4: fsm.Version1} {
		inBubble(t, func(t *testing.T) {
			c := newCluster(t, 3, func(i int, n *node) {
				if i == 2 {
					n.cfg.speaks = third
				}
			})
			defer c.stopAll()
			c.nodes[2].stop()
			v, err := read(c.leader(), time.Second)
			if err != nil {
				t.Fatal(err)
			}
			if v.Version() != want {
				t.Errorf("with a founder of version %d that is away: got version %d, want %d", third, v.Version(), want)
			}
		})
	}
}
