package cluster

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/pawlhq/pawl/cluster/disk"
)

func TestFollowerThatIsBusyApplyingTakesAppends(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stopAll()
		l := c.leader()
		busy, other := c.others(l)[0], c.others(l)[1]
		other.kill(disk.KeepAll)
		synctest.Wait()
		done := make(chan struct{})
		busy.p.Replica.onCommit = func(uint64, uint64) { <-done }
		before := busy.p.Replica.Applied()
		for i := range 50 {
			c.mustPropose(l, fmt.Sprint("type", i))
		}
		if got := busy.p.Replica.Applied(); got != before {
			t.Errorf("it has applied up to %d, want it held at %d", got, before)
		}
		close(done)
		other.restart()
		c.agree()
	})
}
