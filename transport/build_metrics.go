package transport

import (
	"context"
	"slices"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/meter"
)

// buildMetrics omits drained builds, so that the number of series does not grow with each deployment.
func (n *Node) buildMetrics() (all []meter.Sample) {
	v, _ := n.gate.Stale()
	active := slices.DeleteFunc(v.Builds(""), func(b fsm.BuildInfo) bool { return b.Drained })
	if len(active) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), workerLookupTime)
	defer cancel()
	workers := n.queueWorkers(ctx)
	for i := range active {
		b := wireBuild(v, &active[i], workers)
		all = append(all,
			meter.BuildShare.Is(float64(b.Percent), b.Name),
			meter.BuildExecutions.Is(float64(b.OpenExecutions), b.Name),
			meter.BuildTasks.Is(float64(b.OpenTasks), b.Name),
			meter.BuildWorkers.Is(float64(len(b.Workers)), b.Name),
			meter.BuildUnserved.Is(float64(len(b.Unserved)), b.Name),
			meter.BuildFinished.Is(float64(b.Total.Completed), b.Name, fsm.Completed.String()),
			meter.BuildFinished.Is(float64(b.Total.Failed), b.Name, fsm.Failed.String()))
	}
	return all
}
