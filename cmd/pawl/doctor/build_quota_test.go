package doctor

import (
	"strings"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestApplicationsNearTheirBuildQuotaAreReported(t *testing.T) {
	n := nodeWithMetrics(t, "a", `# TYPE pawl_application_builds gauge
pawl_application_builds{application="tools"} 1900
pawl_application_builds{application="(others)"} 300
# TYPE pawl_application_build_quota_percent gauge
pawl_application_build_quota_percent{application="tools"} 95
pawl_application_build_quota_percent{application="(others)"} 80
pawl_application_build_quota_percent{application="shop"} 74`)
	var r Report
	r.buildQuotas(n.metrics, []*apiv1.Build{{Application: "shop"}, {Application: "tools"}, {Application: "tools"}})
	if len(r.Findings) != 1 || !strings.Contains(r.Findings[0].What, "application tools has 1900 builds") || !strings.Contains(r.Findings[0].What, "95%") {
		t.Errorf("got %+v, want one warning about tools", r.Findings)
	}
	if len(r.Advice) != 1 || !strings.Contains(r.Advice[0].What, "unused for 7 days have 300 builds") {
		t.Errorf("got %+v, want advice about the abandoned applications", r.Advice)
	}
}
