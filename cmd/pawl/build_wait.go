package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	// defaultBuildWait replaces the default of --timeout, which is too short for open executions to finish.
	defaultBuildWait = time.Hour
	// buildPollInterval is short enough for a pipeline, although each poll asks all nodes for their workers.
	buildPollInterval = 500 * time.Millisecond
	// buildProgressInterval keeps the log of a long wait short.
	buildProgressInterval = 30 * time.Second
)

func newBuildWait(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "wait BUILD", Short: "Wait until the workers of a replaced build can stop",
		Long: `Wait until a build has no open executions or tasks, so that its workers can
stop. For this command, the default of --timeout is one hour.

The exit code is 6 after the timeout, and 4 if the build receives new
executions, for example after a rollback.`,
		Example: "  pawl build wait shop/91c0 --timeout 24h", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !cmd.Flag("timeout").Changed && os.Getenv("PAWL_TIMEOUT") == "" {
				g.timeout = defaultBuildWait
			}
			return g.callBuilds(cmd, func(ctx context.Context, c *pawl.Client) error { return waitForBuild(ctx, g, cmd, c, args[0]) })
		},
	}
}

func waitForBuild(ctx context.Context, g *globals, cmd *cobra.Command, c *pawl.Client, name string) error {
	var last *apiv1.Build
	var reported time.Time
	for {
		res, err := c.Builds().Get(ctx, &apiv1.GetBuildRequest{Name: name})
		switch b := res.GetBuild(); {
		case len(last.GetBlockers()) > 0 && errors.Is(err, context.DeadlineExceeded):
			return &codedError{exitUnknown, fmt.Errorf("after %s, %s", g.timeout, openWorkText(last))}
		case last != nil && errors.Is(err, context.DeadlineExceeded):
			return &codedError{exitUnknown, fmt.Errorf("after %s, %s; list the executions with: pawl execution list 'build = %q AND status IN (RUNNING, PAUSED)'",
				g.timeout, openWorkText(last), name)}
		case err != nil:
			return err
		case b.Percent > 0:
			return refusalf(string(fsm.Conflict), `build %s receives %d%% of the new executions, so its workers cannot stop; first run "pawl build promote" for another build`,
				name, b.Percent)
		case b.Drained:
			return done(g, cmd, res, name+" has no open work; its workers can stop")
		}
		if last = res.Build; !g.json() && time.Since(reported) >= buildProgressInterval {
			fmt.Fprintln(cmd.ErrOrStderr(), "waiting: "+openWorkText(last))
			reported = time.Now()
		}
		select {
		case <-ctx.Done(): // The next call returns the error.
		case <-time.After(buildPollInterval):
		}
	}
}

func openWorkText(b *apiv1.Build) string {
	text := fmt.Sprintf("%s has %s and %s", b.Name, count(int(b.OpenExecutions), "open execution"), count(int(b.OpenTasks), "open task"))
	if len(b.Unserved) > 0 {
		text += ", but no worker for " + oneLine(strings.Join(b.Unserved, ", "))
	}
	if len(b.Blockers) > 0 {
		text += "; " + blockerText(b)
	}
	return text
}

// blockerText names the work that needs code which the promoted builds lack, and the remedies.
func blockerText(b *apiv1.Build) string {
	list := strings.Join(b.Blockers[:min(len(b.Blockers), maxDrainGroups)], ", ")
	return "other work needs code that no promoted build runs for it: " + inLine(list) +
		"; promote a build that declares that code, or finish or remove the work: docs/builds.md#removing-code"
}
