package transport

import (
	"context"
	"errors"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// IssueCallback is declared in the API, and not served yet.
func (t *tasks) IssueCallback(context.Context, *apiv1.IssueCallbackRequest) (*apiv1.IssueCallbackResponse, error) {
	return nil, errors.ErrUnsupported
}
