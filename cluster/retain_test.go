package cluster

import (
	"context"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pawlhq/pawl/fsm"
)

// shown is what readers at a node see of its history.
func (n *node) shown() (found []string) {
	n.c.t.Helper()
	v := n.p.Replica.View()
	past := n.p.History.Past(context.Background(), v)
	cursor := past.Scan(fsm.PastQuery{From: math.MinInt64, To: math.MaxInt64})
	defer cursor.Close()
	for {
		k, err := cursor.Next()
		if err != nil {
			n.c.t.Fatal(err)
		}
		if k == nil {
			break
		}
		if one, err := past.Kept(k.Exec); err != nil || one == nil {
			n.c.t.Fatalf("%s finds %s in a search, and by itself %v, %v", n.name, k.Body, one, err)
		}
		found = append(found, string(k.Body))
	}
	if counted, _ := past.Count(0, ""); counted != len(found) {
		n.c.t.Fatalf("%s counts %d, and finds %d", n.name, counted, len(found))
	}
	return found
}

// sameShown has all nodes show the same, as many as are wanted.
func (c *testCluster) sameShown(least, most int) []string {
	c.t.Helper()
	c.agree()
	want := c.nodes[0].shown()
	if len(want) < least || len(want) > most {
		c.t.Fatalf("%d executions are shown, want %d to %d", len(want), least, most)
	}
	for _, n := range c.nodes[1:] {
		if diff := cmp.Diff(want, n.shown()); diff != "" {
			c.t.Fatalf("%s and %s show (-,+):\n%s", c.nodes[0].name, n.name, diff)
		}
	}
	return want
}

func (c *testCluster) retain(r fsm.Body) {
	c.t.Helper()
	out, err := c.leader().p.Proposer.Propose(context.Background(), &fsm.Command{Body: r})
	if err != nil || out.Result.Rejection != nil {
		c.t.Fatalf("%+v: %v, %v", r, out.Result.Rejection, err)
	}
}

func TestNodesShowTheSameWhateverTheyHaveFreed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, keeping(t))
		defer c.stopAll()
		c.work("first", 1500) // some blocks
		all := c.sameShown(1200, 1600)

		r := &fsm.SetRetention{Retain: fsm.Retain{Number: 30}}
		sum, cut, err := c.leader().p.History.Frees(c.leader().p.Replica.View(), r)
		if err != nil || sum.Number != len(all)-30 || cut == nil {
			t.Fatalf("the rule frees %+v, %v, want %d", sum, err, len(all)-30)
		}
		c.retain(r)
		c.retain(cut)
		c.sameShown(30, 36) // at once
		c.work("more", 40)
		time.Sleep(2 * retainEvery)
		newest := c.sameShown(30, 36)
		time.Sleep(2 * retainEvery)

		c.retain(&fsm.SetRetention{Retain: fsm.Retain{Number: 1000}})
		c.retain(&fsm.SetRetention{Remove: true})
		again := c.sameShown(30, 36)
		if !slices.Contains(again, newest[0]) || slices.Contains(again, all[len(all)-1]) {
			t.Errorf("what was gone is back: %v", again)
		}
		for _, n := range c.nodes {
			c.until(5*time.Minute, "room is freed", func() bool { return n.p.History.store.Usage().Executions < 500 })
		}
		c.retain(&fsm.SetRetention{Retain: fsm.Retain{Age: 1000}})
		c.sameShown(0, 0) // they left in the first seconds of the test
	})
}
