package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/fsm"
)

// token returns a join token.
func (c *testCluster) token() string {
	c.t.Helper()
	var token string
	c.until(10*time.Second, "token", func() (ok bool) {
		var err error
		token, err = c.leader().p.Members.Token(context.Background(), time.Hour)
		return err == nil
	})
	return token
}

// newcomer returns a node with an empty disk that knows the addresses of the others.
func (c *testCluster) newcomer(name string, tunes ...func(*Config)) *node {
	x := &node{c: c, name: name, fs: disk.Faulty(disk.Mem(), disk.Plan{}), now: time.Now}
	x.cfg = c.nodes[0].cfg
	x.cfg.FS, x.cfg.Expect, x.cfg.PeerListen, x.cfg.ClientAddr = x.fs, 0, name, func() string { return name + ":8080" }
	x.cfg.Join = nil
	for _, o := range c.nodes {
		x.cfg.Join = append(x.cfg.Join, o.name)
	}
	for _, f := range tunes {
		f(&x.cfg)
	}
	return x
}

// join starts a newcomer and adds it to the test cluster.
func (c *testCluster) join(name string, tunes ...func(*Config)) *node {
	c.t.Helper()
	x := c.newcomer(name, tunes...)
	x.start()
	if c.t.Failed() {
		c.t.FailNow()
	}
	c.nodes = append(c.nodes, x)
	return x
}

// leave removes a permanently lost node from the test cluster.
func (c *testCluster) leave(n *node) {
	c.nodes = slices.DeleteFunc(c.nodes, func(o *node) bool { return o == n })
}

// voting returns the names of the voters in the leader's configuration.
func (c *testCluster) voting() string {
	var names []string
	for _, id := range c.leader().p.Members.voters() {
		for _, n := range c.nodes {
			if n.p.Node == id {
				names = append(names, n.name)
			}
		}
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

func (c *testCluster) untilVoting(want string) {
	c.t.Helper()
	end := time.Now().Add(20 * time.Second)
	for c.voting() != want {
		if time.Now().After(end) {
			c.t.Fatalf("got %s as voters, want %s", c.voting(), want)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func withToken(token string) func(*Config) { return func(c *Config) { c.Token = token } }

func replacing(id fsm.NodeID) func(*Config) { return func(c *Config) { c.Replaces = id.String() } }

func TestLostNodeIsReplacedWhileWorkGoesOnAndAnotherOneMayDie(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer func() { c.stopAll() }()
		token := c.token()
		lost := c.others(c.leader())[0]
		lost.kill(disk.KeepNone)
		c.leave(lost)
		c.mustPropose(c.leader(), "before")
		x := c.join("new", withToken(token), replacing(lost.p.Node))
		i := 0
		c.until(30*time.Second, "replacement", func() bool {
			began := time.Now()
			c.mustPropose(c.leader(), fmt.Sprint("meanwhile", i))
			if took := time.Since(began); took > 2*time.Second {
				t.Errorf("a write took %s", took)
			}
			i++
			return strings.Contains(c.voting(), "new") && len(c.leader().p.Members.servers()) == 3
		})
		next := c.others(x)[0]
		next.kill(disk.KeepNone)
		c.leave(next)
		c.mustPropose(c.leader(), "after")
		c.agree()
		if v, err := read(x, time.Second); err != nil || !has(v, "before") || !has(v, "after") {
			t.Errorf("the new node lacks something, %v", err)
		}
	})
}

func TestClusterGrowsToFiveAndShrinksToOne(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer func() { c.stopAll() }()
		c.mustPropose(c.leader(), "alone")
		c.join("n1", withToken(c.token()))
		time.Sleep(5 * time.Second)
		if got := c.voting(); got != "n0" {
			t.Errorf("two nodes: %s vote, want one, since two bear no failure", got)
		}
		c.join("n2", withToken(c.token()))
		c.untilVoting("n0 n1 n2")
		c.join("n3", withToken(c.token()))
		c.join("n4", withToken(c.token()))
		c.untilVoting("n0 n1 n2 n3 n4")
		c.agree()
		for len(c.nodes) > 1 { // the leader is removed too
			n := c.nodes[0]
			c.remove(n)
			if why := n.ended(); !strings.HasPrefix(why, "66 ") || !strings.Contains(why, "removed") {
				t.Errorf("%s ended with %s", n.name, why)
			}
		}
		c.untilVoting("n4")
		if v, err := read(c.nodes[0], time.Second); err != nil || !has(v, "alone") {
			t.Errorf("the last node lacks something, %v", err)
		}
	})
}

func TestClusterSaysWhyItDoesNotTakeANodeIn(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stopAll()
		time.Sleep(2 * time.Second)
		token := c.token()
		for name, want := range map[string]struct {
			tune func(*Config)
			says string
		}{
			"wrong":    {withToken("guessed"), "create a new one with `pawl cluster token`"},
			"stranger": {func(c *Config) { c.Token, c.Replaces = token, "n9" }, `"n9" matches 0 nodes; the members are `},
			"nowhere":  {func(c *Config) { c.Token, c.Join = token, []string{"void"} }, "no response from void"},
		} {
			told := c.newcomer(name, want.tune).waits(10 * time.Second)
			if last := told[len(told)-1]; !strings.Contains(last, want.says) {
				t.Errorf("%s: it says %q, want %q in it", name, last, want.says)
			}
		}
		c.join("a", withToken(token), func(c *Config) { c.Replaces = "n0:8080" })
		told := c.newcomer("b", withToken(token)).waits(10 * time.Second)
		if last := told[len(told)-1]; !strings.Contains(last, "was used by another node") {
			t.Errorf("a second node with the token is told %q", last)
		}
	})
}

func TestStandbyTakesThePlaceOfAVoterThatIsGone(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer func() { c.stopAll() }()
		c.join("s", withToken(c.token()), func(c *Config) { c.Standby, c.TakeOver = true, time.Minute })
		time.Sleep(5 * time.Second)
		lost := c.leader()
		lost.kill(disk.KeepNone)
		c.leave(lost)
		time.Sleep(50 * time.Second)
		if strings.Contains(c.voting(), "s") {
			t.Error("it took the place too soon")
		}
		c.until(30*time.Second, "take-over", func() bool { return strings.Contains(c.voting(), "s") && len(c.leader().p.Members.servers()) == 3 })
		c.agree()
	})
}

// Two nodes are replaced at once, while every leader crashes shortly after its election.
func TestReplacementsGoOnWhoeverLeads(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 5)
		defer func() { c.stopAll() }()
		c.token() // waits until all nodes are upgraded
		gone := c.others(c.leader())[:2]
		for i, n := range gone {
			n.kill(disk.KeepNone)
			c.leave(n)
			c.join(fmt.Sprint("x", i), withToken(c.token()), replacing(n.p.Node))
		}
		for i := 0; ; i++ {
			l := c.leader()
			if len(l.p.Members.servers()) == 5 && strings.Count(c.voting(), "x") == 2 {
				break
			}
			if i > 50 {
				t.Fatalf("voters are %s after %d leaders", c.voting(), i)
			}
			c.mustPropose(l, fmt.Sprint("by leader ", i))
			time.Sleep(time.Duration(i%7) * 300 * time.Millisecond)
			l.kill(disk.KeepNone)
			l.restart()
		}
		c.agree()
	})
}

func TestChangesThatWouldLeaveNoMajorityAreRefused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stopAll()
		time.Sleep(2 * time.Second)
		l := c.leader()
		dead, well := c.others(l)[0], c.others(l)[1]
		dead.stop()
		time.Sleep(5 * time.Second)
		remove := func(asked, n *node, dry bool) ([]string, error) {
			steps, _, err := asked.p.Members.Change(context.Background(), &fsm.ChangeMember{ID: n.p.Node, Role: fsm.Removed}, dry)
			return steps, err
		}
		if _, err := remove(l, well, false); err == nil || !strings.Contains(err.Error(), "not a quorum") {
			t.Errorf("removing a healthy node beside a dead one: got %v", err)
		}
		if steps, err := remove(l, dead, true); err != nil || len(steps) != 1 {
			t.Errorf("a dry run for the dead one: got %v, %v", steps, err)
		}
		time.Sleep(2 * time.Second)
		if n := len(l.p.Members.servers()); n != 3 {
			t.Errorf("the dry run left %d nodes", n)
		}
		if _, err := remove(well, dead, false); err == nil {
			t.Error("a node that does not lead decided")
		}
	})
}

// A node that is lost during an upgrade would otherwise block the new version permanently.
func TestNodeLostBeforeAnUpgradeIsOverCanBeRemoved(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, func(i int, n *node) {
			if i == 0 {
				n.cfg.speaks = fsm.Version1
			}
		})
		defer func() { c.stopAll() }()
		lost := c.nodes[0]
		lost.kill(disk.KeepNone)
		c.leave(lost)
		time.Sleep(5 * time.Second)
		l := c.leader()
		if _, err := l.p.Members.Token(context.Background(), time.Hour); err == nil || !strings.Contains(err.Error(), "pawl cluster remove") {
			t.Errorf("a token for a cluster that is not upgraded: got %v", err)
		}
		if _, _, err := l.p.Members.Change(context.Background(), &fsm.ChangeMember{ID: lost.p.Node, Role: fsm.Removed}, false); err != nil {
			t.Fatal(err)
		}
		c.join("new", withToken(c.token()))
		c.untilVoting("n1 n2 new")
	})
}

// Recreated containers get new addresses, and find each other through one known address.
func TestNodesThatAllMovedFindEachOther(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stopAll()
		c.mustPropose(c.leader(), "before")
		for _, n := range c.nodes {
			n.stop()
		}
		for i, n := range c.nodes {
			name := fmt.Sprint("m", i)
			n.name, n.cfg.PeerListen, n.cfg.Join = name, name, []string{"m0"}
			n.cfg.ClientAddr = func() string { return name + ":8080" }
		}
		c.startAll()
		c.mustPropose(c.leader(), "after")
		c.agree()
		c.until(5*time.Second, "word of where all are", func() bool {
			return !slices.ContainsFunc(c.leader().p.Members.Status().Members, func(m MemberStatus) bool { return m.PeerAddr[0] != 'm' || m.ClientAddr[0] != 'm' })
		})
	})
}
