package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// An idle cluster has no next append that could carry the commit index to the followers.
func TestFollowersHaveACommandAsSoonAsTheLeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stopAll()
		l := c.leader()
		for i := range 20 {
			time.Sleep(time.Second)
			at := c.mustPropose(l, fmt.Sprint("type", i)).Position
			began := time.Now()
			for _, n := range c.others(l) {
				if _, err := n.p.Reads.AtLeast(t.Context(), at); err != nil {
					t.Fatal(err)
				}
			}
			if took := time.Since(began); took >= c.leader().p.cfg.Timing.Commit/10 {
				t.Errorf("the followers had it %v after the leader", took)
			}
		}
	})
}

func TestFollowerThatIsAskedHearsOfEveryCommitAndOthersOfTheLastOne(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stopAll()
		l := c.leader()
		asked, other := c.others(l)[0], c.others(l)[1]
		time.Sleep(time.Second)
		var at fsm.Position
		hears := func(n *node, within time.Duration) {
			t.Helper()
			began := time.Now()
			if _, err := n.p.Reads.AtLeast(t.Context(), at); err != nil || time.Since(began) > within {
				t.Fatalf("%s had entry %d after %v, %v; want it within %v", n.name, at.Index, time.Since(began), err, within)
			}
		}
		for i := range 10 {
			at = c.mustPropose(asked, fmt.Sprint("type", i)).Position
			hears(asked, viewEvery)
		}
		hears(other, notifyAfter)
	})
}
