package security

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// effectOnAccess describes the effect of a request for an account, a token, a role, a provider or a binding.
func effectOnAccess(ctx context.Context, c *pawl.Client, req proto.Message) (string, error) {
	switch r := req.(type) {
	case *apiv1.PutAccountRequest:
		return "create account " + r.Name + " with " + rolesText(r.Roles, r.Patterns), checkNewAccount(ctx, c, r)
	case *apiv1.DeleteAccountRequest:
		a, err := findAccount(ctx, c, r.Name)
		return fmt.Sprintf("delete account %s with %s and %s", r.Name, cli.Count(int(a.GetTokenCount()), "token"), cli.Count(len(a.GetBindings()), "binding")), err
	case *apiv1.IssueTokenRequest:
		_, err := findAccount(ctx, c, r.Account)
		if r.NoExpiry {
			return "issue a token for account " + r.Account + " that never expires", err
		}
		return "issue a token for account " + r.Account + " that expires after " + cli.AgeText(r.TtlSeconds), err
	case *apiv1.PutRoleRequest:
		role := access.Role{Name: r.Name, Description: r.Description}
		for _, p := range r.Permissions {
			role.Permissions = append(role.Permissions, access.Permission(p))
		}
		effect, err := cli.WouldSet(ctx, c, "role", r.Name)
		return effect, cmp.Or(cli.WellFormed(&fsm.PutRole{Role: role}), err)
	case *apiv1.DeleteRoleRequest:
		_, missing := findRole(ctx, c, r.Name)
		all, err := clusterBindings(ctx, c)
		bound := slices.DeleteFunc(all, func(b *apiv1.Binding) bool { return b.Role != r.Name })
		return "delete role " + r.Name + " and " + cli.Count(len(bound), "binding"), cmp.Or(cli.WellFormed(&fsm.DeleteRole{Name: r.Name}), missing, err)
	case *apiv1.PutProviderRequest:
		return wouldPutProvider(ctx, c, r.Source)
	case *apiv1.DeleteProviderRequest:
		return wouldDeleteProvider(ctx, c, r.Name)
	case *apiv1.PutBindingRequest:
		return wouldGrant(ctx, c, r.Binding)
	case *apiv1.DeleteBindingRequest:
		old, err := findBinding(ctx, c, r.Subject, r.Role)
		if err == nil && old == nil {
			err = cli.Refusalf("not_found", "%s does not have the role %q", r.Subject, r.Role)
		}
		return "remove the role " + bindingText(r.Role, old.GetPatterns()) + " from " + r.Subject + cli.InNamespace(c.Namespace()), err
	}
	return "", cli.NoDryRun(req)
}

func checkNewAccount(ctx context.Context, c *pawl.Client, r *apiv1.PutAccountRequest) error {
	if err := cli.WellFormed(&fsm.PutAccount{Account: access.Account{Name: r.Name, Description: r.Description}, Roles: r.Roles, Patterns: r.Patterns}); err != nil {
		return err
	}
	if _, err := findAccount(ctx, c, r.Name); !errors.Is(err, pawl.ErrNotFound) {
		return cmp.Or[error](err, cli.Refusalf("already_exists", "account %q already exists", r.Name))
	}
	for _, role := range r.Roles {
		if err := checkGrantable(ctx, c, role, r.Patterns); err != nil {
			return err
		}
	}
	return nil
}

func checkGrantable(ctx context.Context, c *pawl.Client, name string, patterns []string) error {
	role, err := findRole(ctx, c, name)
	if err == nil && len(patterns) > 0 && !role.TakesPatterns {
		return cli.Refusalf("malformed", "patterns: cannot restrict role %q; patterns apply only to execution.start, event.publish and task.work", name)
	}
	return err
}

func wouldGrant(ctx context.Context, c *pawl.Client, b *apiv1.Binding) (string, error) {
	subject := access.Subject(b.Subject)
	err := cli.WellFormed(&fsm.PutBinding{Binding: access.Binding{Subject: subject, Role: b.Role, Patterns: b.Patterns}})
	if name, isAccount := subject.Account(); err == nil && isAccount && !strings.Contains(name, "/") { // The accounts of other namespaces are not listed.
		_, err = findAccount(ctx, c, name)
	}
	if name, hasProvider := subject.Provider(); err == nil && hasProvider {
		err = checkProviderExists(ctx, c, name)
	}
	if err = cmp.Or(err, checkGrantable(ctx, c, b.Role, b.Patterns)); err != nil {
		return "", err
	}
	effect := "grant " + b.Subject + " the role " + bindingText(b.Role, b.Patterns) + cli.InNamespace(c.Namespace())
	old, err := findBinding(ctx, c, b.Subject, b.Role)
	if old != nil {
		effect += ", replacing " + bindingText(old.Role, old.Patterns)
	}
	return effect, err
}

// checkProviderExists skips the check for a caller that may manage bindings but not list providers.
func checkProviderExists(ctx context.Context, c *pawl.Client, name string) error {
	res, err := c.Providers().List(ctx, &apiv1.ListProvidersRequest{})
	if err == nil && !slices.Contains(cli.Distinct(res.Providers, (*apiv1.Provider).GetName), name) {
		return cli.Refusalf("not_found", "provider %q not found", name)
	}
	if errors.Is(err, pawl.ErrPermissionDenied) {
		return nil
	}
	return err
}

// findBinding returns nil if the subject does not have the role.
func findBinding(ctx context.Context, c *pawl.Client, subject, role string) (*apiv1.Binding, error) {
	res, err := c.Access().ListBindings(ctx, &apiv1.ListBindingsRequest{Subject: subject})
	for _, b := range res.GetBindings() {
		if b.Role == role {
			return b, nil
		}
	}
	return nil, err
}
