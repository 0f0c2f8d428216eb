package cluster

import (
	"testing"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

func TestHostCanRegisterSlotsAsSoonAsStartReturns(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer c.stopAll()
		n := c.leader()
		term, _ := n.p.Leadership.Current()
		n.stop()
		n.restart()
		// Raft runs before Start, so the replay of the log may already have named this node as the leader of its old term.
		n.p.Leadership.mu.Lock()
		n.p.Leadership.leader = notice{Term: term, Node: n.p.Node}
		n.p.Leadership.mu.Unlock()
		if err := n.p.Slots.Register(fsm.SlotSet{Term: term}); err != nil {
			t.Fatal(err)
		}
		n.host.mu.Lock()
		defer n.host.mu.Unlock()
		if len(n.host.sets) != 1 {
			t.Errorf("the host got %d slot sets, want 1", len(n.host.sets))
		}
	})
}

// A node drops the reports that arrive before Start. A revocation of a token does not wait for members that seem down.
func TestStartedNodeKnowsItsLiveMembersAfterOneRoundTrip(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stopAll()
		n := c.others(c.leader())[0]
		for _, n.startDelay = range []time.Duration{healthEvery, healthEvery * 4 / 3, healthEvery * 5 / 3} {
			n.stop()
			n.restart()
			time.Sleep(healthEvery / 10)
			for _, m := range n.parts().Members.Status().Members {
				if !m.Alive {
					t.Errorf("with a start delay of %s, member %s seems down", n.startDelay, m.ID)
				}
			}
		}
	})
}
