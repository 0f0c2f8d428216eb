package conductor

import (
	"context"
	"slices"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/meter"
)

func metricRoutes() []route {
	about := "Get this node's metrics in the Prometheus text format"
	return []route{
		{method: "GET", path: "/metrics", about: about, does: does((*API).metrics), tells: plain("")},
		{method: "GET", path: "/actuator/prometheus", about: about, does: does((*API).metrics), tells: plain("")},
	}
}

// metrics tells of the state that this node has, and of what its parts count.
func (a *API) metrics(c *call) (any, error) {
	all := []meter.Sample{meter.Late.Is(float64(a.late.Load()))}
	for v := range a.deps.Local().EachNamespace() {
		all = append(all, meter.InNamespace(v.NamespaceInfo().Name, a.namespaceMetrics(c.ctx, v))...)
	}
	if a.deps.Figures != nil {
		all = append(all, a.deps.Figures()...)
	}
	text, err := meter.Text(all)
	if err != nil { // the others are as good as ever
		a.deps.Log.Error("failed to collect some metrics", "err", err)
	}
	return figures(text), nil
}

func (a *API) namespaceMetrics(ctx context.Context, v fsm.View) []meter.Sample {
	past := a.deps.Views.Past(ctx, v)
	all := slices.Concat(a.queueMetrics(ctx, v), policyMetrics(v), stallMetrics(v))
	all = append(all, meter.OpenExecutions.Is(float64(v.OpenExecutions())))
	if quota := v.NamespaceInfo().MaxOpen; quota != 0 {
		all = append(all, meter.OpenQuota.Is(float64(quota)))
	}
	for s := fsm.Running; s.String() != ""; s++ {
		n := v.Count(s, "")
		if past != nil && s.Terminal() {
			left, known := past.Count(s, "")
			if !known {
				continue // no sample is better than a wrong one
			}
			n += left
		}
		all = append(all, meter.Workflows.Is(float64(n), s.String()))
	}
	return all
}

func policyMetrics(v fsm.View) (out []meter.Sample) {
	for p := range v.Policies() {
		u := v.PolicyUsage(p.Name)
		out = append(out, meter.PolicyRunning.Is(float64(u.Running), p.Name), meter.PolicyWaiting.Is(float64(u.Waiting), p.Name),
			meter.PolicyKeys.Is(float64(u.Keys), p.Name), meter.PolicyOpenBreakers.Is(float64(u.OpenBreakers), p.Name),
			meter.PolicyOldest.Is(float64(u.OldestWaiting)/1000, p.Name))
	}
	return out
}
