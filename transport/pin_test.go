package transport

import (
	"net/http"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
)

func TestRequestsForAnotherClusterAreRefused(t *testing.T) {
	t.Parallel()
	s := serve(t)
	s.apply(t, s.clients(s.h1))
	for _, path := range []string{apiv1connect.ExecutionServiceStartProcedure, "/api/workflow"} {
		before, _ := s.Stale()
		status, answer := s.visit(t, "POST", path, `{"name":"hold"}`, "Content-Type", "application/json", clusterHeader, "c2")
		if after, _ := s.Stale(); status < http.StatusBadRequest || !strings.Contains(answer, "belongs to cluster c1") || after.Index() != before.Index() {
			t.Errorf("%s: got %d %s, want a refusal that changes nothing", path, status, answer)
		}
		for _, id := range []string{"c1", ""} {
			if status, answer := s.visit(t, "POST", path, `{"name":"hold"}`, "Content-Type", "application/json", clusterHeader, id); status != http.StatusOK {
				t.Errorf("%s for cluster %q: got %d %s, want 200", path, id, status, answer)
			}
		}
	}
	if _, header, _ := s.post(t, apiv1connect.ClusterServiceStatusProcedure, `{}`); header.Get(clusterHeader) != "c1" {
		t.Errorf("got cluster %q in the response, want c1", header.Get(clusterHeader))
	}
}
