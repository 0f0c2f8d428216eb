package pawl

import (
	"context"
	"errors"
	"testing"
	"time"

	"connectrpc.com/connect"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestClientIgnoresAnAdvertisedAddressOfAnotherCluster(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newNetwork()
		local := n.node(t, "local:1", func(f *fakeNode) { f.cluster, f.leader = "A", "local:1" })
		tunnel := n.node(t, "tunnel:1", func(f *fakeNode) { f.cluster, f.leader = "B", "local:1" })
		c := dialNodes(t, n, "tunnel:1")
		for range 3 {
			if _, err := counting.Start(t.Context(), c, stock{}); err != nil {
				t.Fatal(err)
			}
			pass(time.Minute)
		}
		if len(local.started()) != 0 || len(tunnel.started()) != 3 {
			t.Errorf("got %d starts at the other cluster and %d at its own, want 0 and 3", len(local.started()), len(tunnel.started()))
		}
	})
}

func TestStreamsAndUnrepeatableCallsFallBackToTheGivenAddress(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newNetwork()
		n.node(t, "proxy:1", func(f *fakeNode) {
			f.leader, f.transfer = "closed:1", func() error { return nil }
			f.session = func(_ context.Context, conn *connect.BidiStream[apiv1.SessionRequest, apiv1.SessionResponse]) error {
				return conn.Send(&apiv1.SessionResponse{})
			}
		})
		if _, err := dialNodes(t, n, "proxy:1").Cluster().Transfer(t.Context(), &apiv1.TransferLeadershipRequest{}); err != nil {
			t.Errorf("transfer: %v", err)
		}
		conn, err := dialNodes(t, n, "proxy:1").Executions().Session(t.Context())
		if err == nil {
			_ = conn.Send(&apiv1.SessionRequest{}) // Receive reports its error
			_, err = conn.Receive()
		}
		if err != nil {
			t.Errorf("stream: %v", err)
		}
	})
}

func TestClientWithoutDiscoveryUsesOnlyTheGivenAddresses(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newNetwork()
		n.node(t, "leader:1", nil)
		proxy := n.node(t, "proxy:1", func(f *fakeNode) {
			f.leader, f.members = "leader:1", []*apiv1.Member{{ClientAddress: "leader:1"}}
		})
		c, err := Dial(t.Context(), WithAddresses("proxy:1"), WithDialer(n.dial), WithDiscovery(false))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := counting.Start(t.Context(), c, stock{}); err != nil || len(proxy.started()) != 1 || c.nodes.String() != "proxy:1" {
			t.Errorf("got %v and the addresses %s, want a start at proxy:1 alone", err, c.nodes)
		}
	})
}

func TestOutcomeStaysUnknownWhenTheClusterIsReplacedDuringACall(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newNetwork()
		n.node(t, "a:1", func(f *fakeNode) {
			f.start = func(_ int, _ *apiv1.StartExecutionRequest) (*apiv1.StartExecutionResponse, error) {
				if len(f.started()) == 1 {
					return nil, apiError(connect.CodeUnknown, &apiv1.ErrorDetail{Code: "unknown_outcome", Message: "lost"})
				}
				return nil, apiError(connect.CodeFailedPrecondition, &apiv1.ErrorDetail{Code: codeWrongCluster, Message: "replaced", Definite: true})
			}
		})
		_, err := counting.Start(t.Context(), dialNodes(t, n, "a:1"), stock{})
		if !errors.Is(err, ErrWrongCluster) || !errors.Is(err, ErrUnknownOutcome) {
			t.Errorf("got %v, want a wrong cluster and an unknown outcome", err)
		}
	})
}
