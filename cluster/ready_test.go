package cluster

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/fsm"
)

// fastMaintenance keeps almost no log behind a snapshot.
func fastMaintenance(_ int, n *node) {
	n.cfg.TrailingLogs, n.cfg.WALKeep, n.cfg.WALSegment = 1, 1, 32<<10
}

// compactLog fills several log segments and takes a snapshot up to the last entry, so that a node that
// is down needs the snapshot.
func (c *testCluster) compactLog() {
	c.t.Helper()
	l := c.leader()
	for i := range 16 {
		cmd := put(fmt.Sprint("filler", i))
		body := cmd.Body.(*fsm.PutTaskType)
		body.Source = bytes.Replace(body.Source, []byte(`}`), []byte(`,"description":"`+strings.Repeat("x", 8<<10)+`"}`), 1)
		if _, err := l.p.Proposer.Propose(c.t.Context(), cmd); err != nil {
			c.t.Fatal(err)
		}
	}
	if err := l.p.Snapshots.Take(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
}

func TestNodeThatReturnsByASnapshotToAnIdleClusterBecomesReady(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, fastMaintenance)
		defer c.stopAll()
		c.agree()
		time.Sleep(5 * time.Second)
		n := c.others(c.leader())[0]
		n.stop()
		c.compactLog()
		for _, how := range []string{"the leader's snapshot", "its own snapshot"} {
			n.restart()
			c.until(10*time.Second, "readiness with "+how, func() bool { return Ready(n.p) == nil })
			if applied := n.p.Replica.entries.Load(); applied != 0 {
				t.Fatalf("%s: the node applied %d entries, want a snapshot only", how, applied)
			}
			time.Sleep(5 * time.Second)
			if v, err := read(n, time.Second); err != nil || !has(v, "filler15") {
				t.Errorf("a read with %s: %v", how, err)
			}
			n.stop()
		}
	})
}

func TestJoiningNodeIsReadyOnlyWhenNoPromotionIsPending(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer func() { c.stopAll() }()
		token, lost := c.token(), c.others(c.leader())[0]
		lost.stop()
		c.leave(lost)
		x := c.join("x", withToken(token), replacing(lost.p.Node))
		c.until(20*time.Second, "readiness", func() bool { return Ready(x.p) == nil })
		if !strings.Contains(c.voting(), "x") {
			t.Errorf("the replacement is ready while the voters are %s", c.voting())
		}
		c.until(20*time.Second, "removal", func() bool { return len(c.leader().p.Members.servers()) == 3 })
		fourth := c.join("y", withToken(c.token()))
		standby := c.join("z", withToken(c.token()), func(c *Config) { c.Standby = true })
		c.until(20*time.Second, "readiness without a vote", func() bool { return Ready(fourth.p) == nil && Ready(standby.p) == nil })
		if got := len(c.leader().p.Members.voters()); got != 3 {
			t.Errorf("got %d voters, want 3", got)
		}
	})
}

// Raft lists a new node as soon as it has stored the configuration, which can be before it has applied its admission.
func TestJoiningNodeIsNotReadyBeforeItKnowsItsRole(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer func() { c.stopAll() }()
		token := c.token()
		beforeAdmission := c.leader().p.Replica.View()
		x := c.join("x", withToken(token))
		c.until(20*time.Second, "readiness", func() bool { return Ready(x.p) == nil })
		if x.p.Members.awaitsVote(beforeAdmission) == nil {
			t.Error("a node that has not applied its admission counts as a standby")
		}
	})
}

// The new node is in contact, but cannot store the log.
func TestMemberIsPromotedOnlyAfterItHasCaughtUp(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer func() { c.stopAll() }()
		x := c.join("x", withToken(c.token()), func(c *Config) { c.Standby = true })
		c.agree()
		l := c.leader()
		time.Sleep(3 * time.Second) // the leader hears how far x is
		x.fs.Add(disk.Rule{Ops: disk.OpWrite | disk.OpSync, Do: disk.Hang})
		defer x.fs.Clear()
		for i := range maxPromotionLag + 1 {
			c.mustPropose(l, fmt.Sprint("k", i))
		}
		change := &fsm.ChangeMember{ID: x.p.Node, Role: fsm.Voter, Replaces: c.others(l)[0].p.Node}
		_, waits, err := l.p.Members.Change(t.Context(), change, false)
		time.Sleep(5 * time.Second)
		if got := c.voting(); err != nil || waits != "is catching up" || got != "n0 n1 n2" {
			t.Fatalf("got voters %s, reason %q and error %v, want the old voters while x is catching up", got, waits, err)
		}
		x.fs.Clear()
		c.until(20*time.Second, "promotion", func() bool { return strings.Contains(c.voting(), "x") })
	})
}

func TestHealthyNodeIsNotReplacedWhileAnotherVoterIsDown(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 5)
		defer func() { c.stopAll() }()
		token, others := c.token(), c.others(c.leader())
		others[0].stop()
		others[1].stop()
		time.Sleep(5 * time.Second)
		x := c.newcomer("x", withToken(token), replacing(others[2].p.Node))
		reason := allWait(x)[0]
		for _, want := range []string{"is healthy", others[0].p.Node.String(), others[1].p.Node.String()} {
			if !strings.Contains(reason, want) {
				t.Errorf("got %q, want %q in it", reason, want)
			}
		}
		x.cfg.Replaces = others[0].name
		x.start()
		c.leave(others[0])
		c.nodes = append(c.nodes, x)
		c.until(20*time.Second, "replacement of the node that is down", func() bool { return strings.Contains(c.voting(), "x") })
	})
}
