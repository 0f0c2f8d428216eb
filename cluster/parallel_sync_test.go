package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// shortHang is shorter than the time after which a leader with a hung disk stops sending heartbeats.
const shortHang = 700 * time.Millisecond

// synced returns the index of the last entry on the node's disk.
func (n *node) synced() uint64 { return n.parts().stores.log.End().Next - 1 }

// disturbLogSyncs applies a rule to the syncs of the node's log.
func (n *node) disturbLogSyncs(r disk.Rule) {
	for _, segment := range []string{"*.wal", "tmp-*"} { // A new segment is opened under a temporary name.
		r.Name, r.Ops = segment, disk.OpSync
		n.fs.Add(r)
	}
}

// proposeWithHungDisk proposes a command while the leader cannot sync. It returns the index of the entry, and a channel
// with the result.
func proposeWithHungDisk(l *node) (index uint64, result <-chan error) {
	synctest.Wait()
	index, done := l.synced()+1, make(chan error, 1)
	l.disturbLogSyncs(disk.Rule{Do: disk.Hang})
	go func() {
		_, err := propose(l, "unsynced", 10*time.Second)
		done <- err
	}()
	synctest.Wait()
	return index, done
}

// wantCommitOnlyAfterSync checks that an entry is not committed yet, and that it is once the leader's disk has recovered.
func wantCommitOnlyAfterSync(t *testing.T, l *node, index uint64, result <-chan error) {
	t.Helper()
	synctest.Wait()
	if got := l.p.Raft.CommitIndex(); got >= index || len(result) > 0 {
		t.Errorf("got the commit index %d and %d results, although the leader has not synced entry %d", got, len(result), index)
	}
	l.fs.Clear()
	if err := <-result; err != nil || l.synced() < index {
		t.Errorf("after the sync: got %v and the synced index %d, want a success and at least %d", err, l.synced(), index)
	}
}

// settled returns the leader of a cluster that has nothing left to write.
func (c *testCluster) settled() *node {
	c.token() // waits for the newest State version
	time.Sleep(2 * time.Second)
	return c.leader()
}

func TestCommitTakesOneSyncTimeInsteadOfTwo(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const syncTime = 30 * time.Millisecond
		c := newCluster(t, 3)
		defer c.stopAll()
		l := c.settled()
		for _, n := range c.nodes {
			n.disturbLogSyncs(disk.Rule{Do: disk.Delay, Delay: syncTime})
		}
		began := time.Now()
		if c.mustPropose(l, "type"); time.Since(began) != syncTime {
			t.Errorf("got a commit after %v, want %v", time.Since(began), syncTime)
		}
	})
}

func TestFollowersCannotCommitBeforeTheLeaderHasSynced(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stopAll()
		l := c.settled()
		index, result := proposeWithHungDisk(l)
		time.Sleep(shortHang)
		for _, n := range c.others(l) {
			if n.synced() != index {
				t.Fatalf("%s has synced entry %d, want %d", n.name, n.synced(), index)
			}
		}
		wantCommitOnlyAfterSync(t, l, index, result)
	})
}

// Raft sends the first append to a restarted follower without a pipeline.
func TestRestartedFollowerCannotCommitBeforeTheLeaderHasSynced(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stopAll()
		l := c.settled()
		restarted := c.others(l)[0]
		restarted.stop()
		time.Sleep(time.Second)
		index, result := proposeWithHungDisk(l)
		restarted.restart()
		c.until(shortHang, "replication to the restarted follower", func() bool { return restarted.synced() == index })
		wantCommitOnlyAfterSync(t, l, index, result)
	})
}

func TestOnlyVoterSyncsBeforeItCommits(t *testing.T) {
	for name, prepare := range map[string]func(t *testing.T) *testCluster{
		"alone": func(t *testing.T) *testCluster { return newCluster(t, 1) },
		"with a standby": func(t *testing.T) *testCluster {
			c := newCluster(t, 1)
			standby := c.join("s", withToken(c.token()), func(c *Config) { c.Standby = true })
			c.until(20*time.Second, "standby", func() bool { return Ready(standby.p) == nil })
			return c
		},
		"after a shrink": func(t *testing.T) *testCluster {
			c := newCluster(t, 3)
			l := c.settled()
			for _, n := range c.others(l) {
				c.remove(n)
			}
			return c
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := prepare(t)
				defer c.stopAll()
				c.until(20*time.Second, "a single voter", func() bool { return len(c.nodes[0].p.Members.voters()) == 1 })
				time.Sleep(2 * time.Second)
				var l *node
				for _, n := range c.nodes {
					if _, open := n.p.Leadership.Current(); open {
						l = n
					}
				}
				index, result := proposeWithHungDisk(l)
				time.Sleep(shortHang)
				wantCommitOnlyAfterSync(t, l, index, result)
			})
		})
	}
}

// remove removes a node from the cluster, and stops it.
func (c *testCluster) remove(n *node) {
	c.t.Helper()
	change := func(dry bool) error {
		_, _, err := c.leader().p.Members.Change(context.Background(), &fsm.ChangeMember{ID: n.p.Node, Role: fsm.Removed}, dry)
		return err
	}
	// After a partition, the leader refuses the removal until it has seen that the other nodes are reachable.
	c.until(20*time.Second, "a quorum without "+n.name, func() bool { return change(true) == nil })
	if err := change(false); err != nil {
		c.t.Fatal(err)
	}
	c.until(20*time.Second, "exit of "+n.name, func() bool { c.mu.Lock(); defer c.mu.Unlock(); return len(n.exits) > 0 })
	c.leave(n)
	n.stop()
}

// The new leader sends the former one its own entry. Raft finds that entry in its log, and does not store it again.
func TestDeposedLeaderAcknowledgesItsOwnEntryOnlyAfterTheSync(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stopAll()
		l := c.settled()
		next := c.others(l)[0]
		index, result := proposeWithHungDisk(l)
		var previous, entry raft.Log
		if next.p.stores.log.GetLog(index-1, &previous) != nil || next.p.stores.log.GetLog(index, &entry) != nil {
			t.Fatalf("%s lacks entry %d", next.name, index)
		}
		from, to := []byte(next.p.Node.String()), l.p.Node.String()
		request := &raft.AppendEntriesRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: from, Addr: from}, Term: entry.Term + 1,
			PrevLogEntry: previous.Index, PrevLogTerm: previous.Term, Entries: []*raft.Log{&entry},
		}
		acknowledged := make(chan bool, 1)
		go func() {
			var response raft.AppendEntriesResponse
			err := next.p.trans.AppendEntries(raft.ServerID(to), raft.ServerAddress(to), request, &response)
			acknowledged <- err == nil && response.Success
		}()
		time.Sleep(shortHang)
		if l.p.Raft.State() != raft.Follower || len(acknowledged) > 0 {
			t.Errorf("got a %v and %d responses before the sync, want a follower and no response", l.p.Raft.State(), len(acknowledged))
		}
		l.fs.Clear()
		if !<-acknowledged {
			t.Error("got no acknowledgement after the sync")
		}
		<-result
		c.agree()
	})
}

func TestLeaderExitsIfItsSyncFailsAfterTheFollowersHaveSynced(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stopAll()
		l := c.settled()
		index := l.synced() + 1
		l.disturbLogSyncs(disk.Rule{Do: disk.Fail})
		if _, err := propose(l, "failed", 100*time.Millisecond); err == nil || l.p.Raft.CommitIndex() >= index {
			t.Errorf("got %v and the commit index %d, want an error and less than %d", err, l.p.Raft.CommitIndex(), index)
		}
		if why := l.ended(); !strings.Contains(why, "log write") {
			t.Errorf("got the exit %q, want one for the failed write", why)
		}
		l.kill(disk.KeepNone)
		l.restart()
		c.agree()
	})
}

func TestAcknowledgedWritesSurviveSlowDisksPowerLossesAndResizes(t *testing.T) {
	first := seed.Of(t)
	for i := range seed.Runs(t, 10) {
		inBubble(t, func(t *testing.T) { runWithSlowDisks(t, first+i) })
	}
}

// runWithSlowDisks keeps two clients busy during random faults. The leader's disk is the slowest one.
func runWithSlowDisks(t *testing.T, from uint64) {
	r := rand.New(rand.NewPCG(from, 0))
	c := newCluster(t, 3)
	defer func() { c.stopAll() }()
	var leader atomic.Pointer[node]
	slowDown := func() {
		l := c.leader()
		for _, n := range c.nodes {
			n.fs.Clear()
			n.disturbLogSyncs(disk.Rule{Do: disk.Delay, Vary: true, Delay: map[bool]time.Duration{true: 80, false: 8}[n == l] * time.Millisecond})
		}
		leader.Store(l)
	}
	slowDown()
	var clients sync.WaitGroup
	var acknowledged [2][]string
	ctx, stop := context.WithCancel(t.Context())
	defer clients.Wait()
	defer stop()
	for client := range acknowledged {
		clients.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				if name := fmt.Sprint("type", client, "-", i); proposeAndCheckSync(t, from, leader.Load().parts(), name) {
					acknowledged[client] = append(acknowledged[client], name)
				}
				time.Sleep(10 * time.Millisecond)
			}
		})
	}
	for step := range 5 {
		time.Sleep(time.Duration(r.IntN(500)) * time.Millisecond)
		c.disturb(r, fmt.Sprint("x", step))
		slowDown()
	}
	time.Sleep(time.Second)
	stop()
	clients.Wait()
	c.agree()
	v, err := read(c.leader(), 5*time.Second)
	for _, name := range append(acknowledged[0], acknowledged[1]...) {
		if err != nil || !has(v, name) {
			t.Fatalf("PAWL_SEED=%d: the acknowledged command %s is lost: %v", from, name, err)
		}
	}
	if len(acknowledged[0]) == 0 {
		t.Errorf("PAWL_SEED=%d: no command was acknowledged", from)
	}
}

// proposeAndCheckSync reports whether a command was acknowledged, and checks that a node that led throughout has synced it.
func proposeAndCheckSync(t *testing.T, from uint64, p *Parts, name string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	term, led := p.Leadership.Current()
	out, err := p.Proposer.Propose(ctx, put(name))
	if synced := p.stores.log.End().Next - 1; err == nil && led && p.Raft.CurrentTerm() == term && synced < out.Position.Index {
		t.Errorf("PAWL_SEED=%d: entry %d was acknowledged when the leader had synced entry %d", from, out.Position.Index, synced)
	}
	return err == nil && out.Result.Rejection == nil
}

// disturb injects one random fault, or changes the size of the cluster. A new node gets the given name.
func (c *testCluster) disturb(r *rand.Rand, name string) {
	switch l := c.leader(); r.IntN(5) {
	case 0:
		l.kill(disk.KeepNone)
		l.restart()
	case 1:
		for _, n := range c.nodes {
			n.kill(disk.KeepNone)
		}
		c.startAll()
	case 2:
		l.isolate(true)
		time.Sleep(2 * time.Second)
		l.isolate(false)
	default:
		if len(c.nodes) == 3 && r.IntN(3) > 0 { // Two nodes are one voter and one non-voter.
			c.remove(c.others(l)[0])
		} else if len(c.nodes) < 3 {
			c.join(name, withToken(c.token()))
		}
	}
}
