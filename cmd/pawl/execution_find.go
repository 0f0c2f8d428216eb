package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/fsm/query"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// executionStatuses lists all statuses, those of open executions first.
var executionStatuses = []string{"RUNNING", "PAUSED", "COMPLETED", "FAILED", "TIMED_OUT", "TERMINATED"}

// queryLiteral quotes text as a query value that matches only this text.
func queryLiteral(text string) string {
	return "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`, `*`, `\*`).Replace(text) + "'"
}

func keyIs(key string) string { return "idempotencyKey = " + queryLiteral(key) }

// newestExecution returns the first result of a query, or nil. An empty definition matches all definitions.
func newestExecution(ctx context.Context, c *pawl.Client, definition, condition string) (*apiv1.Execution, error) {
	req := &apiv1.ListExecutionsRequest{Definition: definition, Query: condition, Limit: 1}
	for {
		res, err := c.Executions().List(ctx, req)
		if len(res.GetExecutions()) > 0 {
			return res.Executions[0], nil
		}
		if req.Cursor = res.GetNext(); req.Cursor == "" { // otherwise the search stopped at its budget
			return nil, err
		}
	}
}

// warnOfEmptyList warns about names in a search that look mistyped. They are not errors: Conductor accepts
// any status in a query, and executions outlive their definition.
func warnOfEmptyList(ctx context.Context, cmd *cobra.Command, c *pawl.Client, req *apiv1.ListExecutionsRequest) {
	warnOfUnknownDefinition(ctx, cmd, c, req.Definition)
	tree, _ := query.Parse(req.Query) // the cluster has accepted the query
	for nodes := []query.Node{tree}; len(nodes) > 0; nodes = append(nodes[1:], nodes[0].Kids...) {
		for _, v := range nodes[0].Values {
			exact := !v.Wild() && nodes[0].Op != query.StartsWith
			if exact && strings.EqualFold(nodes[0].Field, "status") && !slices.Contains(executionStatuses, strings.ToUpper(v.Text)) {
				fmt.Fprintf(cmd.ErrOrStderr(), "warning: %q is not a status; the statuses are %s\n", v.Text, strings.Join(executionStatuses, ", "))
			}
		}
	}
}

// warnOfUnknownDefinition warns about a name that is probably mistyped. It does nothing for an empty name.
func warnOfUnknownDefinition(ctx context.Context, cmd *cobra.Command, c *pawl.Client, name string) {
	if name == "" {
		return
	}
	if _, err := c.Definitions().Get(ctx, &apiv1.GetDefinitionRequest{Name: name}); errors.Is(err, pawl.ErrNotFound) {
		names, _ := registeredNames(ctx, c, "definition") // only for a hint
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: no definition %q is registered%s\n", name, didYouMean(name, names))
	}
}
