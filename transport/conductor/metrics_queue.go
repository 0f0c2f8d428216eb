package conductor

import (
	"cmp"
	"context"
	"slices"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/meter"
)

// maxQueueSeries limits the queues that have their own series. Without a limit, a queue for each customer would exhaust
// the memory of Prometheus.
const maxQueueSeries = 500

// queueMetrics returns the series of the queues, except those of abandoned applications.
func (a *API) queueMetrics(ctx context.Context, v fsm.View) []meter.Sample {
	queues := slices.DeleteFunc(v.QueueLoads(), func(q fsm.QueueLoad) bool { return q.Queue == "" || q.Queue[0] == '$' })
	var served map[fsm.Queue]bool // The lookup calls the other nodes, so it runs only if the result matters.
	if a.deps.ServedQueues != nil && (len(queues) > maxQueueSeries || slices.ContainsFunc(queues, func(q fsm.QueueLoad) bool { return q.Abandoned })) {
		served = a.deps.ServedQueues(ctx, v.Namespace())
	}
	queues = slices.DeleteFunc(queues, func(q fsm.QueueLoad) bool { return q.Abandoned && !served[q.Queue] })
	if len(queues) > maxQueueSeries {
		queues = combineQueues(queues, served)
	}
	out := make([]meter.Sample, 0, 5*len(queues))
	for _, q := range queues {
		name := string(q.Queue)
		out = append(out, meter.Runnable.Is(float64(q.Runnable), name), meter.Demand.Is(float64(q.Runnable+q.Leased), name),
			meter.Waiting.Is(float64(depth(&q.QueueInfo)), name), meter.Leased.Is(float64(q.Leased), name), meter.Oldest.Is(float64(q.Oldest)/1000, name))
	}
	return out
}

// combineQueues keeps the queues with the most tasks, and sums up the rest as meter.Others. It applies the limit once to
// all queues and once to the live ones, so dead queues cannot displace a live one even if they hold tasks.
func combineQueues(queues []fsm.QueueLoad, served map[fsm.Queue]bool) (kept []fsm.QueueLoad) {
	const dead, permanent, hasWorker = 0, 1, 2
	liveness := func(q *fsm.QueueLoad) int {
		switch {
		case served[q.Queue]:
			return hasWorker
		case q.Permanent:
			return permanent
		}
		return dead
	}
	tasks := func(q *fsm.QueueLoad) int { return depth(&q.QueueInfo) + q.Leased }
	slices.SortStableFunc(queues, func(a, b fsm.QueueLoad) int {
		return cmp.Or(tasks(&b)-tasks(&a), liveness(&b)-liveness(&a), cmp.Compare(b.LastUsed, a.LastUsed))
	})
	others, live := fsm.QueueLoad{QueueInfo: fsm.QueueInfo{Queue: meter.Others}}, 0
	for i := range queues {
		q := &queues[i]
		isLive := liveness(q) != dead
		if isLive {
			live++
		}
		if i < maxQueueSeries || isLive && live <= maxQueueSeries {
			kept = append(kept, *q)
			continue
		}
		others.Ready, others.Leased, others.Runnable = others.Ready+depth(&q.QueueInfo), others.Leased+q.Leased, others.Runnable+q.Runnable
		others.Oldest = max(others.Oldest, q.Oldest)
	}
	return append(kept, others)
}
