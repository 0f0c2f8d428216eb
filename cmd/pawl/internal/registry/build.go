package registry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// NewBuild returns the command "pawl build".
func NewBuild(g *cli.Globals) *cobra.Command {
	return cli.NewGroup("build", "Promote, list and retire the builds of applications",
		"  pawl build promote shop/4f2a --percent 5\n  pawl build promote shop/4f2a\n  pawl build wait shop/91c0", nil,
		newBuildList(g),
		newBuildWake(g),
		newBuildPromote(g),
		newBuildDrain(g),
		newBuildWait(g),
		newBuildDelete(g),
	)
}

func newBuildList(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "list [APPLICATION]", Short: "List builds with their share, open work and workers", Aliases: []string{"ls"},
		Long: `List builds, newest first within each application. SHARE is the percentage of
new executions. OPEN counts open executions, and TASKS the open tasks in the
build's queues. FAILED and MEAN are the failure rate and the mean duration of
its finished executions since the latest canary began. PARKED counts the open
executions with a parked call, and STALLED the other stalled ones.
APPLICATION/none stands for the workers without a build. Named applications
follow, with the names that they do not own or serve.`,
		Example: "  pawl build list\n  pawl build list shop -o json", Args: cli.WantArgs(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return callBuilds(g, cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Builds().List(ctx, &apiv1.ListBuildsRequest{Application: strings.Join(args, "")})
				switch {
				case err != nil:
					return err
				case g.JSON():
					return cli.PrintJSON(cmd, res)
				case len(res.Builds)+len(res.Applications) == 0:
					fmt.Fprintln(cmd.ErrOrStderr(), "no builds found; start a worker with PAWL_BUILD=APPLICATION/ID")
				case len(res.Unreached) > 0:
					fmt.Fprintln(cmd.ErrOrStderr(), "warning: these nodes did not report their workers: "+strings.Join(res.Unreached, ", "))
				}
				err = printBuildList(cmd, res)
				printCanaryWarnings(cmd.ErrOrStderr(), res.Builds)
				return err
			})
		},
	}
}

func printBuildList(cmd *cobra.Command, res *apiv1.ListBuildsResponse) error {
	out := cli.KeepingSelection(cmd, cmd.OutOrStdout())
	if len(res.Applications) == 0 {
		return printBuilds(out, res.Builds)
	}
	if len(res.Builds) > 0 {
		if err := printBuilds(out, res.Builds); err != nil {
			return err
		}
		fmt.Fprintln(out)
	}
	return printApplications(cmd, res.Applications)
}

func printBuilds(out io.Writer, builds []*apiv1.Build) error {
	t := cli.NewTable(out, "BUILD", "STATUS", "SHARE", "OPEN", "TASKS", "WORKERS", "FAILED", "STALLED", "PARKED", "MEAN")
	for _, b := range builds {
		recent := b.GetRecent()
		mean := time.Duration(recent.GetMeanDurationMillis()) * time.Millisecond
		if mean > time.Minute {
			mean = mean.Round(time.Second)
		}
		t.Row(b.Name, b.Status.String(), fmt.Sprintf("%d%%", b.Percent), fmt.Sprint(b.OpenExecutions), fmt.Sprint(b.OpenTasks), fmt.Sprint(len(b.Workers)),
			cli.TextOrDash(recent.GetCompleted()+recent.GetFailed() > 0, fmt.Sprintf("%.1f%%", 100*recent.GetFailureRate())),
			stallCount(b, b.GetTotal().GetStalled()), stallCount(b, b.GetTotal().GetParked()), cli.TextOrDash(recent.GetCompleted() > 0, mean.String()))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	return printWakers(out, builds)
}

func stallCount(b *apiv1.Build, n int64) string {
	if b.StallsTruncated {
		return fmt.Sprintf("%d+", n)
	}
	return fmt.Sprint(n)
}

func printCanaryWarnings(out io.Writer, builds []*apiv1.Build) {
	for _, b := range builds {
		if b.Unhealthy {
			fmt.Fprintf(out, "warning: the canary %s is less healthy than the current build; to end it, run \"pawl build promote %[1]s --percent 0\"\n", b.Name)
		}
		if b.MissesOutsideCalls {
			fmt.Fprintf(out, "warning: the canary %s gets no remote step calls or JSON workflow tasks; its share applies only to new functions and jobs\n", b.Name)
		}
	}
}

func newBuildPromote(g *cli.Globals) *cobra.Command {
	req := &apiv1.PromoteBuildRequest{Percent: new(int32)}
	c := &cobra.Command{
		Use: "promote BUILD", Short: "Send new executions to a build: a canary, a release or a rollback",
		Long: `Make a build the current build of its application, and apply its triggers and
tools. This also ends a canary. To roll back, promote the older build.
Open executions stay on the build that started them.

With --percent, the build becomes the canary, and no setting changes.
For a named application, such as shop, pass --take or --release.

The command warns if more of the build's recent executions have failed, stalled
or parked than on the current build. Use --dry-run to check that first.`,
		Example: "  pawl build promote shop/4f2a --percent 5\n  pawl build promote shop/4f2a", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if *req.Percent < 0 || *req.Percent > 100 {
				return cli.Usagef("percent: must be from 0 to 100")
			}
			req.Name, req.DryRun = args[0], cli.IsDryRun(cmd)
			return callBuilds(g, cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Builds().Promote(ctx, req)
				if err != nil {
					return err
				}
				return printPromotion(g, cmd, req, res)
			})
		},
	}
	c.Flags().Int32Var(req.Percent, "percent", 100, "percentage of new executions; 0 ends the build's canary")
	c.Flags().BoolVar(&req.Force, "force", false, "promote the build even if it lacks workers, has a failing endpoint or removes a name that is in use, whose work then waits; also move the steps of open executions away from a named application")
	c.Flags().BoolVar(&req.SkipWorkerCheck, "skip-worker-check", false, "promote the build even if it lacks workers or has a failing endpoint, but still check for removed names; use it if the workers scale to zero")
	c.Flags().BoolVar(&req.Take, "take", false, "take over the function and step names that another application or program serves")
	c.Flags().StringSliceVar(&req.Release, "release", nil, "give these steps or functions back to their former owner, for example after a rollback; a named application only stops declaring them")
	return cli.WithDryRun(c)
}

func printPromotion(g *cli.Globals, cmd *cobra.Command, req *apiv1.PromoteBuildRequest, res *apiv1.PromoteBuildResponse) error {
	if req.DryRun || !g.JSON() {
		for _, warning := range res.Warnings {
			fmt.Fprintln(cmd.ErrOrStderr(), "warning: "+cli.InLine(warning))
		}
	}
	if cli.IsApplicationName(req.Name) {
		return printOwnerChange(g, cmd, req, res)
	}
	share := fmt.Sprintf("%d%% of the new executions of %s", req.GetPercent(), res.Build.GetApplication()) + cli.InNamespace(g.Namespace())
	if req.DryRun {
		return cli.PrintDryRun(g, cmd, "send "+share+" to "+req.Name)
	}
	lines := []string{req.Name + " now receives " + share}
	for _, name := range res.Replaced {
		lines = append(lines, fmt.Sprintf(`keep the workers of %s running until "pawl build wait %[1]s" returns`, name))
	}
	return cli.PrintResult(g, cmd, res, cli.KeepSelection(cmd, strings.Join(lines, "\n")))
}

func newBuildDelete(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "delete BUILD", Short: "Delete a named application, or a build that has no open work", Example: "  pawl build delete shop/91c0", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return callBuilds(g, cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Builds().Delete(ctx, &apiv1.DeleteBuildRequest{Name: args[0], DryRun: cli.IsDryRun(cmd)})
				if err != nil {
					return err
				}
				planned, done := "delete build "+args[0], "deleted"
				if cli.IsApplicationName(args[0]) {
					planned, done = "delete the named application "+args[0], "deleted; unnamed workers continue its executions"
				}
				if cli.IsDryRun(cmd) {
					return cli.PrintDryRun(g, cmd, planned)
				}
				return cli.PrintResult(g, cmd, res, done)
			})
		},
	})
}

// BuildOffers returns the names of the cluster's builds, and of its named applications if the command accepts them.
func BuildOffers(ctx context.Context, c *pawl.Client, q *cli.CompletionRequest) []string {
	res, _ := c.Builds().List(ctx, &apiv1.ListBuildsRequest{})
	names := cli.Distinct(res.GetBuilds(), (*apiv1.Build).GetName)
	switch cli.PathOf(q.Cmd) {
	case "build promote", "build delete", "execution upgrade":
		return append(cli.Distinct(res.GetApplications(), (*apiv1.NamedApplication).GetName), names...)
	}
	return names
}

// callBuilds is like cli.Globals.Call, but first checks that the cluster supports builds. A call of an unknown service would time out.
func callBuilds(g *cli.Globals, cmd *cobra.Command, f func(ctx context.Context, c *pawl.Client) error) error {
	return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
		if err := cli.RequireFeature(ctx, c, true, "builds", "build"); err != nil {
			return err
		}
		return f(ctx, c)
	})
}

const (
	// defaultBuildWait replaces the default of --timeout, which is too short for open executions to finish.
	defaultBuildWait = time.Hour
	// buildPollInterval is short enough for a pipeline, although each poll asks all nodes for their workers.
	buildPollInterval = 500 * time.Millisecond
	// buildProgressInterval keeps the log of a long wait short.
	buildProgressInterval = 30 * time.Second
)

func newBuildWait(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "wait BUILD", Short: "Wait until the workers of a replaced build can stop",
		Long: `Wait until a build has no open executions or tasks, so that its workers can
stop. For this command, the default of --timeout is one hour.

The exit code is 6 after the timeout, and 4 if the build receives new
executions, for example after a rollback.`,
		Example: "  pawl build wait shop/91c0 --timeout 24h", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !cmd.Flag("timeout").Changed && os.Getenv("PAWL_TIMEOUT") == "" {
				g.Timeout = defaultBuildWait
			}
			const reason = `its new workers continue its open work ("pawl build delete --dry-run" shows whether executions still need it)`
			return callPinnedBuild(g, cmd, args[0], reason, func(ctx context.Context, c *pawl.Client) error { return waitForBuild(ctx, g, cmd, c, args[0]) })
		},
	}
}

func waitForBuild(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client, name string) error {
	var last *apiv1.Build
	var reported time.Time
	for {
		res, err := c.Builds().Get(ctx, &apiv1.GetBuildRequest{Name: name})
		switch b := res.GetBuild(); {
		case len(last.GetBlockers()) > 0 && errors.Is(err, context.DeadlineExceeded):
			return &cli.CodedError{Code: cli.ExitUnknown, Err: fmt.Errorf("after %s, %s", g.Timeout, OpenWorkText(last))}
		case last != nil && errors.Is(err, context.DeadlineExceeded):
			return &cli.CodedError{Code: cli.ExitUnknown, Err: fmt.Errorf("after %s, %s; list the executions with: pawl execution list 'build = %q AND status IN (RUNNING, PAUSED)'; "+
				"to include those that only need its steps, run: pawl build drain %[3]s --dry-run", g.Timeout, OpenWorkText(last), name)}
		case err != nil:
			return err
		case b.Percent > 0:
			return cli.Refusalf(string(fsm.Conflict), `build %s receives %d%% of the new executions, so its workers cannot stop; first run "pawl build promote" for another build`,
				name, b.Percent)
		case b.Drained:
			return cli.PrintResult(g, cmd, res, name+" has no open work; its workers can stop")
		}
		if last = res.Build; !g.JSON() && time.Since(reported) >= buildProgressInterval {
			fmt.Fprintln(cmd.ErrOrStderr(), "waiting: "+OpenWorkText(last))
			reported = time.Now()
		}
		select {
		case <-ctx.Done(): // The next call returns the error.
		case <-time.After(buildPollInterval):
		}
	}
}

// OpenWorkText describes the open executions and tasks of a build, and the reasons why they remain.
func OpenWorkText(b *apiv1.Build) string {
	text := fmt.Sprintf("%s has %s and %s", b.Name, cli.Count(int(b.OpenExecutions), "open execution"), cli.Count(int(b.OpenTasks), "open task"))
	if len(b.Unserved) > 0 {
		text += ", but no worker for " + cli.OneLine(strings.Join(b.Unserved, ", "))
	}
	if len(b.Blockers) > 0 {
		text += "; " + blockerText(b)
	}
	return text
}

// blockerText names the work that needs code which the promoted builds lack, and the remedies.
func blockerText(b *apiv1.Build) string {
	list := strings.Join(b.Blockers[:min(len(b.Blockers), maxDrainGroups)], ", ")
	return "other work needs code that no promoted build runs for it: " + cli.InLine(list) +
		"; promote a build that declares that code, or finish or remove the work: docs/builds.md#removing-code"
}

// defaultMaxInvocations applies to a build that has no waker yet.
const defaultMaxInvocations = 10

func newBuildWake(g *cli.Globals) *cobra.Command {
	req, off := new(apiv1.SetWakerRequest), false
	c := &cobra.Command{
		Use: "wake BUILD", Short: "Let the leader start the serverless workers of a build",
		Long: `Call the endpoint of a build once, so that it registers, and then store it.
The leader calls it whenever the build has runnable tasks and no free worker.
The URL must always address this build. Repeat the command to end a backoff.`,
		Example: "  pawl build wake shop/4f2a --sink webhook:shop-4f2a --max 20\n  pawl build wake shop/4f2a --off", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if off == (req.Sink != "") {
				return cli.Usagef("pass either --sink webhook:INTEGRATION or --off")
			}
			if cmd.Flags().Changed("max") && req.Max < 1 {
				return cli.Usagef("max: must be at least 1; use --off to stop waking the build")
			}
			req.Name, req.DryRun = args[0], cli.IsDryRun(cmd)
			return callPinnedBuild(g, cmd, req.Name, "it cannot have serverless workers", func(ctx context.Context, c *pawl.Client) error {
				if req.Max == 0 && !off {
					stored, err := c.Builds().Get(ctx, &apiv1.GetBuildRequest{Name: req.Name})
					if err != nil && !errors.Is(err, pawl.ErrNotFound) {
						return err
					}
					req.Max = cmp.Or(stored.GetBuild().GetWaker().GetMax(), defaultMaxInvocations)
				}
				effect := fmt.Sprintf("wake %s through %s, up to %d at a time", req.Name, req.Sink, req.Max)
				if off {
					effect = "stop waking " + req.Name
				}
				res, err := c.Builds().SetWaker(ctx, req)
				if err != nil {
					return err
				}
				if req.DryRun {
					return cli.PrintDryRun(g, cmd, effect)
				}
				return cli.PrintResult(g, cmd, res, "the leader will "+effect)
			})
		},
	}
	c.Flags().StringVar(&req.Sink, "sink", "", "the endpoint, as webhook:INTEGRATION or webhook:INTEGRATION:PATH")
	c.Flags().Int32Var(&req.Max, "max", 0, "maximum number of concurrent invocations, up to 256; the default is the stored maximum, or else 10")
	c.Flags().BoolVar(&off, "off", false, "stop waking the build; running invocations finish")
	return cli.WithDryRun(c)
}

// printWakers prints a table of the serverless builds, if there are any, followed by their problems.
func printWakers(out io.Writer, builds []*apiv1.Build) error {
	builds = slices.DeleteFunc(slices.Clone(builds), func(b *apiv1.Build) bool { return b.Waker == nil })
	if len(builds) == 0 {
		return nil
	}
	fmt.Fprintln(out)
	t, problems := cli.NewTable(out, "SERVERLESS BUILD", "SINK", "INVOCATIONS", "MAX", "WAKER"), ""
	for _, b := range builds {
		w, status := b.Waker, "ok"
		if w.StatusUnknown {
			status = "unknown"
		} else if w.Problem != "" {
			status = "failing"
			problems += fmt.Sprintf("\n%s: %s\nto test the endpoint, run \"pawl build wake %[1]s --sink %[3]s\"\n", b.Name, cli.InLine(w.Problem), cli.InLine(w.Sink))
		}
		t.Row(b.Name, w.Sink, cli.TextOrDash(!w.StatusUnknown, fmt.Sprint(w.Invocations)), fmt.Sprint(w.Max), status)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	_, err := io.WriteString(out, problems)
	return err
}
