package load

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/pawlhq/pawl/jepsen/fleet"
)

// CatchUp reports how long a follower takes to catch up after it was down during maximum load.
type CatchUp struct {
	Away    float64 `json:"load_seconds"`
	Seconds float64 `json:"seconds"` // from its start until it serves a read, which needs the whole log
}

// catchUpWithin is the timeout for a follower to catch up.
const catchUpWithin = 5 * time.Minute

// catchUp measures how much faster a follower applies the log than the cluster wrote it.
func (b *Bench) catchUp(ctx context.Context, out *Figures) error {
	if len(b.Fleet.Nodes) < 3 || b.Kills == 0 {
		return nil
	}
	leader, err := b.Fleet.Leader(ctx)
	if err != nil {
		return err
	}
	follower := b.Fleet.Nodes[slices.IndexFunc(b.Fleet.Nodes, func(n *fleet.Node) bool { return n != leader })]
	fmt.Fprintf(b.Talk, "%d in flight for %d s without a follower\n", mostLoad, b.Seconds)
	follower.Kill()
	killed := time.Now()
	if _, err := b.load(ctx, mostLoad); err != nil {
		return err
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, catchUpWithin)
	defer cancel()
	if err := b.Fleet.Start(ctx, follower); err != nil {
		return err
	}
	c := b.newCaller(follower.Front)
	defer c.close()
	for ; ; wait(ctx, probeEvery) {
		if _, err = c.call(ctx, http.MethodGet, "/api/metadata/workflow/bench", nil); err == nil || ctx.Err() != nil {
			out.CatchUp = &CatchUp{Away: began.Sub(killed).Seconds(), Seconds: time.Since(began).Seconds()}
			return err
		}
	}
}
