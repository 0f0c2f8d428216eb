package transport

import (
	"context"
	"errors"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// Find is declared in the API, and not served yet.
func (x *executions) Find(context.Context, *apiv1.FindExecutionRequest) (*apiv1.FindExecutionResponse, error) {
	return nil, errors.ErrUnsupported
}
