package cluster

import (
	"testing"
	"time"

	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/fsm"
)

func TestTracingWaitsForTheUpgradeAndFollowsTheLeader(t *testing.T) {
	on := fsm.TracingSettings{On: true, Threshold: fsm.SampleAll}
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, func(i int, n *node) {
			if n.cfg.Tracing = on; i == 2 {
				n.cfg.speaks, n.cfg.Tracing = fsm.Version11, fsm.TracingSettings{}
			}
		})
		defer c.stopAll()
		leader, old := c.nodes[0], c.nodes[2]
		c.transferTo(leader)
		time.Sleep(5 * time.Second)
		if kind, _ := leader.p.Slots.leaseFormat(old.p.Node, false); kind != peer.KeyedLeases || leader.p.Replica.Tracing().On {
			t.Fatalf("got leases of kind %d and %+v while an older node is a member", kind, leader.p.Replica.Tracing())
		}
		old.stop()
		old.cfg.speaks = 0
		old.restart()
		c.until(time.Minute, "tracing after the upgrade", func() bool { return old.p.Replica.Tracing() == on })
		c.transferTo(old)
		c.until(time.Minute, "the new leader's settings", func() bool { return !leader.p.Replica.Tracing().On })
	})
}
