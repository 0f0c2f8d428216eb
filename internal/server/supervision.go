package server

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/transport"
)

// maxDrain is longer than any load balancer needs to notice that a node is not ready.
const maxDrain = 10 * time.Minute

// ErrRemoved is returned by Open and Run when a node with auto_join was removed from its cluster. The caller
// should open the node again; Open then waits until the cluster admits it.
var ErrRemoved = cluster.ErrRemoved

// checkSupervision checks the settings for nodes that a supervisor manages.
func (c *Config) checkSupervision() error {
	if !slices.Contains(choices["log_format"], c.LogFormat) && c.LogFormat != "" {
		return c.bad("log_format", fmt.Sprintf("%q is not %s", c.LogFormat, Values("log_format")))
	}
	if _, err := c.drainPeriod(); err != nil {
		return err
	}
	seeds, own := c.Seeds(), advertised(c.PeerAdvertise, c.PeerListen)
	switch {
	case !c.AutoJoin:
	case !c.HasClusterKey():
		return c.bad("auto_join", `needs a cluster key; run "pawl init DIR" and pass --keys DIR`)
	case c.joinToken() != "" || c.Replaces != "":
		return c.bad("auto_join", "cannot be combined with join_token or replaces")
	case len(slices.Compact(slices.Sorted(slices.Values(seeds)))) != len(seeds):
		return c.bad("join", "lists an address twice, so auto_join cannot determine the positions of the nodes")
	case len(seeds) < c.Expect:
		return c.bad("join", fmt.Sprintf("lists %d addresses; with auto_join it must list at least the %d that expect names", len(seeds), c.Expect))
	case !c.Standby && !slices.Contains(seeds, own):
		return c.bad("join", fmt.Sprintf("must list this node's peer address %q, spelled as in peer_advertise, because auto_join is set", own))
	}
	return nil
}

func (c *Config) drainPeriod() (time.Duration, error) {
	if c.Drain == "" {
		return 0, nil
	}
	d, err := time.ParseDuration(c.Drain)
	if err != nil || d < 0 || d > maxDrain {
		return 0, c.bad("drain", fmt.Sprintf("%q is not a duration between 0s and %s", c.Drain, maxDrain))
	}
	return d, nil
}

// drained returns a channel that is closed when the drain period after the end of stop is over. During that
// period, the node reports that it is not ready and keeps serving. The channel is also closed when running ends.
func (n *Node) drained(stop, running context.Context) <-chan struct{} {
	over := make(chan struct{})
	go func() {
		defer close(over)
		select {
		case <-stop.Done():
		case <-running.Done():
			return
		}
		if n.drain == 0 {
			return
		}
		n.api.AnnounceShutdown()
		n.log.Info("draining: the node is not ready, and keeps serving until the drain period ends", "period", n.drain)
		timer := time.NewTimer(n.drain)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-n.skipDrain:
		case <-running.Done():
		}
	}()
	return over
}

// Resize implements transport.Cluster.
func (m *members) Resize(ctx context.Context, r transport.ResizeRequest) (transport.ResizeResult, error) {
	result, err := m.Members.Resize(ctx, cluster.ResizeRequest(r))
	return transport.ResizeResult(result), err
}
