package cluster

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// commitWithDelayedFollower commits three entries without a pause. It returns a follower that knows of the second commit
// and has not applied it, and the index of that entry.
func (c *testCluster) commitWithDelayedFollower(second *fsm.Command) (follower *node, index uint64) {
	c.t.Helper()
	l := c.settled()
	c.mustPropose(l, "first")
	synctest.Wait()
	out, err := l.p.Proposer.Propose(c.t.Context(), second)
	if err != nil || out.Result.Rejection != nil {
		c.t.Fatal(err, out.Result.Rejection)
	}
	c.mustPropose(l, "third")
	synctest.Wait()
	follower, index = c.others(l)[0], out.Position.Index
	if commit, applied := follower.p.Raft.CommitIndex(), follower.p.Replica.Applied(); commit < index || applied >= index {
		c.t.Fatalf("got the commit index %d and the applied index %d, want a delay of entry %d", commit, applied, index)
	}
	return follower, index
}

func TestUnobservedFollowerAppliesEntriesAfterABoundedDelay(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stopAll()
		follower, index := c.commitWithDelayedFollower(put("second"))
		time.Sleep(maxApplyDelay)
		synctest.Wait()
		if got := follower.p.Replica.Applied(); got != index+1 {
			t.Errorf("got the applied index %d, want %d", got, index+1)
		}
	})
}

func TestFollowerAppliesDelayedEntriesAtOnce(t *testing.T) {
	for name, need := range map[string]func(t *testing.T, n *node, index uint64){
		"for a reader": func(t *testing.T, n *node, index uint64) {
			if _, err := n.p.Replica.At(t.Context(), index); err != nil {
				t.Fatal(err)
			}
		},
		"before a request": func(t *testing.T, n *node, index uint64) {
			n.p.Replica.Observe(t.Context(), func() {
				if got := n.p.Replica.Applied(); got < index {
					t.Errorf("the request saw the applied index %d, want %d", got, index)
				}
			})
		},
		"after a lease": func(_ *testing.T, n *node, _ uint64) { n.p.Slots.local(fsm.Leased{}) },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := newCluster(t, 3)
				defer c.stopAll()
				follower, index := c.commitWithDelayedFollower(put("second"))
				began := time.Now()
				need(t, follower, index)
				synctest.Wait()
				if got := follower.p.Replica.Applied(); got < index || time.Since(began) > viewEvery {
					t.Errorf("got the applied index %d after %v, want %d at once", got, time.Since(began), index)
				}
			})
		})
	}
}

func TestRequestToAFollowerSeesADelayedChangeOfAccess(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stopAll()
		create := &fsm.CreateNamespace{}
		create.Settings.Name = "team"
		follower, _ := c.commitWithDelayedFollower(&fsm.Command{Body: create})
		follower.p.Replica.Observe(t.Context(), func() {
			if rules, _, _ := follower.p.Replica.Access(); len(rules.Namespaces) != 2 {
				t.Errorf("got %d namespaces in the access rules, want 2", len(rules.Namespaces))
			}
		})
	})
}

func TestFollowerDelaysNothingWhileARequestWaits(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stopAll()
		l := c.settled()
		follower := c.others(l)[0]
		follower.p.Replica.Observe(t.Context(), func() {
			for i := range 5 {
				c.mustPropose(l, fmt.Sprint("type", i))
				synctest.Wait()
				if commit, applied := follower.p.Raft.CommitIndex(), follower.p.Replica.Applied(); applied != commit {
					t.Fatalf("got the applied index %d, want the commit index %d", applied, commit)
				}
			}
		})
	})
}

// Raft blocks once 128 batches wait for the Replica, and gate once their bytes exceed its limit.
func TestDelayedFollowersNeverDelayACommit(t *testing.T) {
	for _, size := range []struct{ entries, bytes int }{{300, 0}, {12, 400 << 10}} {
		inBubble(t, func(t *testing.T) {
			c := newCluster(t, 3)
			defer c.stopAll()
			l := c.settled()
			began, description := time.Now(), strings.Repeat("x", size.bytes)
			for i := range size.entries {
				source := fmt.Sprintf(`{"name":"type%d","description":%q}`, i, description)
				if _, err := l.p.Proposer.Propose(t.Context(), &fsm.Command{Body: &fsm.PutTaskType{Source: []byte(source)}}); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				for _, n := range c.others(l) {
					if waiting := int(n.p.Raft.CommitIndex() - n.p.Replica.Applied()); waiting > 2*maxDelayedEntries || waiting*size.bytes > 2*maxDelayedBytes {
						t.Fatalf("got %d delayed entries of %d bytes", waiting, size.bytes)
					}
				}
			}
			if took := time.Since(began); took != 0 {
				t.Errorf("%d entries of %d bytes took %v, want no time", size.entries, size.bytes, took)
			}
		})
	}
}
