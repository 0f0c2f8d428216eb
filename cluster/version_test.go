package cluster

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/cluster/snap"
	"github.com/pawlhq/pawl/fsm"
)

// folderWith returns a directory with one snapshot. change may modify the snapshot's stream.
func folderWith(t *testing.T, s fsm.Machine, o snap.Options, change func([]byte)) disk.FS {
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

// The first release reads files of version 1, and treats a State of an unknown version as damaged.
func TestFirstProgramReadsSnapshotsUntilTheVersionIsRaised(t *testing.T) {
	now := snap.Options{Newest: uint16(fsm.Newest), Version: versionOf}
	for _, c := range []struct {
		state fsm.Machine
		code  int
	}{{fsm.Blank(0), guard.ExitOK}, {fsm.NewMachine(0), guard.ExitVersion}} {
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
	fs := folderWith(t, fsm.NewMachine(0), snap.Options{}, func(b []byte) { b[len(streamMagic)] = byte(fsm.Newest) + 1 })
	snaps, err := snap.Open(fs, snap.Options{}, guard.New(guard.Options{}))
	if err != nil {
		t.Fatal(err)
	}
	_, _, err = loadNewest(snaps, nil, 0, testLog(t))
	if guard.Code(err) != guard.ExitVersion || !strings.Contains(fmt.Sprint(err), guard.RunNewer) {
		t.Errorf("got %v, exit code %d, want %d", err, guard.Code(err), guard.ExitVersion)
	}
}

// A client may connect before the leader has a link to each of its peers.
func TestNewClusterBeginsWithTheVersionOfItsFounders(t *testing.T) {
	for _, third := range []fsm.Version{fsm.Newest, fsm.Version4} {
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
			if got := v.Version(); got > third || third == fsm.Newest && got != third {
				t.Errorf("with a founder of version %d that is away: got version %d", third, got)
			}
		})
	}
}

// transferTo makes a node the leader.
func (c *testCluster) transferTo(n *node) {
	c.t.Helper()
	c.until(20*time.Second, "transfer to "+n.name, func() bool {
		l := c.leader()
		if l != n {
			_, _ = l.p.Members.Transfer(c.t.Context(), n.p.Node) // repeated until it succeeds
		}
		return l == n
	})
}

func (n *node) stateVersion() fsm.Version { return n.p.Replica.View().Version() }

func TestLeaderDoesNotRaiseTheVersionAboveItsOwn(t *testing.T) {
	for _, released := range []fsm.Version{fsm.Version1, fsm.Version7} {
		inBubble(t, func(t *testing.T) {
			c := newCluster(t, 3, func(i int, n *node) {
				if i == 0 {
					n.cfg.speaks = released
				}
			})
			defer c.stopAll()
			c.transferTo(c.nodes[0])
			time.Sleep(2 * time.Second)
			if got := c.nodes[0].stateVersion(); got != released {
				t.Errorf("got version %d, want the leader's %d", got, released)
			}
		})
	}
}

// All bootstrap nodes run the new binary, but one is rolled back before the first term begins.
func TestAbsentFounderThatWasSeenWithAnOldBinaryHoldsTheVersionBack(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := &testCluster{t: t, net: newWires(), log: testLog(t)}
		begin := make(chan struct{})
		var wg sync.WaitGroup
		for i := range 3 {
			n := c.emptyNode(fmt.Sprint("n", i), "n0", "n1", "n2")
			n.beginTerms = begin
			c.nodes = append(c.nodes, n)
			wg.Go(n.start)
		}
		wg.Wait()
		defer c.stopAll()
		old := c.nodes[0]
		old.stop()
		old.cfg.speaks = fsm.Version7
		old.restart()
		c.until(10*time.Second, "links to the old binary", func() bool {
			return c.nodes[1].p.Net.Connected(old.p.Node) && c.nodes[2].p.Net.Connected(old.p.Node)
		})
		time.Sleep(time.Second)
		old.stop()
		time.Sleep(5 * time.Second)
		close(begin)
		l := c.leader()
		time.Sleep(2 * time.Second)
		if got := l.stateVersion(); got > fsm.Version7 {
			t.Errorf("got version %d, want at most 7", got)
		}
	})
}

// upgrade restarts a node with this binary.
func (n *node) upgrade() {
	n.stop()
	n.cfg.speaks = 0
	n.restart()
}

func TestStandbyThatIsDownHoldsTheVersionBackAndIsNamed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, func(_ int, n *node) { n.cfg.speaks = fsm.Version7 })
		defer func() { c.stopAll() }()
		l, standby := c.nodes[0], c.join("s", withToken(c.token()), func(c *Config) { c.Standby = true })
		c.agree()
		l.upgrade()
		supported := func() fsm.Version {
			members := l.p.Members.Status().Members
			return members[slices.IndexFunc(members, func(m MemberStatus) bool { return !m.Self })].NewestVersion
		}
		time.Sleep(5 * time.Second)
		if l.stateVersion() != fsm.Version7 || supported() != fsm.Version7 {
			t.Errorf("with an old standby: got state version %d and standby version %d, want 7 and 7", l.stateVersion(), supported())
		}
		standby.stop()
		time.Sleep(5 * time.Second)
		if l.stateVersion() != fsm.Version7 || supported() != 0 {
			t.Errorf("with a standby that is down: got state version %d and standby version %d, want 7 and 0", l.stateVersion(), supported())
		}
		standby.upgrade()
		c.until(10*time.Second, "raised version", func() bool { return l.stateVersion() == fsm.Newest })
	})
}

// Both released binaries read the identity file first, and know its format 1 only.
func TestReleasedBinariesRefuseTheDataDirectoryOnceTheVersionIsRaised(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, func(_ int, n *node) { n.cfg.speaks = fsm.Version7 })
		defer c.stopAll()
		n := c.nodes[0]
		expect := func(when string, want int) {
			t.Helper()
			if _, err := readSealed(n.fs, identityFile, identityMagic, 1); guard.Code(err) != want {
				t.Errorf("%s: got %v, want exit code %d", when, err, want)
			}
		}
		c.mustPropose(c.leader(), "old")
		n.stop()
		expect("at version 7", guard.ExitOK)
		n.upgrade()
		c.mustPropose(c.leader(), "new")
		n.stop()
		expect("after the raise", guard.ExitVersion)
		n.restart()
		expect("while the next start replays the log", guard.ExitVersion)
	})
}

func TestNodeWithATooOldBinaryCannotForwardCommands(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stopAll()
		c.agree()
		old := c.others(c.leader())[0]
		old.stop()
		old.cfg.speaks = fsm.Version7
		old.restart()
		time.Sleep(3 * time.Second)
		if _, err := propose(old, "late", 3*time.Second); err == nil || has(c.leader().p.Replica.View(), "late") {
			t.Errorf("the command of the old binary was committed: %v", err)
		}
	})
}
