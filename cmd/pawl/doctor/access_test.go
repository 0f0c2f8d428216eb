package doctor

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/meter"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestUnprotectedClusterGetsAdviceButNoFinding(t *testing.T) {
	for status, want := range map[*apiv1.ClusterStatusResponse]string{
		{}:                                      "",
		{AccessMode: "open"}:                    "pawl init",
		{AccessMode: "open", KeyRequired: true}: "pawl access enforce",
		{AccessMode: "enforced", KeyRequired: true}: "",

		{AccessMode: "open", Members: []*apiv1.Member{{}, {KeyIds: []string{"k1"}}}}: "do not create another one",
	} {
		r, got := &Report{}, ""
		r.access(&node{status: status})
		for _, advice := range r.Advice {
			got += advice.Fix
		}
		if r.Worst() != "" || !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%v: got level %q and advice %q, want no level and %q", status, r.Worst(), got, want)
		}
	}
}

func TestExpiringTokenAndAuditBacklogAreWarnings(t *testing.T) {
	text, err := meter.Text([]meter.Sample{meter.AuditBacklog.Is(maxAuditBacklog+1, "work"), meter.AuditBacklog.Is(3, "access")})
	if err != nil {
		t.Fatal(err)
	}
	n := &node{status: &apiv1.ClusterStatusResponse{AccessWarnings: []string{"token 1 of account:a expires"}}}
	if n.metrics, err = meter.Read(strings.NewReader(text)); err != nil {
		t.Fatal(err)
	}
	r := &Report{}
	r.access(n)
	expect(t, r, "warning : token 1 of account:a expires", "warning : the audit sink has not received 5001 records of the chain work")
}
