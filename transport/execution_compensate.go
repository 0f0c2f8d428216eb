package transport

import (
	"context"
	"errors"

	"connectrpc.com/connect"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func (x *executions) Compensate(ctx context.Context, req *apiv1.CompensateExecutionRequest) (*apiv1.CompensateExecutionResponse, error) {
	return nil, connect.NewError(connect.CodeUnimplemented, errors.ErrUnsupported)
}
