package service

import (
	"context"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/meter"
	"github.com/pawlhq/pawl/transport/internal/node"
)

// servedQueues returns the queues that have a responsive worker on any node that answers in time.
func servedQueues(ctx context.Context, n *node.Node) map[fsm.Queue]bool {
	ctx, cancel := context.WithTimeout(ctx, workerLookupTime)
	defer cancel()
	served := map[fsm.Queue]bool{}
	for q := range findQueueWorkers(ctx, n).names {
		served[q] = true
	}
	return served
}

// abandonedApplications omits the applications with a connected worker, because an idle cluster records no polls.
func abandonedApplications(usage []fsm.BuildUsage, workers queueWorkers) map[string]bool {
	abandoned := map[string]bool{}
	for _, u := range usage {
		abandoned[u.Application] = u.Abandoned
	}
	for q := range workers.names {
		delete(abandoned, fsm.ApplicationOf(q.BuildPrefix()))
	}
	return abandoned
}

// buildUsageMetrics combines the abandoned applications, so that they do not keep their series.
func buildUsageMetrics(usage []fsm.BuildUsage, abandoned map[string]bool) (all []meter.Sample) {
	add := func(u fsm.BuildUsage) {
		all = append(all,
			meter.ApplicationBuilds.Is(float64(u.Builds), u.Application),
			meter.ApplicationBuildBytes.Is(float64(u.Bytes), u.Application),
			meter.ApplicationBuildQuota.Is(float64(u.Percent), u.Application))
	}
	others := fsm.BuildUsage{Application: meter.Others}
	for _, u := range usage {
		if abandoned[u.Application] {
			others.Builds, others.Bytes, others.Percent = others.Builds+u.Builds, others.Bytes+u.Bytes, max(others.Percent, u.Percent)
		} else {
			add(u)
		}
	}
	if others.Builds > 0 {
		add(others)
	}
	return all
}
