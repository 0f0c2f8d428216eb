package transport

import (
	"context"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// Find returns the execution that holds an idempotency key, in State or in the archive.
func (x *executions) Find(ctx context.Context, req *apiv1.FindExecutionRequest) (*apiv1.FindExecutionResponse, error) {
	v, err := x.s.view(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	id, err := v.FindByKey(req.Definition, req.Key, req.Scope, x.s.past(ctx, v))
	if err != nil {
		return nil, readError(x.s.noted(err))
	}
	return &apiv1.FindExecutionResponse{ExecutionId: id.String(), Position: position(v).String()}, nil
}
