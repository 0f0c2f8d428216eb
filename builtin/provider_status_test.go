package builtin

import (
	"net/http"
	"testing"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

func TestStatusOfAProviderReachesOnlyUpgradedClusters(t *testing.T) {
	s := fsm.Blank(1)
	s.Apply(1, &fsm.Entry{Commands: []*fsm.Command{{Body: &fsm.RaiseVersion{To: fsm.Policies - 1}}}})
	old := s.View()
	s.Apply(2, &fsm.Entry{Commands: []*fsm.Command{{Body: &fsm.RaiseVersion{To: fsm.Policies}}}})
	for status, want := range map[int]providerStatus{
		429: {wait: 2 * time.Hour}, 503: {wait: 2 * time.Hour}, 400: {neutral: true}, 409: {neutral: true}, 408: {}, 500: {}, 302: {},
	} {
		p := refusal(status, http.Header{"Retry-After": {"7200"}}, "")
		if got := p.addTo(s.View(), &fsm.FailTask{}); got.RetryAfter != want.millis() || got.Neutral != want.neutral {
			t.Errorf("status %d: got %+v, want %+v", status, got, want)
		}
		if got := p.addTo(old, &fsm.FailTask{}); got.RetryAfter != 0 || got.Neutral {
			t.Errorf("status %d before the upgrade: got %+v, want no new field", status, got)
		}
	}
}
