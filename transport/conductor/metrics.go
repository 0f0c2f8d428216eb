package conductor

import (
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
	v := a.deps.Local()
	past := a.deps.Views.Past(c.ctx, v)
	all := append(a.queueMetrics(c.ctx, v), meter.Late.Is(float64(a.late.Load())))
	all = append(all, policyMetrics(v)...)
	all = append(all, stallMetrics(v)...)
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
	if a.deps.Figures != nil {
		all = append(all, a.deps.Figures()...)
	}
	text, err := meter.Text(all)
	if err != nil { // the others are as good as ever
		a.deps.Log.Error("failed to collect some metrics", "err", err)
	}
	return figures(text), nil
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
