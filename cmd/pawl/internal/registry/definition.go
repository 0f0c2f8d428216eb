package registry

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// NewDefinition returns the command "pawl definition".
func NewDefinition(g *cli.Globals) *cobra.Command {
	return cli.NewGroup("definition", "Manage workflow definitions and task types",
		"  pawl definition apply order.json tasks.json", []string{"def"},
		newDefinitionApply(g), newDefinitionGet(g), newDefinitionList(g), newDefinitionDelete(g), newDefinitionValidate(g), newDefinitionTest(g),
		newHistory(g, def.ShapeTaskType), newRollback(g, def.ShapeTaskType), newDefinitionTriggers(g))
}

func newDefinitionGet(g *cli.Globals) *cobra.Command {
	var number int32
	var taskType bool
	step := new(apiv1.GetTaskTypeRequest)
	c := &cobra.Command{
		Use: "get NAME", Short: "Show a definition as it was registered, or the options of a step",
		Long: `Show a workflow definition or a task type as it was registered.

Each build has its own step options, which are not registered as a task type.
--effective shows the options that apply to a step: a task type that was applied
as a document, or else the options in the code of the current build.`,
		Example: "  pawl definition get order --version 2\n  pawl definition get charge_card --task-type --effective",
		Args:    cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if number < 0 {
				return cli.Usagef("version: %d is negative; use 0 for the latest version", number)
			}
			if step.Name = args[0]; !taskType && (step.Effective || step.Build != "") {
				return cli.Usagef("task-type: --effective and --build need --task-type")
			}
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				if taskType {
					return printTaskType(ctx, g, cmd, c, step)
				}
				res, err := c.Definitions().Get(ctx, &apiv1.GetDefinitionRequest{Name: args[0], Version: number})
				if err != nil {
					return err
				}
				return cli.PrintSource(g, cmd, res, res.Definition.Source)
			})
		},
	}
	c.Flags().Int32Var(&number, "version", 0, "version to show; 0 means the latest")
	c.Flags().BoolVar(&taskType, "task-type", false, "treat NAME as a task type")
	c.Flags().BoolVar(&step.Effective, "effective", false, "show the options that apply to the step, including those in a build's code")
	c.Flags().StringVar(&step.Build, "build", "", "show the options that apply to the step on this build")
	return c
}

func newDefinitionDelete(g *cli.Globals) *cobra.Command {
	var number int32
	var taskType bool
	var reason string
	c := &cobra.Command{
		Use: "delete NAME", Short: "Delete a definition version or a task type; running executions continue",
		Example: "  pawl definition delete order --version 1\n  pawl definition delete charge_card --task-type", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if number < 0 || taskType == (number > 0) {
				return cli.Usagef("version: pass --version with the version to delete, or --task-type to delete a task type")
			}
			if taskType {
				return deleteTaskType(g, cmd, &apiv1.DeleteTaskTypeRequest{Name: args[0], Reason: reason})
			}
			if reason != "" {
				return cli.Usagef("reason: needs --task-type, because workflow definitions have no revisions")
			}
			req := &apiv1.DeleteDefinitionRequest{Name: args[0], Version: number}
			return g.Change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Definitions().Delete(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, "deleted")
			})
		},
	}
	c.Flags().Int32Var(&number, "version", 0, "version to delete")
	c.Flags().BoolVar(&taskType, "task-type", false, "treat NAME as a task type")
	c.Flags().StringVar(&reason, "reason", "", "reason for the deletion of a task type, stored with the revision")
	return cli.WithDryRun(c)
}

func deleteTaskType(g *cli.Globals, cmd *cobra.Command, req *apiv1.DeleteTaskTypeRequest) error {
	return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
		if cli.IsDryRun(cmd) {
			return rehearseTaskTypeDeletion(ctx, g, cmd, c, req)
		}
		res, err := c.Definitions().DeleteTaskType(ctx, req)
		if err != nil {
			return err
		}
		return cli.PrintResult(g, cmd, res, "deleted")
	})
}

func newDefinitionList(g *cli.Globals) *cobra.Command {
	var taskTypes bool
	c := &cobra.Command{
		Use: "list", Short: "List workflow definitions or task types", Aliases: []string{"ls"},
		Example: "  pawl definition list\n  pawl definition list --task-types -o json", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				if taskTypes {
					return listTaskTypes(ctx, g, cmd, c)
				}
				res, err := c.Definitions().List(ctx, &apiv1.ListDefinitionsRequest{})
				if err != nil || g.JSON() {
					return errors.Join(err, cli.PrintJSONIf(err == nil, cmd, res))
				}
				t := cli.NewTable(cmd.OutOrStdout(), "NAME", "VERSION", "CREATED", "UPDATED")
				for _, d := range res.Definitions {
					t.Row(d.Name, strconv.Itoa(int(d.Version)), cli.TimeText(d.Created), cli.TimeText(d.Updated))
				}
				return t.Flush()
			})
		},
	}
	c.Flags().BoolVar(&taskTypes, "task-types", false, "list task types instead of workflow definitions")
	return c
}

func listTaskTypes(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client) error {
	res, err := c.Definitions().ListTaskTypes(ctx, &apiv1.ListTaskTypesRequest{})
	if err != nil || g.JSON() {
		return errors.Join(err, cli.PrintJSONIf(err == nil, cmd, res))
	}
	t := cli.NewTable(cmd.OutOrStdout(), "NAME", "CREATED", "UPDATED", "REVISION")
	for _, d := range res.TaskTypes {
		t.Row(d.Name, cli.TimeText(d.Created), cli.TimeText(d.Updated), cli.TextOrDash(d.Revision > 0, strconv.Itoa(int(d.Revision))))
	}
	return t.Flush()
}

func newDefinitionTriggers(g *cli.Globals) *cobra.Command {
	var reset string
	c := &cobra.Command{
		Use: "triggers NAME", Short: "List the triggers that a function declares, or reset one",
		Long: `List the cron and event triggers that a function declares in code. Each is a
schedule or an event handler named FUNCTION.TRIGGER. Deployments keep an
operator's edit, pause or deletion. --reset undoes an edit or a deletion; a
paused schedule stays paused.`,
		Example: "  pawl definition triggers report\n  pawl definition triggers report --reset nightly", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Functions().Triggers(ctx, &apiv1.ListTriggersRequest{Name: args[0]})
				if err != nil {
					return err
				}
				if !cmd.Flag("reset").Changed {
					return printTriggers(g, cmd, res)
				}
				i := slices.IndexFunc(res.Triggers, func(t *apiv1.DeclaredTrigger) bool { return t.Name == reset && !t.Removed })
				switch {
				case i < 0:
					return cli.Refusalf(string(fsm.NotFound), "function %q does not declare the trigger %q", args[0], reset)
				case cli.IsDryRun(cmd):
					return cli.PrintDryRun(g, cmd, fmt.Sprintf("restore the declared version of %s.%s, which is %s", args[0], reset, res.Triggers[i].State))
				}
				return resetTrigger(ctx, g, cmd, c, res.Triggers[i])
			})
		},
	}
	c.Flags().StringVar(&reset, "reset", "", "restore this trigger as the code declares it")
	return cli.WithDryRun(c)
}

func printTriggers(g *cli.Globals, cmd *cobra.Command, res *apiv1.ListTriggersResponse) error {
	if g.Answer = res; g.JSON() {
		return cli.PrintJSON(cmd, res)
	}
	table := cli.NewTable(cmd.OutOrStdout(), "TRIGGER", "KIND", "STATE")
	for _, t := range res.Triggers {
		state := t.State.String()
		if t.Removed {
			state += ", no longer in the code"
		}
		table.Row(t.Name, t.Kind, state)
	}
	return table.Flush()
}

func resetTrigger(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client, t *apiv1.DeclaredTrigger) error {
	if t.Kind == "event" {
		res, err := c.Events().PutHandler(ctx, &apiv1.PutHandlerRequest{Source: t.Source})
		if err != nil {
			return err
		}
		return cli.PrintResult(g, cmd, res, "reset")
	}
	res, err := c.Schedules().Put(ctx, &apiv1.PutScheduleRequest{Source: t.Source})
	if err != nil {
		return err
	}
	warnOfIdle(ctx, g, cmd, c, []byte(t.Source))
	return cli.PrintResult(g, cmd, res, "reset")
}
