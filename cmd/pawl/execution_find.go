package main

import (
	"cmp"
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

// executionStatuses has those of open executions first.
var executionStatuses = []string{"RUNNING", "PAUSED", "COMPLETED", "FAILED", "TIMED_OUT", "TERMINATED"}

// queryLiteral is a value in a query that stands for this text alone.
func queryLiteral(text string) string {
	return "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`, `*`, `\*`).Replace(text) + "'"
}

func keyIs(key string) string { return "idempotencyKey = " + queryLiteral(key) }

// newestExecution gives the first that a query finds, nil when there is none. An empty definition
// stands for all.
func newestExecution(ctx context.Context, c *pawl.Client, definition, condition string) (*apiv1.Execution, error) {
	req := &apiv1.ListExecutionsRequest{Definition: definition, Query: condition, Limit: 1}
	for {
		res, err := c.Executions().List(ctx, req)
		if len(res.GetExecutions()) > 0 {
			return res.Executions[0], nil
		}
		if req.Cursor = res.GetNext(); req.Cursor == "" { // else the search was cut short at its budget
			return nil, err
		}
	}
}

// oneExecution is how a command is told of an execution: by its id, or by its key.
type oneExecution struct{ key, definition string }

func (o *oneExecution) flags(c *cobra.Command) {
	c.Flags().StringVar(&o.key, "key", "", "the newest execution with this idempotency key, instead of an id")
	c.Flags().StringVar(&o.definition, "definition", "", "with --key: the definition, when several have the key")
	c.Args = func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) > 1, (len(args) == 1) == (o.key != ""):
			return usagef("%s takes one argument, or --key; see %s --help", cmd.CommandPath(), cmd.CommandPath())
		case o.definition != "" && o.key == "":
			return usagef("definition: needs --key")
		}
		return nil
	}
}

func (o *oneExecution) id(ctx context.Context, c *pawl.Client, args []string) (string, error) {
	if len(args) == 1 {
		return args[0], nil
	}
	e, err := newestExecution(ctx, c, o.definition, keyIs(o.key))
	switch {
	case err != nil:
		return "", err
	case e == nil:
		return "", refusalf("not_found", "no execution of %s has the key %q", cmp.Or(o.definition, "any definition"), o.key)
	case o.definition != "":
		return e.Id, nil
	}
	other, err := newestExecution(ctx, c, "", keyIs(o.key)+" AND workflowType != "+queryLiteral(e.Definition))
	if other != nil {
		return "", usagef("key: executions of %s and of %s have it; choose with --definition", e.Definition, other.Definition)
	}
	return e.Id, err
}

// warnOfEmptyList tells of names in a search that look mistyped. They are no error: Conductor takes
// any status in a query, and executions outlive their definition.
func warnOfEmptyList(ctx context.Context, cmd *cobra.Command, c *pawl.Client, req *apiv1.ListExecutionsRequest) {
	warnOfUnknownDefinition(ctx, cmd, c, req.Definition)
	tree, _ := query.Parse(req.Query) // the cluster has taken it
	for nodes := []query.Node{tree}; len(nodes) > 0; nodes = append(nodes[1:], nodes[0].Kids...) {
		for _, v := range nodes[0].Values {
			exact := !v.Wild() && nodes[0].Op != query.StartsWith
			if exact && strings.EqualFold(nodes[0].Field, "status") && !slices.Contains(executionStatuses, strings.ToUpper(v.Text)) {
				fmt.Fprintf(cmd.ErrOrStderr(), "warning: %q is no status; there are %s\n", v.Text, strings.Join(executionStatuses, ", "))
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
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: no definition %q is registered\n", name)
	}
}
