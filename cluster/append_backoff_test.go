package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
)

func TestFollowerThatIsBackGetsItsEntriesAtOnce(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stopAll()
		l := c.leader()
		n := c.others(l)[0]
		for _, away := range []time.Duration{time.Second, 12 * time.Second, 47 * time.Second, 3 * time.Minute} {
			n.stop()
			at := c.mustPropose(l, fmt.Sprint("type", away.Seconds())).Position.Index
			time.Sleep(away)
			n.restart()
			c.until(2*time.Second, fmt.Sprint("entries after ", away), func() bool { return n.parts().Replica.Applied() >= at })
		}
		n.kill(disk.KeepAll) // the other nodes must still be able to stop
		c.mustPropose(l, "last")
		time.Sleep(time.Minute)
	})
}
