package doctor

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// fixedStatus answers every status request with the same response.
type fixedStatus struct {
	apistub.UnimplementedClusterServiceHandler
	status *apiv1.ClusterStatusResponse
}

func (f fixedStatus) Status(context.Context, *apiv1.ClusterStatusRequest) (*apiv1.ClusterStatusResponse, error) {
	return f.status, nil
}

func serveStatus(t *testing.T, status *apiv1.ClusterStatusResponse) (address string) {
	mux := http.NewServeMux()
	mux.Handle(apistub.NewClusterServiceHandler(fixedStatus{status: status}))
	mux.HandleFunc("/readyz", func(http.ResponseWriter, *http.Request) {})
	s := httptest.NewServer(mux)
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

func TestAdvertisedAddressOfAnotherClusterIsNotExamined(t *testing.T) {
	other := serveStatus(t, &apiv1.ClusterStatusResponse{ClusterId: "other", LeaderId: "x", Applied: 9,
		Members: []*apiv1.Member{{NodeId: "x", Self: true, Alive: true, Voter: true}}})
	own := serveStatus(t, &apiv1.ClusterStatusResponse{ClusterId: "own", LeaderId: "a", Applied: 1,
		Members: []*apiv1.Member{{NodeId: "a", Self: true, Alive: true, Voter: true}, {NodeId: "b", ClientAddress: other, Alive: true, Voter: true}}})
	for _, discovery := range []bool{true, false} {
		r := Cluster(t.Context(), http.DefaultClient, []string{own}, discovery, "")
		warned := slices.ContainsFunc(r.Findings, func(f Finding) bool {
			return f.Node == other && strings.Contains(f.What, "unreachable from this machine")
		})
		if r.Of != "a cluster of 2 nodes" || warned != discovery {
			t.Errorf("discovery %v: got %+v, want a report on the given cluster", discovery, r)
		}
	}
}
