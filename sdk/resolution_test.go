package pawl

import (
	"context"
	"net/http"
	"testing"

	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// skippingExecutions is a service whose retry skips calls of a forward-only execution.
type skippingExecutions struct {
	apistub.UnimplementedExecutionServiceHandler
	skipped []*apiv1.WaitReason
}

func (skippingExecutions) Get(context.Context, *apiv1.GetExecutionRequest) (*apiv1.GetExecutionResponse, error) {
	return &apiv1.GetExecutionResponse{Execution: &apiv1.Execution{ForwardOnly: true}}, nil
}

func (s skippingExecutions) Retry(context.Context, *apiv1.RetryExecutionRequest) (*apiv1.RetryExecutionResponse, error) {
	return &apiv1.RetryExecutionResponse{Skipped: s.skipped}, nil
}

func TestCallIDOfAnOlderServerIsTheReferenceName(t *testing.T) {
	bubble(t, func(t *testing.T) {
		service := skippingExecutions{skipped: []*apiv1.WaitReason{
			{Remedy: &apiv1.Remedy{Call: "wire"}}, {Remedy: &apiv1.Remedy{Call: "wire", CallId: "task"}}, {},
		}}
		n := newNetwork()
		n.node(t, "127.0.0.1:1", func(f *fakeNode) {
			f.wrap = func(others http.Handler) http.Handler {
				mux := http.NewServeMux()
				mux.Handle("/", others)
				mux.Handle(apistub.NewExecutionServiceHandler(service))
				return mux
			}
		})
		skipped, err := RemoteFunction[int, int]("payout").Execution(dialNodes(t, n, "127.0.0.1:1"), "id").RetryStalled(t.Context())
		if err != nil || len(skipped) != 3 {
			t.Fatalf("got %v and the error %v, want three skipped calls", skipped, err)
		}
		for i, want := range []string{"wire", "task", ""} {
			if got := skipped[i].Remedy.GetCallId(); got != want {
				t.Errorf("call %d: got the id %q, want %q", i, got, want)
			}
		}
	})
}
