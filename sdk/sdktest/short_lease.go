package sdktest

import (
	"context"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// reconnectTime is the real time that a worker gets to replace a broken stream before it counts as dead.
const reconnectTime = 2 * time.Second

// leaseKeeper keeps the short leases of live workers from expiring during one Advance. Workers renew their
// leases in real time, so without it every skip would look like the death of all busy workers.
type leaseKeeper struct {
	c     *Cluster
	until fsm.Millis
	dead  map[string]bool // workers that did not reconnect
}

func (c *Cluster) newLeaseKeeper(until time.Duration) *leaseKeeper {
	return &leaseKeeper{c: c, until: fsm.Millis(until.Milliseconds()), dead: map[string]bool{}}
}

// postpone moves the short leases of live workers past the end of the skip. It reports whether it found any.
func (k *leaseKeeper) postpone() (found bool) {
	k.c.t.Helper()
	done := await(func() bool {
		n := k.c.inner.Newest()
		if n == nil {
			return false
		}
		leases := k.liveLeases(n.View())
		if len(leases) == 0 {
			return true
		}
		found = true
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		return n.PostponeShortLeases(ctx, leases, k.until) == nil
	})
	if !done {
		k.c.t.Fatal("sdktest: the cluster does not accept lease renewals")
	}
	return found
}

func (k *leaseKeeper) liveLeases(v fsm.View) (leases []fsm.Extension) {
	var connected map[string]bool
	deadline := time.Now().Add(reconnectTime)
	for l := range v.ShortLeases(k.until) {
		for !connected[l.Worker] && !k.dead[l.Worker] {
			if connected = k.c.streamWorkers(); !connected[l.Worker] {
				k.dead[l.Worker] = time.Now().After(deadline)
				pause(look)
			}
		}
		if connected[l.Worker] {
			leases = append(leases, fsm.Extension{Task: l.Task, Lease: l.Lease})
		}
	}
	return leases
}

// streamWorkers returns the names of the workers that have a stream to any node.
func (c *Cluster) streamWorkers() map[string]bool {
	names := map[string]bool{}
	for i := range c.nodes {
		if n := c.server(i); n != nil {
			for _, name := range n.StreamWorkers() {
				names[name] = true
			}
		}
	}
	return names
}
