package doctor

import (
	"context"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// jobGrants adds advice that lists the grants that allow every job.
func (r *Report) jobGrants(ctx context.Context, n *node) {
	if !n.status.KeyRequired || n.status.LeaderId == "" {
		return
	}
	grants, err := grantsForEveryJob(ctx, n)
	switch code := connect.CodeOf(err); {
	case code == connect.CodeUnauthenticated: // the mode is open, which has its own advice
	case code == connect.CodePermissionDenied:
		r.Advice = append(r.Advice, Finding{Level: Advice, What: "could not check the grants: " + err.Error(), Fix: "use a token with the role admin: docs/access.md"})
	case err != nil:
		r.addUnchecked(n, "grants", err, "fix this error, and run `pawl doctor` again")
	case len(grants) > 0:
		r.Advice = append(r.Advice, Finding{Level: Advice,
			What: "these grants allow every job, so their holders can run any worker's task outside its workflow: " + strings.Join(grants, ", "),
			Fix:  "grant execution.start only for the names that each subject needs: docs/access.md#jobs"})
	}
}

// grantsForEveryJob omits roles that may write definitions, because such a role can run any task anyway.
func grantsForEveryJob(ctx context.Context, n *node) (grants []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	client := apistub.NewAccessServiceClient(n.client, url(n.addr))
	bindings, err := client.ListBindings(ctx, &apiv1.ListBindingsRequest{})
	if err != nil {
		return nil, err
	}
	roles, err := client.ListRoles(ctx, &apiv1.ListRolesRequest{})
	if err != nil {
		return nil, err
	}
	starts := map[string]bool{}
	for _, role := range roles.Roles {
		starts[role.Name] = slices.Contains(role.Permissions, string(access.ExecutionStart)) && !slices.Contains(role.Permissions, string(access.DefinitionWrite))
	}
	for _, b := range bindings.Bindings {
		// Only a wildcard matches the name "*".
		if starts[b.Role] && (len(b.Patterns) == 0 || access.MatchAny(b.Patterns, access.JobPrefix+"*")) {
			grants = append(grants, b.Subject+" ("+b.Role+")")
		}
	}
	return grants, nil
}
