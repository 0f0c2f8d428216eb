package registry

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/transport/document"
)

// NewSchedule returns the command "pawl schedule".
func NewSchedule(g *cli.Globals) *cobra.Command {
	return cli.NewGroup("schedule", "Manage cron schedules that start executions", "  pawl schedule put nightly.json\n  pawl schedule next nightly", nil,
		newSchedulePut(g), newScheduleGet(g), newScheduleList(g), newScheduleDelete(g), newSchedulePause(g), newScheduleResume(g),
		newScheduleRun(g), newScheduleNext(g), newScheduleRuns(g))
}

func newSchedulePut(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "put FILE", Short: "Register or replace a schedule",
		Example: "  pawl schedule put nightly.json", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			source, err := cli.ReadDocument(cmd, args[0])
			if err != nil {
				return err
			}
			req := &apiv1.PutScheduleRequest{Source: source}
			return g.Change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Schedules().Put(ctx, req)
				if err != nil {
					return err
				}
				warnOfIdle(ctx, g, cmd, c, []byte(source))
				return cli.PrintResult(g, cmd, res, "registered")
			})
		},
	})
}

// warnOfIdle tells people when a schedule that was just registered will start nothing.
func warnOfIdle(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client, source []byte) {
	_ = g.WithTimeout(ctx, func(ctx context.Context) error {
		if idle := idleSchedule(ctx, c, source); idle != "" {
			fmt.Fprintln(cmd.ErrOrStderr(), "warning: "+idle)
		}
		return nil
	})
}

// idleSchedule says why a schedule will start nothing as things are, "" when it may or when
// that cannot be found out.
func idleSchedule(ctx context.Context, c *pawl.Client, source []byte) string {
	raw, err := document.JSON(source)
	if err != nil {
		return ""
	}
	s, _ := def.ParseSchedule(raw)
	if s == nil {
		return ""
	}
	if now, err := c.Schedules().Get(ctx, &apiv1.GetScheduleRequest{Name: s.Name}); err == nil && now.Schedule.Paused && !s.Paused {
		return staysPaused(s.Name)
	}
	if next, err := c.Schedules().Next(ctx, &apiv1.NextRunsRequest{Source: string(raw), Count: 1}); err == nil && len(next.Runs) == 0 {
		return "schedule " + s.Name + " has no future run times"
	}
	if s.Start.Plan != nil {
		return ""
	}
	_, err = c.Definitions().Get(ctx, &apiv1.GetDefinitionRequest{Name: s.Start.Name, Version: s.Start.Version})
	if !errors.Is(err, pawl.ErrNotFound) {
		return ""
	}
	return "schedule " + s.Name + " starts a definition that is not registered, so its runs will fail: " + s.Start.Name
}

func staysPaused(name string) string {
	return "schedule " + name + " is paused, although its document does not say so; resume it with `pawl schedule resume " + name + "`"
}

func newScheduleGet(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "get NAME", Short: "Show a schedule as it was registered", Example: "  pawl schedule get nightly", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Schedules().Get(ctx, &apiv1.GetScheduleRequest{Name: args[0]})
				if err != nil {
					return err
				}
				if s, _ := def.ParseSchedule([]byte(res.Schedule.Source)); s != nil && res.Schedule.Paused && !s.Paused {
					fmt.Fprintln(cmd.ErrOrStderr(), "warning: "+staysPaused(s.Name))
				}
				return cli.PrintSource(g, cmd, res, res.Schedule.Source)
			})
		},
	}
}

func newScheduleList(g *cli.Globals) *cobra.Command {
	var limit int32
	var cursor string
	c := &cobra.Command{
		Use: "list", Short: "List schedules", Aliases: []string{"ls"}, Example: "  pawl schedule list -o json", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Schedules().List(ctx, &apiv1.ListSchedulesRequest{Limit: limit, Cursor: cursor})
				if err != nil {
					return err
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				t := cli.NewTable(cmd.OutOrStdout(), "NAME", "NEXT", "PAUSED", "REASON")
				for _, x := range res.Schedules {
					t.Row(x.Name, cli.TimeText(x.NextRun), cli.YesNo(x.Paused), x.PausedReason)
				}
				return t.Flush()
			})
		},
	}
	c.Flags().Int32Var(&limit, "limit", 0, "maximum number of results; 0 means 100")
	c.Flags().StringVar(&cursor, "cursor", "", "cursor from the previous page")
	return c
}

func newScheduleDelete(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "delete NAME", Short: "Delete a schedule; its running executions continue", Example: "  pawl schedule delete nightly", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.DeleteScheduleRequest{Name: args[0]}
			return g.Change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Schedules().Delete(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, "deleted")
			})
		},
	})
}

func newSchedulePause(g *cli.Globals) *cobra.Command {
	var reason string
	c := &cobra.Command{
		Use: "pause NAME", Short: "Pause a schedule", Example: "  pawl schedule pause nightly --reason holidays", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.PauseScheduleRequest{Name: args[0], Reason: reason}
			return g.Change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Schedules().Pause(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, "paused")
			})
		},
	}
	c.Flags().StringVar(&reason, "reason", "", "reason to show with the paused schedule")
	return cli.WithDryRun(c)
}

func newScheduleResume(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "resume NAME", Short: "Resume a paused schedule at its next run time", Example: "  pawl schedule resume nightly", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.ResumeScheduleRequest{Name: args[0]}
			return g.Change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Schedules().Resume(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, "resumed")
			})
		},
	})
}

func newScheduleRun(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "run NAME", Short: "Start a schedule's execution now", Example: "  pawl schedule run nightly", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.RunScheduleRequest{Name: args[0]}
			return g.Change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Schedules().Run(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, res.ExecutionId)
			})
		},
	})
}

func newScheduleNext(g *cli.Globals) *cobra.Command {
	var count int32
	var file string
	c := &cobra.Command{
		Use: "next [NAME]", Short: "Show the next run times of a schedule or a schedule file",
		Example: "  pawl schedule next nightly --count 10\n  pawl schedule next --file nightly.json", Args: cli.WantArgs(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.NextRunsRequest{Count: count}
			if (file == "") == (len(args) == 0) {
				return cli.Usagef("pass either a schedule name or --file")
			}
			if file == "" {
				req.Name = args[0]
			} else {
				var err error
				if req.Source, err = cli.ReadDocument(cmd, file); err != nil {
					return err
				}
			}
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Schedules().Next(ctx, req)
				if err != nil {
					return err
				}
				if req.Name != "" {
					warnIfSchedulePaused(ctx, cmd, c, req.Name)
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				t := cli.NewTable(cmd.OutOrStdout(), "TIME", "EXPRESSION", "ZONE")
				for _, x := range res.Runs {
					t.Row(cli.TimeText(x.Time), x.CronExpression, x.ZoneId)
				}
				return t.Flush()
			})
		},
	}
	c.Flags().Int32Var(&count, "count", 0, "number of run times; 0 means 5")
	c.Flags().StringVar(&file, "file", "", "file with a schedule, which need not be registered")
	return c
}

// warnIfSchedulePaused ignores a failed read, because the run times are valid without the warning.
func warnIfSchedulePaused(ctx context.Context, cmd *cobra.Command, c *pawl.Client, name string) {
	if res, _ := c.Schedules().Get(ctx, &apiv1.GetScheduleRequest{Name: name}); res.GetSchedule().GetPaused() {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s is paused, so these runs start only after `pawl schedule resume`\n", name)
	}
}

func newScheduleRuns(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "runs NAME", Short: "Show the recent runs of a schedule, newest first", Example: "  pawl schedule runs nightly", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Schedules().Runs(ctx, &apiv1.ListRunsRequest{Name: args[0]})
				if err != nil {
					return err
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				t := cli.NewTable(cmd.OutOrStdout(), "SCHEDULED", "EXECUTED", "STATE", "EXECUTION", "REASON")
				for _, x := range res.Runs {
					t.Row(cli.TimeText(x.Scheduled), cli.TimeText(x.Executed), x.State.String(), x.ExecutionId, x.Reason)
				}
				return t.Flush()
			})
		},
	}
}
