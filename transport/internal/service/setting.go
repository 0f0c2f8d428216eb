package service

import (
	"context"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// settings serves SettingService.
type settings struct{ node *node.Node }

// PutSecret sets a secret.
func (x *settings) PutSecret(ctx context.Context, req *apiv1.PutSecretRequest) (*apiv1.PutSecretResponse, error) {
	secret, err := x.node.EncryptSecret(req.Name, req.Value)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	out, err := x.node.Change(ctx, req.RequestId, secret)
	if err != nil {
		return nil, err
	}
	return &apiv1.PutSecretResponse{Position: out.Position.String()}, nil
}

// ListSecrets gives the names of all secrets.
func (x *settings) ListSecrets(ctx context.Context, req *apiv1.ListSecretsRequest) (*apiv1.ListSecretsResponse, error) {
	all, at, err := listed(ctx, x.node, req.Read, fsm.View.Secrets, setting)
	return &apiv1.ListSecretsResponse{Secrets: all, Position: at}, err
}

func setting(x *fsm.SettingInfo) *apiv1.Setting {
	return &apiv1.Setting{Name: x.Name, Value: x.Value, Created: wire.Timestamp(x.Created), Updated: wire.Timestamp(x.Updated)}
}

// DeleteSecret forgets a secret.
func (x *settings) DeleteSecret(ctx context.Context, req *apiv1.DeleteSecretRequest) (*apiv1.DeleteSecretResponse, error) {
	at, err := changed(ctx, x.node, req.RequestId, &fsm.DeleteSecret{Name: req.Name})
	return &apiv1.DeleteSecretResponse{Position: at}, err
}

// PutVariable sets a variable of the environment.
func (x *settings) PutVariable(ctx context.Context, req *apiv1.PutVariableRequest) (*apiv1.PutVariableResponse, error) {
	at, err := changed(ctx, x.node, req.RequestId, &fsm.PutVariable{Name: req.Name, Value: req.Value})
	return &apiv1.PutVariableResponse{Position: at}, err
}

// ListVariables gives all variables of the environment.
func (x *settings) ListVariables(ctx context.Context, req *apiv1.ListVariablesRequest) (*apiv1.ListVariablesResponse, error) {
	all, at, err := listed(ctx, x.node, req.Read, fsm.View.Environment, setting)
	return &apiv1.ListVariablesResponse{Variables: all, Position: at}, err
}

// DeleteVariable forgets a variable of the environment.
func (x *settings) DeleteVariable(ctx context.Context, req *apiv1.DeleteVariableRequest) (*apiv1.DeleteVariableResponse, error) {
	at, err := changed(ctx, x.node, req.RequestId, &fsm.DeleteVariable{Name: req.Name})
	return &apiv1.DeleteVariableResponse{Position: at}, err
}
