package shop

import (
	"context"
	"slices"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// setSwitch sets the variable that switches a simulated provider "on" or "off".
func (s *Shop) setSwitch(ctx context.Context, name, value string) error {
	_, err := s.client.Settings().PutVariable(ctx, &apiv1.PutVariableRequest{Name: name, Value: value})
	return err
}

// isOff reports whether a simulated provider is switched off.
func (s *Shop) isOff(ctx context.Context, name string) (bool, error) {
	list, err := s.client.Settings().ListVariables(ctx, &apiv1.ListVariablesRequest{})
	return slices.ContainsFunc(list.GetVariables(), func(v *apiv1.Setting) bool { return v.Name == name && v.Value == "off" }), err
}
