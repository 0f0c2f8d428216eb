package service

import (
	"context"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// RegisterApplication refuses every request, because the cluster does not list the feature "applications".
func (b *builds) RegisterApplication(context.Context, *apiv1.RegisterApplicationRequest) (*apiv1.RegisterApplicationResponse, error) {
	return nil, wire.ChangeError(wire.BadField("name", "must have the form APPLICATION/ID"))
}
