package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

func newDefinition(g *globals) *cobra.Command {
	return group("definition", "Manage workflow definitions and task types",
		"  pawl definition apply order.json tasks.json", []string{"def"},
		newDefinitionApply(g), newDefinitionGet(g), newDefinitionList(g), newDefinitionDelete(g), newDefinitionValidate(g), newDefinitionTest(g),
		newHistory(g, def.ShapeTaskType), newRollback(g, def.ShapeTaskType), newDefinitionTriggers(g))
}

func newDefinitionGet(g *globals) *cobra.Command {
	var number int32
	var taskType bool
	c := &cobra.Command{
		Use: "get NAME", Short: "Show a definition as it was registered",
		Example: "  pawl definition get order --version 2\n  pawl definition get charge_card --task-type",
		Args:    wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if number < 0 {
				return usagef("version: %d is negative; use 0 for the latest version", number)
			}
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				if taskType {
					res, err := c.Definitions().GetTaskType(ctx, &apiv1.GetTaskTypeRequest{Name: args[0]})
					if err != nil {
						return err
					}
					return printSource(g, cmd, res, res.TaskType.Source)
				}
				res, err := c.Definitions().Get(ctx, &apiv1.GetDefinitionRequest{Name: args[0], Version: number})
				if err != nil {
					return err
				}
				return printSource(g, cmd, res, res.Definition.Source)
			})
		},
	}
	c.Flags().Int32Var(&number, "version", 0, "version to show; 0 means the latest")
	c.Flags().BoolVar(&taskType, "task-type", false, "treat NAME as a task type")
	return c
}

func newDefinitionDelete(g *globals) *cobra.Command {
	var number int32
	var taskType bool
	var reason string
	c := &cobra.Command{
		Use: "delete NAME", Short: "Delete a definition version or a task type; running executions continue",
		Example: "  pawl definition delete order --version 1\n  pawl definition delete charge_card --task-type", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if number < 0 || taskType == (number > 0) {
				return usagef("version: pass --version with the version to delete, or --task-type to delete a task type")
			}
			if taskType {
				return deleteTaskType(g, cmd, &apiv1.DeleteTaskTypeRequest{Name: args[0], Reason: reason})
			}
			if reason != "" {
				return usagef("reason: needs --task-type, because workflow definitions have no revisions")
			}
			req := &apiv1.DeleteDefinitionRequest{Name: args[0], Version: number}
			return g.change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Definitions().Delete(ctx, req)
				if err != nil {
					return err
				}
				return done(g, cmd, res, "deleted")
			})
		},
	}
	c.Flags().Int32Var(&number, "version", 0, "version to delete")
	c.Flags().BoolVar(&taskType, "task-type", false, "treat NAME as a task type")
	c.Flags().StringVar(&reason, "reason", "", "reason for the deletion of a task type, stored with the revision")
	return withDryRun(c)
}

func deleteTaskType(g *globals, cmd *cobra.Command, req *apiv1.DeleteTaskTypeRequest) error {
	return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
		if isDryRun(cmd) {
			return rehearseTaskTypeDeletion(ctx, g, cmd, c, req)
		}
		res, err := c.Definitions().DeleteTaskType(ctx, req)
		if err != nil {
			return err
		}
		return done(g, cmd, res, "deleted")
	})
}

func printSource(g *globals, cmd *cobra.Command, message any, source string) error {
	if g.json() {
		return printJSON(cmd, message)
	}
	_, err := fmt.Fprintln(cmd.OutOrStdout(), source)
	return err
}

func newDefinitionList(g *globals) *cobra.Command {
	var taskTypes bool
	c := &cobra.Command{
		Use: "list", Short: "List workflow definitions or task types", Aliases: []string{"ls"},
		Example: "  pawl definition list\n  pawl definition list --task-types -o json", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				if taskTypes {
					return listTaskTypes(ctx, g, cmd, c)
				}
				res, err := c.Definitions().List(ctx, &apiv1.ListDefinitionsRequest{})
				if err != nil || g.json() {
					return errors.Join(err, printIf(err == nil, cmd, res))
				}
				t := newTable(cmd.OutOrStdout(), "NAME", "VERSION", "CREATED", "UPDATED")
				for _, d := range res.Definitions {
					t.row(d.Name, strconv.Itoa(int(d.Version)), when(d.Created), when(d.Updated))
				}
				return t.flush()
			})
		},
	}
	c.Flags().BoolVar(&taskTypes, "task-types", false, "list task types instead of workflow definitions")
	return c
}

func listTaskTypes(ctx context.Context, g *globals, cmd *cobra.Command, c *pawl.Client) error {
	res, err := c.Definitions().ListTaskTypes(ctx, &apiv1.ListTaskTypesRequest{})
	if err != nil || g.json() {
		return errors.Join(err, printIf(err == nil, cmd, res))
	}
	t := newTable(cmd.OutOrStdout(), "NAME", "CREATED", "UPDATED", "REVISION")
	for _, d := range res.TaskTypes {
		t.row(d.Name, when(d.Created), when(d.Updated), limited(d.Revision > 0, strconv.Itoa(int(d.Revision))))
	}
	return t.flush()
}

func printIf(do bool, cmd *cobra.Command, v any) error {
	if !do {
		return nil
	}
	return printJSON(cmd, v)
}
