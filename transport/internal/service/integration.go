package service

import (
	"context"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// integrations serves IntegrationService.
type integrations struct{ node *node.Node }

// Put registers an integration.
func (x *integrations) Put(ctx context.Context, req *apiv1.PutIntegrationRequest) (*apiv1.PutIntegrationResponse, error) {
	source, err := sourceOf(req.Source)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	at, err := changed(ctx, x.node, req.RequestId, &fsm.PutIntegration{Source: source})
	return &apiv1.PutIntegrationResponse{Position: at}, err
}

// Get gives one integration.
func (x *integrations) Get(ctx context.Context, req *apiv1.GetIntegrationRequest) (*apiv1.GetIntegrationResponse, error) {
	info, at, err := named(ctx, x.node, req.Read, "integration", req.Name, fsm.View.Integration)
	if err != nil {
		return nil, err
	}
	i := integration(&info)
	i.Source = wire.Text(info.Source)
	return &apiv1.GetIntegrationResponse{Integration: i, Position: at}, nil
}

func integration(i *fsm.IntegrationInfo) *apiv1.Integration {
	return &apiv1.Integration{Name: i.Name, Type: i.Type, Enabled: i.Enabled, Created: wire.Timestamp(i.Created), Updated: wire.Timestamp(i.Updated)}
}

// List gives all integrations without their documents.
func (x *integrations) List(ctx context.Context, req *apiv1.ListIntegrationsRequest) (*apiv1.ListIntegrationsResponse, error) {
	all, at, err := listed(ctx, x.node, req.Read, fsm.View.Integrations, integration)
	return &apiv1.ListIntegrationsResponse{Integrations: all, Position: at}, err
}

// Delete forgets an integration.
func (x *integrations) Delete(ctx context.Context, req *apiv1.DeleteIntegrationRequest) (*apiv1.DeleteIntegrationResponse, error) {
	at, err := changed(ctx, x.node, req.RequestId, &fsm.DeleteIntegration{Name: req.Name})
	return &apiv1.DeleteIntegrationResponse{Position: at}, err
}

// Check connects to an integration.
func (x *integrations) Check(ctx context.Context, req *apiv1.CheckIntegrationRequest) (*apiv1.CheckIntegrationResponse, error) {
	v, err := x.node.View(ctx, nil)
	if err != nil {
		return nil, err
	}
	if _, ok := v.Integration(req.Name); !ok {
		return nil, wire.ReadError(wire.NotFound("integration", req.Name))
	}
	resp := &apiv1.CheckIntegrationResponse{}
	if err := x.node.Deps.Integrations.Check(ctx, req.Name); err != nil {
		resp.Problem = wire.ValidText(err.Error())
	}
	return resp, nil
}
