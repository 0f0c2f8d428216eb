package transport

import (
	"context"
	"slices"
	"strconv"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// PutRole creates or replaces a custom role.
func (x *accessService) PutRole(ctx context.Context, req *apiv1.PutRoleRequest) (*apiv1.AccessChangeResponse, error) {
	role := access.Role{Name: req.Name, Description: req.Description, Permissions: convertTexts[access.Permission](req.Permissions)}
	return x.s.reduceAccess(ctx, req.RequestId, &fsm.PutRole{Role: role})
}

// ListRoles returns the built-in roles, followed by the custom roles.
func (x *accessService) ListRoles(ctx context.Context, _ *apiv1.ListRolesRequest) (*apiv1.ListRolesResponse, error) {
	rs, err := x.rules(ctx)
	if err != nil {
		return nil, err
	}
	resp, builtIn := &apiv1.ListRolesResponse{Permissions: convertTexts[string](access.Permissions())}, access.BuiltInRoles()
	for i, r := range slices.Concat(builtIn, rs.Roles) {
		_, unrestricted := r.WithoutPatterns()
		resp.Roles = append(resp.Roles, &apiv1.Role{
			Name: r.Name, Description: validText(r.Description), Permissions: convertTexts[string](r.Permissions),
			BuiltIn: i < len(builtIn), TakesPatterns: !unrestricted,
		})
	}
	return resp, nil
}

// DeleteRole deletes a custom role with its bindings.
func (x *accessService) DeleteRole(ctx context.Context, req *apiv1.DeleteRoleRequest) (*apiv1.AccessChangeResponse, error) {
	return x.s.reduceAccess(ctx, req.RequestId, &fsm.DeleteRole{Name: req.Name})
}

// PutBinding grants a role. It can reduce permissions, because it replaces the patterns of an existing binding.
func (x *accessService) PutBinding(ctx context.Context, req *apiv1.PutBindingRequest) (*apiv1.AccessChangeResponse, error) {
	b := req.Binding
	switch {
	case b == nil:
		return nil, changeError(badField("binding", "required"))
	case b.Namespace != "" && b.Namespace != access.DefaultNamespaceName:
		return nil, changeError(badField("binding.namespace", "must be empty or "+strconv.Quote(access.DefaultNamespaceName)))
	}
	binding := access.Binding{Subject: access.Subject(b.Subject), Role: b.Role, Patterns: b.Patterns}
	resp, err := x.s.reduceAccess(ctx, req.RequestId, &fsm.PutBinding{Binding: binding})
	if err == nil {
		resp.Warnings = emailWarnings(x.s.gate.currentRules(), binding.Subject)
	}
	return resp, err
}

// ListBindings returns all bindings, or those of one subject.
func (x *accessService) ListBindings(ctx context.Context, req *apiv1.ListBindingsRequest) (*apiv1.ListBindingsResponse, error) {
	if err := checkSubjectFilter(req.Subject); err != nil {
		return nil, readError(err)
	}
	rs, err := x.rules(ctx)
	if err != nil {
		return nil, err
	}
	resp := &apiv1.ListBindingsResponse{}
	for _, b := range rs.Bindings {
		if req.Subject == "" || b.Subject == access.Subject(req.Subject) {
			resp.Bindings = append(resp.Bindings, bindingMessage(b))
		}
	}
	return resp, nil
}

// DeleteBinding removes a role from a subject.
func (x *accessService) DeleteBinding(ctx context.Context, req *apiv1.DeleteBindingRequest) (*apiv1.AccessChangeResponse, error) {
	return x.s.reduceAccess(ctx, req.RequestId, &fsm.DeleteBinding{Binding: access.Binding{Subject: access.Subject(req.Subject), Role: req.Role}})
}

func bindingMessage(b access.Binding) *apiv1.Binding {
	return &apiv1.Binding{Subject: validText(string(b.Subject)), Role: b.Role, Patterns: convertTexts[string](b.Patterns), Namespace: access.DefaultNamespaceName}
}

// convertTexts converts a list between two string types.
func convertTexts[To, From ~string](list []From) (converted []To) {
	for _, text := range list {
		converted = append(converted, To(text))
	}
	return converted
}
