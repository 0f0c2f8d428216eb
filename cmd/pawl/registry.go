package main

import (
	"context"
	"fmt"
	"slices"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// registeredNames returns the names of a cluster's resources of one kind. noun is the kind's command group.
func registeredNames(ctx context.Context, c *pawl.Client, noun string) ([]string, error) {
	switch noun {
	case "definition":
		res, err := c.Definitions().List(ctx, &apiv1.ListDefinitionsRequest{})
		return distinct(res.GetDefinitions(), (*apiv1.Definition).GetName), err
	case "task type":
		res, err := c.Definitions().ListTaskTypes(ctx, &apiv1.ListTaskTypesRequest{})
		return distinct(res.GetTaskTypes(), (*apiv1.TaskType).GetName), err
	case "policy":
		res, err := c.Policies().List(ctx, &apiv1.ListPoliciesRequest{})
		return distinct(res.GetPolicies(), (*apiv1.Policy).GetName), err
	case "queue":
		res, err := c.Queues().List(ctx, &apiv1.ListQueuesRequest{})
		return distinct(res.GetQueues(), (*apiv1.Queue).GetName), err
	case "schema":
		res, err := c.Schemas().List(ctx, &apiv1.ListSchemasRequest{})
		return distinct(res.GetSchemas(), (*apiv1.Schema).GetName), err
	case "integration":
		res, err := c.Integrations().List(ctx, &apiv1.ListIntegrationsRequest{})
		return distinct(res.GetIntegrations(), (*apiv1.Integration).GetName), err
	case "handler":
		res, err := c.Events().ListHandlers(ctx, &apiv1.ListHandlersRequest{})
		return distinct(res.GetHandlers(), (*apiv1.EventHandler).GetName), err
	case "event":
		res, err := c.Events().ListHandlers(ctx, &apiv1.ListHandlersRequest{})
		return distinct(res.GetHandlers(), (*apiv1.EventHandler).GetEvent), err
	case "handler webhook":
		res, err := c.Events().ListWebhooks(ctx, &apiv1.ListWebhooksRequest{})
		return distinct(res.GetWebhooks(), (*apiv1.Webhook).GetName), err
	case "listener":
		res, err := c.Listeners().List(ctx, &apiv1.ListListenersRequest{})
		return distinct(res.GetListeners(), (*apiv1.Listener).GetName), err
	case "sink":
		res, err := c.Listeners().List(ctx, &apiv1.ListListenersRequest{})
		return distinct(append(res.GetListeners(), res.GetSinks()...), (*apiv1.Listener).GetSink), err
	case "secret":
		res, err := c.Settings().ListSecrets(ctx, &apiv1.ListSecretsRequest{})
		return distinct(res.GetSecrets(), (*apiv1.Setting).GetName), err
	case "env":
		res, err := c.Settings().ListVariables(ctx, &apiv1.ListVariablesRequest{})
		return distinct(res.GetVariables(), (*apiv1.Setting).GetName), err
	case "schedule":
		return scheduleNames(ctx, c)
	case "account":
		res, err := c.Access().ListAccounts(ctx, &apiv1.ListAccountsRequest{})
		return distinct(res.GetAccounts(), (*apiv1.Account).GetName), err
	case "provider":
		res, err := c.Providers().List(ctx, &apiv1.ListProvidersRequest{})
		return distinct(res.GetProviders(), (*apiv1.Provider).GetName), err
	case "role":
		res, err := c.Access().ListRoles(ctx, &apiv1.ListRolesRequest{})
		return distinct(res.GetRoles(), (*apiv1.Role).GetName), err
	case "token":
		res, err := c.Access().ListTokens(ctx, &apiv1.ListTokensRequest{})
		return distinct(res.GetTokens(), (*apiv1.Token).GetId), err
	}
	return nil, fmt.Errorf("cannot list the kind %s", noun)
}

func scheduleNames(ctx context.Context, c *pawl.Client) (names []string, _ error) {
	for req := new(apiv1.ListSchedulesRequest); ; {
		res, err := c.Schedules().List(ctx, req)
		names = append(names, distinct(res.GetSchedules(), (*apiv1.Schedule).GetName)...)
		if req.Cursor = res.GetNext(); req.Cursor == "" {
			return names, err
		}
	}
}

// distinct returns the text of each item, sorted and without duplicates.
func distinct[T any](items []T, text func(T) string) []string {
	out := make([]string, len(items))
	for i, item := range items {
		out[i] = text(item)
	}
	slices.Sort(out)
	return slices.Compact(out)
}
