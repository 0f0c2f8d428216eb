package cluster

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/keyring"
)

// withRing gives each node its own Source, as each process has.
func withRing(ring *keyring.Ring) tune {
	return func(_ int, n *node) { n.cfg.Keys = keyring.NewSource(ring) }
}

func (c *testCluster) untilKeyRequired() {
	c.t.Helper()
	c.until(10*time.Second, "key requirement", func() bool {
		return !slices.ContainsFunc(c.nodes, func(n *node) bool { return !n.p.KeyRequired() || !n.p.Net.KeyRequired() })
	})
}

func (c *testCluster) wantEnforced(want bool) {
	c.t.Helper()
	v, err := read(c.leader(), time.Second)
	if err != nil {
		c.t.Fatal(err)
	}
	if got := v.AccessSettings(); !got.KeyRequired || got.Enforced != want {
		c.t.Errorf("got %+v, want the key required and enforced %v", got, want)
	}
}

// writeContinuously proposes through a node until stop is called, and fails the test if a write fails or is slow.
func (c *testCluster) writeContinuously(n *node) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var writer sync.WaitGroup
	writer.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			if _, err := propose(n, fmt.Sprint(n.name, "-", i), 100*time.Millisecond); err != nil {
				c.t.Errorf("write %d through %s: %v", i, n.name, err)
				return
			}
			time.Sleep(50 * time.Millisecond)
		}
	})
	return func() { cancel(); writer.Wait() }
}

// filesIn returns the contents of all files below a directory.
func filesIn(t *testing.T, fsys disk.FS, dir string) map[string][]byte {
	t.Helper()
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string][]byte{}
	for _, e := range entries {
		if name := path.Join(dir, e.Name()); e.IsDir() {
			maps.Copy(files, filesIn(t, fsys, name))
		} else if files[name], err = disk.ReadFile(fsys, name); err != nil {
			t.Fatal(err)
		}
	}
	return files
}

// wantRefusedWithoutKey starts a node without its key.
func (n *node) wantRefusedWithoutKey() {
	t := n.c.t
	t.Helper()
	keys, before := n.cfg.Keys, filesIn(t, n.fs, ".")
	n.cfg.Keys = nil
	err := n.open(5 * time.Second)
	n.cfg.Keys = keys
	if err == nil {
		n.stop()
	}
	if guard.Code(err) != 64 || !strings.Contains(fmt.Sprint(err), "--keys DIR") {
		t.Errorf("a start without the key: got %v, want exit code 64 and the fix", err)
	}
	// The encrypted files stop the node first. The identity file must stop it without their help.
	if err := checkKeyPresent(Config{FS: n.fs, Token: n.cfg.Token}); !strings.Contains(fmt.Sprint(err), "requires its cluster key") {
		t.Errorf("the check of the identity file: got %v, want a refusal", err)
	}
	if !maps.EqualFunc(before, filesIn(t, n.fs, "."), bytes.Equal) {
		t.Error("the refused start changed the data directory")
	}
}

func TestClusterBootstrappedWithAKeyIsEnforcedFromItsFirstEntry(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, withRing(keyring.Generate()))
		defer c.stopAll()
		for _, n := range c.nodes {
			if !n.p.KeyRequired() {
				t.Errorf("%s does not require the key from the start", n.name)
			}
		}
		c.wantEnforced(true)
		if err := c.leader().p.Members.decide(t.Context(), &fsm.Command{Body: &fsm.SetAccessMode{}}); err != nil {
			t.Fatal(err)
		}
		c.stopAll()
		c.nodes[0].wantRefusedWithoutKey()
		c.startAll()
		c.wantEnforced(false) // the new leader has proposed RequireKey again before it replayed the log
	})
}

func TestBootstrapNodesWithoutACommonKeyReportTheReason(t *testing.T) {
	for want, rings := range map[string][2]*keyring.Ring{
		"the node at b has no cluster key":          {keyring.Generate(), nil},
		"the node at b requires the cluster key":    {nil, keyring.Generate()},
		"the node at b has a different cluster key": {keyring.Generate(), keyring.Generate()},
	} {
		inBubble(t, func(t *testing.T) {
			c := &testCluster{t: t, net: newWires(), log: testLog(t)}
			var reasons [2][]string
			var waiting sync.WaitGroup
			for i, join := range [][]string{{"b"}, nil} {
				n := &node{c: c, name: string(rune('a' + i))}
				n.cfg = Config{FS: disk.Mem(), Expect: 3, Join: join, PeerListen: n.name}
				if rings[i] != nil {
					n.cfg.Keys = keyring.NewSource(rings[i])
				}
				waiting.Go(func() { reasons[i] = n.waits(3 * time.Second) })
			}
			waiting.Wait()
			if got := strings.Join(reasons[0], "\n"); !strings.Contains(got, want) {
				t.Errorf("the dialer reports %q, want %q", got, want)
			}
			if got := strings.Join(reasons[1], "\n"); !strings.Contains(got, "a node that connects from a") {
				t.Errorf("the listener reports %q, want the refused node", got)
			}
		})
	}
}

func TestNodeWithAnotherKeyNeitherBootstrapsNorServes(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, withRing(keyring.Generate()))
		defer c.stopAll()
		c.agree()
		c.newcomer("x", func(c *Config) { c.Expect, c.Keys = 1, keyring.NewSource(keyring.Generate()) }).waits(3 * time.Second)
		n := c.others(c.leader())[0]
		n.cfg.Keys.Replace(keyring.Generate())
		c.until(10*time.Second, "reason", func() bool {
			err := Ready(n.p)
			return errors.Is(err, fsm.ErrNoLeader) && strings.Contains(err.Error(), "has a different cluster key")
		})
	})
}

// The node has no leader, so it would accept Raft traffic from an unknown node that has the key.
func TestProcessWithoutTheKeyCanNeitherProposeNorVoteNorStopANode(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, withRing(keyring.Generate()))
		defer c.stopAll()
		c.agree()
		n := c.others(c.leader())[0]
		n.isolate(true)
		time.Sleep(5 * time.Second)
		for _, incarnation := range []uint8{0, 1} {
			_, key, _ := ed25519.GenerateKey(nil)
			id, book := &n.p.Members.store.id, &peer.Book{}
			book.Seed(n.name)
			net, err := peer.New(peer.Config{
				Identity: peer.Identity{ClusterID: id.ClusterID(), Genesis: id.Genesis, Incarnation: incarnation, Node: fsm.NodeID{7, incarnation}, Key: key, Boot: 1},
				Book:     book, Log: c.log, Addr: "other", Listen: c.net.listen, Dial: c.net.dialer("other"), MaxVersion: uint16(fsm.Newest),
			})
			if err != nil {
				t.Fatal(err)
			}
			for _, class := range []peer.Class{peer.ClassLink, peer.ClassRaft, peer.ClassBeat, peer.ClassGossip} {
				if _, err := net.Stream(class).Dial(raft.ServerAddress(n.p.Node.String()), time.Second); !errors.As(err, new(*peer.KeyMismatchError)) {
					t.Errorf("%s in incarnation %d: got %v, want a key mismatch", class, incarnation, err)
				}
			}
			net.Close()
		}
		n.isolate(false)
		c.agree()
		c.mu.Lock()
		defer c.mu.Unlock()
		if len(n.exits) > 0 {
			t.Errorf("the node exited: %q", n.exits)
		}
	})
}

func TestExistingClusterRequiresTheKeyOnceAllMembersHaveIt(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stopAll()
		ring := keyring.Generate()
		c.agree()
		restartWith := func(n *node, ring *keyring.Ring) {
			n.stop()
			c.mustPropose(c.leader(), "without-"+n.name)
			n.cfg.Keys = keyring.NewSource(ring)
			n.restart()
			c.until(10*time.Second, "readiness", func() bool { return Ready(n.p) == nil })
		}
		wantNotRequired := func(why string) {
			c.transferTo(c.nodes[0])
			time.Sleep(3 * requireKeyEvery)
			if rules, _, _ := c.nodes[0].p.Replica.Access(); rules.KeyRequired {
				t.Fatalf("the key is required although %s", why)
			}
		}
		restartWith(c.nodes[0], ring)
		restartWith(c.nodes[1], ring)
		wantNotRequired("a member has none")
		restartWith(c.nodes[2], keyring.Generate())
		wantNotRequired("a member has another one")
		term := c.leader().p.Raft.CurrentTerm()
		stop := c.writeContinuously(c.nodes[1])
		defer stop()
		c.nodes[2].cfg.Keys.Replace(ring)
		c.untilKeyRequired()
		time.Sleep(2 * time.Second)
		stop()
		c.wantEnforced(false)
		if got := c.leader().p.Raft.CurrentTerm(); got != term {
			t.Errorf("got term %d, want %d: the transition caused an election", got, term)
		}
		c.stopAll()
		c.nodes[1].wantRefusedWithoutKey()
		c.startAll()
		c.wantEnforced(false)
	})
}

func TestKeyIsNotRequiredWhileAMemberLagsBehindTheStateVersion(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stopAll()
		c.agree()
		c.stopAll()
		ring := keyring.Generate()
		for i, n := range c.nodes {
			withRing(ring)(i, n)
		}
		c.nodes[2].cfg.Keys = keyring.NewSource(keyring.Generate())
		c.startAll()
		c.transferTo(c.nodes[0])
		c.agree()
		c.nodes[2].p.Replica.version.Store(uint32(fsm.AccessControl - 1)) // until it applies the next entry
		time.Sleep(2 * healthEvery)
		c.nodes[2].cfg.Keys.Replace(ring)
		time.Sleep(3 * requireKeyEvery)
		if c.nodes[0].p.KeyRequired() {
			t.Fatal("the key is required although a member would forward commands without a stamp")
		}
		c.agree()
		c.untilKeyRequired()
	})
}

func TestNodesJoinAndAreRebuiltWithTheKey(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, withRing(keyring.Generate()))
		defer func() { c.stopAll() }()
		token, lost := c.token(), c.others(c.leader())[0]
		lost.stop()
		c.leave(lost)
		c.newcomer("keyless", withToken(token)).wantRefusedWithoutKey()
		n := c.join("a", withToken(token), replacing(lost.p.Node))
		if !n.p.KeyRequired() {
			t.Error("the new node does not require the key from the start")
		}
		placed := func() bool { return len(c.leader().p.Members.servers()) == 3 && strings.HasPrefix(c.voting(), "a ") }
		c.until(20*time.Second, "replacement", placed)
		n.stop()
		if _, err := rebuildNode(n.fs, time.Now()); err != nil {
			t.Fatal(err)
		}
		n.cfg.Token, n.cfg.Replaces = "", ""
		n.wantRefusedWithoutKey()
		n.restart()
		c.until(20*time.Second, "rebuild", placed)
		c.agree()
		c.wantEnforced(true)
	})
}

func TestNodeWithAKeyJoinsAClusterWithoutOne(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer func() { c.stopAll() }()
		token := c.token()
		withKey := func(c *Config) { c.Standby, c.Keys = true, keyring.NewSource(keyring.Generate()) }
		reasons := c.newcomer("careful", withKey, withToken(keyTokenPrefix+token)).waits(2 * time.Second)
		if got := reasons[len(reasons)-1]; !strings.Contains(got, "the node at n0 has no cluster key") {
			t.Errorf("with the token of a cluster that requires its key: got %q, want the missing proof", got)
		}
		n := c.join("x", withKey, withToken(token))
		c.mustPropose(n, "joined")
		if n.p.KeyRequired() {
			t.Error("the new node requires a key that its cluster does not have")
		}
	})
}

func TestClusterRestoredWithAKeyIsEnforced(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		source := newCluster(t, 1)
		source.mustPropose(source.leader(), "kept")
		for range 2 { // the first source has no key, and the second requires it
			v, err := read(source.leader(), time.Second)
			if err != nil {
				t.Fatal(err)
			}
			source.stopAll()
			source = newCluster(t, 1, withRing(keyring.Generate()), func(_ int, n *node) {
				if err := WriteSeed(n.fs, v, nil); err != nil {
					t.Fatal(err)
				}
				if v.AccessSettings().KeyRequired {
					cfg := n.cfg
					cfg.Keys = nil
					if err := (&node{c: n.c, name: n.name, cfg: cfg}).open(time.Second); guard.Code(err) != 64 {
						t.Errorf("a start without the key: got %v, want exit code 64", err)
					}
				}
			})
			source.wantEnforced(true)
		}
		defer source.stopAll()
		if v, err := read(source.leader(), time.Second); err != nil || !has(v, "kept") {
			t.Errorf("the restored cluster lacks its data: %v", err)
		}
	})
}

func TestKeyRotatesUnderLoadWithoutAFailedWrite(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		old, next := keyring.NewKey(), keyring.NewKey()
		ringOf := func(keys ...keyring.Key) *keyring.Ring {
			ring, _ := keyring.New(keys...)
			return ring
		}
		c := newCluster(t, 3, withRing(ringOf(old)))
		defer c.stopAll()
		c.agree()
		leader := c.leader()
		term := leader.p.Raft.CurrentTerm()
		defer c.writeContinuously(c.others(leader)[0])()
		for step, ring := range []*keyring.Ring{ringOf(old, next), ringOf(next, old), ringOf(next)} {
			for i, n := range c.nodes {
				n.cfg.Keys.Replace(ring)
				time.Sleep(healthEvery + 100*time.Millisecond)
				wantAgreed := step != 1 || i == len(c.nodes)-1
				if id, agreed := leader.p.Members.AgreedPrimaryKey(); agreed != wantAgreed || agreed && id != ring.Primary().ID() {
					t.Errorf("step %d, node %d: got the primary key %s and agreement %v, want %s and %v", step, i, id, agreed, ring.Primary(), wantAgreed)
				}
			}
			for _, m := range leader.p.Members.Status().Members {
				if !slices.Equal(m.KeyIDs, ring.IDs()) {
					t.Errorf("step %d: the status shows the keys %v, want %v", step, m.KeyIDs, ring.IDs())
				}
			}
		}
		if got := leader.p.Raft.CurrentTerm(); got != term {
			t.Errorf("got term %d, want %d: the rotation caused an election", got, term)
		}
	})
}
