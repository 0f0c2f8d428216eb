package transport

import (
	"context"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
)

// History is not served yet.
func (d *definitions) History(ctx context.Context, req *apiv1.DefinitionHistoryRequest) (*apiv1.DefinitionHistoryResponse, error) {
	return apiv1connect.UnimplementedDefinitionServiceHandler{}.History(ctx, req)
}

// Rollback is not served yet.
func (d *definitions) Rollback(ctx context.Context, req *apiv1.RollbackDefinitionRequest) (*apiv1.RollbackDefinitionResponse, error) {
	return apiv1connect.UnimplementedDefinitionServiceHandler{}.Rollback(ctx, req)
}
