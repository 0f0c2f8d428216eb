package testcluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/syncx"
	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	// fastest bounds the rate of cluster time relative to the nodes' clock. The leader slews by up to 1%.
	fastest = 1.02
	// atOnce is the longest jump that needs no allowance for that rate. It overshoots by less than a millisecond.
	atOnce = 40 * time.Millisecond
	// noExecution is an id that no execution has.
	noExecution = "00000000-0000-8000-8000-000000000000"
)

func (c *Cluster) now() time.Time { return time.Now().Add(c.skipped()) }

// time returns cluster time, or the nodes' clock if no node runs. The two can differ by hours, because the leader's rate
// of slewing also applies to a jump.
func (c *Cluster) time() time.Time {
	n := c.Newest()
	if i := c.currentLeader(); i >= 0 {
		n = cmp.Or(c.Nodes[i].Server(), n)
	}
	if n == nil {
		return c.now()
	}
	return time.UnixMilli(int64(n.Now()))
}

func (c *Cluster) skipped() time.Duration { return time.Duration(c.ahead.Load()) }

// jump moves the clock of all nodes forward by at most d. It leaves a small part of a long jump for
// the next call, so that cluster time does not overshoot.
func (c *Cluster) jump(d time.Duration) {
	if d <= 0 {
		return
	}
	if d > atOnce {
		d = time.Duration(float64(d) / fastest)
	}
	c.ahead.Add(int64(d))
	for _, n := range c.Nodes {
		if s := n.Server(); s != nil {
			s.Nudge()
		}
	}
}

// tick commits an entry that changes only the time, and returns a View that includes the entry. It repeats this if
// the node with the entry is killed meanwhile, because an older View would cause a jump that is too long.
func (c *Cluster) tick(ctx context.Context, client *pawl.Client) (fsm.View, error) {
	for {
		before := c.View().Index()
		err := pawl.Definition[struct{}, struct{}]{}.Execution(client, noExecution).Signal(ctx, "", nil)
		if !errors.Is(err, pawl.ErrNotFound) {
			return fsm.View{}, fmt.Errorf("the cluster does not respond: %w", err)
		}
		if !syncx.Sleep(ctx, PollInterval) {
			return fsm.View{}, context.Cause(ctx)
		}
		if v := c.View(); v.Index() > before {
			return v, nil
		}
	}
}
