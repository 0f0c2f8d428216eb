package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// RegisteredNames returns the names of a cluster's resources of one kind. noun is the kind's command group.
func RegisteredNames(ctx context.Context, c *pawl.Client, noun string) ([]string, error) {
	switch noun {
	case "definition":
		res, err := c.Definitions().List(ctx, &apiv1.ListDefinitionsRequest{})
		return Distinct(res.GetDefinitions(), (*apiv1.Definition).GetName), err
	case "task type":
		res, err := c.Definitions().ListTaskTypes(ctx, &apiv1.ListTaskTypesRequest{})
		return Distinct(res.GetTaskTypes(), (*apiv1.TaskType).GetName), err
	case "policy":
		res, err := c.Policies().List(ctx, &apiv1.ListPoliciesRequest{})
		return Distinct(res.GetPolicies(), (*apiv1.Policy).GetName), err
	case "queue":
		res, err := c.Queues().List(ctx, &apiv1.ListQueuesRequest{})
		return Distinct(res.GetQueues(), (*apiv1.Queue).GetName), err
	case "schema":
		res, err := c.Schemas().List(ctx, &apiv1.ListSchemasRequest{})
		return Distinct(res.GetSchemas(), (*apiv1.Schema).GetName), err
	case "integration":
		res, err := c.Integrations().List(ctx, &apiv1.ListIntegrationsRequest{})
		return Distinct(res.GetIntegrations(), (*apiv1.Integration).GetName), err
	case "handler":
		res, err := c.Events().ListHandlers(ctx, &apiv1.ListHandlersRequest{})
		return Distinct(res.GetHandlers(), (*apiv1.EventHandler).GetName), err
	case "event":
		res, err := c.Events().ListHandlers(ctx, &apiv1.ListHandlersRequest{})
		return Distinct(res.GetHandlers(), (*apiv1.EventHandler).GetEvent), err
	case "handler webhook":
		res, err := c.Events().ListWebhooks(ctx, &apiv1.ListWebhooksRequest{})
		return Distinct(res.GetWebhooks(), (*apiv1.Webhook).GetName), err
	case "listener":
		res, err := c.Listeners().List(ctx, &apiv1.ListListenersRequest{})
		return Distinct(res.GetListeners(), (*apiv1.Listener).GetName), err
	case "sink":
		res, err := c.Listeners().List(ctx, &apiv1.ListListenersRequest{})
		return Distinct(append(res.GetListeners(), res.GetSinks()...), (*apiv1.Listener).GetSink), err
	case "secret":
		res, err := c.Settings().ListSecrets(ctx, &apiv1.ListSecretsRequest{})
		return Distinct(res.GetSecrets(), (*apiv1.Setting).GetName), err
	case "env":
		res, err := c.Settings().ListVariables(ctx, &apiv1.ListVariablesRequest{})
		return Distinct(res.GetVariables(), (*apiv1.Setting).GetName), err
	case "schedule":
		return scheduleNames(ctx, c)
	case "account":
		res, err := c.Access().ListAccounts(ctx, &apiv1.ListAccountsRequest{})
		return Distinct(res.GetAccounts(), (*apiv1.Account).GetName), err
	case "namespace":
		if err := RequireNamespaces(ctx, c); err != nil {
			return nil, err
		}
		res, err := c.Namespaces().List(ctx, &apiv1.ListNamespacesRequest{})
		return Distinct(res.GetNamespaces(), (*apiv1.Namespace).GetName), err
	case "provider":
		res, err := c.Providers().List(ctx, &apiv1.ListProvidersRequest{})
		return Distinct(res.GetProviders(), (*apiv1.Provider).GetName), err
	case "role":
		res, err := c.Access().ListRoles(ctx, &apiv1.ListRolesRequest{})
		return Distinct(res.GetRoles(), (*apiv1.Role).GetName), err
	case "token":
		res, err := c.Access().ListTokens(ctx, &apiv1.ListTokensRequest{})
		return Distinct(res.GetTokens(), (*apiv1.Token).GetId), err
	}
	return nil, fmt.Errorf("cannot list the kind %s", noun)
}

func scheduleNames(ctx context.Context, c *pawl.Client) (names []string, _ error) {
	for req := new(apiv1.ListSchedulesRequest); ; {
		res, err := c.Schedules().List(ctx, req)
		names = append(names, Distinct(res.GetSchedules(), (*apiv1.Schedule).GetName)...)
		if req.Cursor = res.GetNext(); req.Cursor == "" {
			return names, err
		}
	}
}

// Distinct returns the text of each item, sorted and without duplicates.
func Distinct[T any](items []T, text func(T) string) []string {
	out := make([]string, len(items))
	for i, item := range items {
		out[i] = text(item)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// FullStatus returns the cluster's status. It refuses a restricted status, in which all members would appear to be down.
func FullStatus(ctx context.Context, c *pawl.Client) (*apiv1.ClusterStatusResponse, error) {
	res, err := c.Cluster().Status(ctx, &apiv1.ClusterStatusRequest{})
	if res.GetRestricted() && (IsOtherNamespace(c.Namespace()) || IsOtherNamespace(c.ReportedNamespace())) {
		return nil, Refusalf("permission_denied", "the cluster status needs the permission cluster.read, which only a role in the namespace default gives")
	}
	if res.GetRestricted() {
		return nil, Refusalf("permission_denied", "the cluster status needs the permission cluster.read; the role monitor has it")
	}
	return res, err
}

// HasFeature reports whether all nodes support a feature.
func HasFeature(ctx context.Context, c *pawl.Client, feature string) (bool, error) {
	res, err := c.Functions().Features(ctx, &apiv1.ListFeaturesRequest{})
	if refusal, ok := errors.AsType[*pawl.Error](err); ok && refusal.Code == "unimplemented" {
		return false, nil
	}
	return slices.Contains(res.GetFeatures(), feature), err
}

// RequireFeature refuses a flag that is used although some nodes lack its feature.
func RequireFeature(ctx context.Context, c *pawl.Client, used bool, feature, flag string) error {
	if !used {
		return nil
	}
	has, err := HasFeature(ctx, c, feature)
	if err == nil && !has {
		return Refusalf(string(fsm.Conflict), "%s: is unavailable until all nodes are upgraded", flag)
	}
	return err
}
