package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
)

// A node whose log was deleted refuses to start. After a rebuild it proves its previous identity and needs no
// token, even if the first attempt to empty its directory was interrupted.
func TestDamagedNodeIsMadeNewFromTheOthers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer func() { c.stopAll() }()
		c.mustPropose(c.leader(), "before")
		c.token() // waits until all nodes are upgraded
		n := c.others(c.leader())[0]
		was := n.p.Node
		n.stop()
		clear := func(folder string) {
			files, err := n.fs.ReadDir(folder)
			if err != nil {
				t.Fatal(err)
			}
			for _, f := range files {
				if err := n.fs.Remove(folder + "/" + f.Name()); err != nil {
					t.Fatal(err)
				}
			}
		}
		clear("raft/wal")
		if err := n.open(time.Minute); err == nil || !strings.Contains(err.Error(), "pawl node rebuild") {
			t.Fatalf("a start without the log: got %v, want the way back", err)
		}
		first, err := rebuildNode(n.fs, time.Now())
		if err != nil || !first.Proof || first.Was != was || len(first.Peers) != 2 {
			t.Fatalf("got %+v, %v", first, err)
		}
		if again, err := rebuildNode(n.fs, time.Now().Add(time.Second)); err != nil || again.Was != was {
			t.Fatalf("again: got %+v, %v", again, err)
		}
		n.cfg.Join = nil
		n.restart()
		c.until(20*time.Second, "new node in its place", func() bool {
			return len(c.leader().p.Members.servers()) == 3 && c.voting() == "n0 n1 n2"
		})
		c.agree()
		if v, err := read(n, time.Second); err != nil || !has(v, "before") {
			t.Errorf("the new node lacks something, %v", err)
		}
	})
}

func TestNodeThatJoinedByATokenIsMadeNewWithTheSameSettings(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer func() { c.stopAll() }()
		token, lost := c.token(), c.others(c.leader())[0]
		was := lost.p.Node
		lost.stop()
		c.leave(lost)
		n := c.join("a", withToken(token), replacing(was))
		placed := func() bool { return len(c.leader().p.Members.servers()) == 3 && strings.HasPrefix(c.voting(), "a ") }
		c.until(20*time.Second, "node in the place of the lost one", placed)
		n.stop()
		if _, err := rebuildNode(n.fs, time.Now()); err != nil {
			t.Fatal(err)
		}
		n.restart()
		c.until(20*time.Second, "new node in its place", placed)
		c.agree()
	})
}

func TestStandbyIsMadeNewAsAStandby(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer func() { c.stopAll() }()
		n := c.join("a", withToken(c.token()), func(c *Config) { c.Standby = true })
		c.until(20*time.Second, "standby", func() bool { return Ready(n.p) == nil })
		n.stop()
		if _, err := rebuildNode(n.fs, time.Now()); err != nil {
			t.Fatal(err)
		}
		n.restart()
		c.until(20*time.Second, "new standby in its place", func() bool {
			return Ready(n.p) == nil && len(c.leader().p.Members.servers()) == 4 && c.voting() == "n0 n1 n2"
		})
	})
}

func TestOnlyNodeOfAClusterIsNotEmptied(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.mustPropose(c.leader(), "alone")
		c.stopAll()
		if _, err := rebuildNode(c.nodes[0].fs, time.Now()); err == nil || !strings.Contains(err.Error(), "only node") {
			t.Errorf("got %v", err)
		}
		if _, err := rebuildNode(disk.Mem(), time.Now()); err == nil {
			t.Error("an empty folder was made new")
		}
		c.nodes[0].restart()
		defer c.stopAll()
		if v, err := read(c.nodes[0], 5*time.Second); err != nil || !has(v, "alone") {
			t.Errorf("its data is gone, %v", err)
		}
	})
}
