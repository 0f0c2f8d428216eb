package pawl

import (
	"context"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func (executionHandler) Restart(context.Context, *apiv1.RestartExecutionRequest) (*apiv1.RestartExecutionResponse, error) {
	return &apiv1.RestartExecutionResponse{Position: "restarted"}, nil
}

func TestWaitAfterRestartSkipsThePreviousEnd(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newNetwork()
		n.node(t, "a:1", func(f *fakeNode) {
			// The node is a follower that applies the restart only if the request makes it wait.
			f.wait = func(_ int, req *apiv1.WaitExecutionRequest) (*apiv1.WaitExecutionResponse, error) {
				x := &apiv1.Execution{Status: apiv1.Execution_COMPLETED, Output: `{"count":1}`}
				if req.AtLeast == "restarted" {
					x.Output = `{"count":2}`
				}
				return &apiv1.WaitExecutionResponse{Ended: true, Execution: x}, nil
			}
		})
		e := counting.Execution(dialNodes(t, n, "a:1"), "x1")
		if err := e.Restart(t.Context()); err != nil {
			t.Fatal(err)
		}
		if out, err := e.Wait(t.Context()); err != nil || out.Count != 2 {
			t.Errorf("got %v, %v, want the output of the second run", out, err)
		}
	})
}
