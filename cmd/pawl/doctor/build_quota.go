package doctor

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/pawlhq/pawl/meter"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// From these percentages of an application's quota, doctor prints advice or a warning.
	buildQuotaAdvice, buildQuotaWarning = 75, 90
	// maxBuildQuotaFindings keeps the report short in a full cluster, where every application is near its quota.
	maxBuildQuotaFindings = 3
)

// buildQuotas reports the applications that are closest to their quota of builds.
func (r *Report) buildQuotas(metrics meter.Reading, builds []*apiv1.Build) {
	value := func(metric *meter.Figure, app string) float64 {
		if r.Namespace != "" {
			return metrics.Value(metric, app, r.Namespace)
		}
		return metrics.Value(metric, app)
	}
	used := func(app string) float64 { return value(meter.ApplicationBuildQuota, app) }
	apps := []string{meter.Others}
	for _, b := range builds { // The list is ordered by application.
		apps = append(apps, b.Application)
	}
	apps = slices.DeleteFunc(slices.Compact(apps), func(app string) bool { return used(app) < buildQuotaAdvice })
	slices.SortStableFunc(apps, func(a, b string) int { return cmp.Compare(used(b), used(a)) })
	for _, app := range apps[:min(len(apps), maxBuildQuotaFindings)] {
		size := fmt.Sprintf("%s with %.1f MiB of declarations", count(int(value(meter.ApplicationBuilds, app)), "build"), value(meter.ApplicationBuildBytes, app)/(1<<20))
		what := fmt.Sprintf("application %s has %s, and is at %.0f%% of its quota; at 100%%, its new builds are refused", app, size, used(app))
		fix := `check that PAWL_BUILD changes only with the code, and remove unused builds of any application with "pawl build delete": docs/builds.md#old-builds`
		if app == meter.Others {
			what = "the cluster has little capacity left for builds, and the applications that were unused for 7 days have " + size
			fix = `find them with "pawl build list"; for each, run "pawl build promote APPLICATION/none --force", and "pawl build delete" for its builds`
		}
		if used(app) >= buildQuotaWarning {
			r.add(Warning, "", what, fix)
		} else {
			r.Advice = append(r.Advice, Finding{Level: Advice, What: what, Fix: fix})
		}
	}
}
