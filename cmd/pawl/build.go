package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

func newBuild(g *globals) *cobra.Command {
	return group("build", "Promote, list and retire the builds of applications",
		"  pawl build promote shop/4f2a --percent 5\n  pawl build promote shop/4f2a\n  pawl build wait shop/91c0", nil,
		newBuildList(g),
		newBuildWake(g),
		newBuildPromote(g),
		newBuildDrain(g),
		newBuildWait(g),
		newBuildDelete(g),
	)
}

// callBuilds is like call, but first checks that the cluster supports builds. A call of an unknown service would time out.
func (g *globals) callBuilds(cmd *cobra.Command, f func(ctx context.Context, c *pawl.Client) error) error {
	return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
		if err := requireFeature(ctx, c, true, "builds", "build"); err != nil {
			return err
		}
		return f(ctx, c)
	})
}

func newBuildList(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "list [APPLICATION]", Short: "List builds with their share, open work and workers", Aliases: []string{"ls"},
		Long: `List builds, newest first within each application. SHARE is the percentage of
new executions. OPEN counts open executions, and TASKS the open tasks in the
build's queues. FAILED and MEAN are the failure rate and the mean duration of
its executions since the latest canary began. APPLICATION/none stands for the
workers without a build.`,
		Example: "  pawl build list\n  pawl build list shop -o json", Args: wantArgs(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.callBuilds(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Builds().List(ctx, &apiv1.ListBuildsRequest{Application: strings.Join(args, "")})
				switch {
				case err != nil:
					return err
				case g.json():
					return printJSON(cmd, res)
				case len(res.Builds) == 0:
					fmt.Fprintln(cmd.ErrOrStderr(), "no builds found; start a worker with PAWL_BUILD=APPLICATION/ID")
				case len(res.Unreached) > 0:
					fmt.Fprintln(cmd.ErrOrStderr(), "warning: these nodes did not report their workers: "+strings.Join(res.Unreached, ", "))
				}
				return printBuilds(cmd.OutOrStdout(), res.Builds)
			})
		},
	}
}

func printBuilds(out io.Writer, builds []*apiv1.Build) error {
	t := newTable(out, "BUILD", "STATUS", "SHARE", "OPEN", "TASKS", "WORKERS", "FAILED", "MEAN")
	for _, b := range builds {
		recent := b.GetRecent()
		mean := time.Duration(recent.GetMeanDurationMillis()) * time.Millisecond
		if mean > time.Minute {
			mean = mean.Round(time.Second)
		}
		t.row(b.Name, b.Status.String(), fmt.Sprintf("%d%%", b.Percent), fmt.Sprint(b.OpenExecutions), fmt.Sprint(b.OpenTasks), fmt.Sprint(len(b.Workers)),
			limited(recent.GetCompleted()+recent.GetFailed() > 0, fmt.Sprintf("%.1f%%", 100*recent.GetFailureRate())), limited(recent.GetCompleted() > 0, mean.String()))
	}
	if err := t.flush(); err != nil {
		return err
	}
	return printWakers(out, builds)
}

func newBuildPromote(g *globals) *cobra.Command {
	req := &apiv1.PromoteBuildRequest{Percent: new(int32)}
	c := &cobra.Command{
		Use: "promote BUILD", Short: "Send new executions to a build: a canary, a release or a rollback",
		Long: `Make a build the current build of its application, and apply its triggers and
tools. This also ends a canary. To roll back, promote the older build.
Open executions stay on the build that started them.

With --percent, the build becomes the canary, and no setting changes.`,
		Example: "  pawl build promote shop/4f2a --percent 5\n  pawl build promote shop/4f2a", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if *req.Percent < 0 || *req.Percent > 100 {
				return usagef("percent: must be from 0 to 100")
			}
			req.Name, req.DryRun = args[0], isDryRun(cmd)
			return g.callBuilds(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Builds().Promote(ctx, req)
				if err != nil {
					return err
				}
				return printPromotion(g, cmd, req, res)
			})
		},
	}
	c.Flags().Int32Var(req.Percent, "percent", 100, "percentage of new executions; 0 ends the build's canary")
	c.Flags().BoolVar(&req.Force, "force", false, "promote the build even if it lacks workers, has a failing endpoint or removes a name that is in use; that work then waits")
	c.Flags().BoolVar(&req.Take, "take", false, "take over the function and step names that another application or program serves")
	return withDryRun(c)
}

func printPromotion(g *globals, cmd *cobra.Command, req *apiv1.PromoteBuildRequest, res *apiv1.PromoteBuildResponse) error {
	if req.DryRun || !g.json() {
		for _, warning := range res.Warnings {
			fmt.Fprintln(cmd.ErrOrStderr(), "warning: "+inLine(warning))
		}
	}
	share := fmt.Sprintf("%d%% of the new executions of %s", req.GetPercent(), res.Build.GetApplication())
	if req.DryRun {
		return printDryRun(g, cmd, "send "+share+" to "+req.Name)
	}
	lines := []string{req.Name + " now receives " + share}
	for _, name := range res.Replaced {
		lines = append(lines, fmt.Sprintf(`keep the workers of %s running until "pawl build wait %[1]s" returns`, name))
	}
	return done(g, cmd, res, strings.Join(lines, "\n"))
}

func newBuildDelete(g *globals) *cobra.Command {
	return withDryRun(&cobra.Command{
		Use: "delete BUILD", Short: "Delete a build that has no open work", Example: "  pawl build delete shop/91c0", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.callBuilds(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Builds().Delete(ctx, &apiv1.DeleteBuildRequest{Name: args[0], DryRun: isDryRun(cmd)})
				if err != nil {
					return err
				}
				if isDryRun(cmd) {
					return printDryRun(g, cmd, "delete build "+args[0])
				}
				return done(g, cmd, res, "deleted")
			})
		},
	})
}

func buildOffers(ctx context.Context, c *pawl.Client, _ *completing) []string {
	res, _ := c.Builds().List(ctx, &apiv1.ListBuildsRequest{})
	return distinct(res.GetBuilds(), (*apiv1.Build).GetName)
}
