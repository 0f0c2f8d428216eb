package registry

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

const (
	// maxDrainPlanItems limits the executions of a plan, which is held in memory.
	maxDrainPlanItems = 100_000
	// maxDrainPlanBytes allows a saved plan to have maxDrainPlanItems executions with long names and reasons.
	maxDrainPlanBytes = 128 << 20
	// drainBatch is the number of executions that one log entry moves. It is small, because each move reads all calls.
	drainBatch = 100
)

// drain is one run of "pawl build drain".
type drain struct {
	g      *cli.Globals
	cmd    *cobra.Command
	client *pawl.Client
	plan   *apiv1.DrainPlan
	source *apiv1.Build
	target *apiv1.Build

	query, confirm               string
	replayTimeout, workerTimeout time.Duration
	yes, warnedOfWorkers         bool
}

func newBuildDrain(g *cli.Globals) *cobra.Command {
	d := &drain{g: g}
	c := &cobra.Command{
		Use: "drain BUILD", Short: "Move the waiting executions of an old build to the current build",
		Long: `A worker of the current build replays each waiting execution, without running a
step. After a confirmation, the command moves the executions that replay without
any difference. It lists the others with the reason. A replay cannot check step
bodies or later code. Replays count as demand, so they start workers that have
scaled to zero. Executions of other applications move only their remote calls of
this build's steps, without a replay.

A script must pass --confirm. The exit code is 1 if some executions stay on the
build, and 4 if the plan is not confirmed. --timeout applies to each request.
It is safe to interrupt the command and to run it again.`,
		Example: "  pawl build drain shop/91c0\n  pawl build drain shop/91c0 --dry-run -o json > plan.json\n  pawl build drain shop/91c0 --confirm @plan.json",
		Args:    cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if d.replayTimeout < time.Second || d.replayTimeout > fsm.MaxReplaySeconds*time.Second {
				return cli.Usagef("replay-timeout: must be from 1s to %ds", fsm.MaxReplaySeconds)
			}
			if d.workerTimeout < 0 {
				return cli.Usagef("worker-timeout: must not be negative")
			}
			d.cmd, d.plan = cmd, &apiv1.DrainPlan{Build: args[0], Warning: fsm.DrainWarning}
			if err := d.readSavedPlan(); err != nil {
				return err
			}
			return callPinnedBuild(g, cmd, args[0], "its new workers continue its executions, and there is nothing to drain", func(_ context.Context, c *pawl.Client) error {
				d.client = c
				err := d.run(cmd.Context())
				if err != nil && cmd.Context().Err() != nil {
					return cli.ErrInterrupted
				}
				return err
			})
		},
	}
	c.Flags().StringVar(&d.query, "query", "", "check only the executions that match this search query")
	c.Flags().StringVar(&d.confirm, "confirm", "", "plan to accept: the digest from --dry-run, or its JSON output as @FILE or - for standard input")
	c.Flags().DurationVar(&d.replayTimeout, "replay-timeout", 30*time.Second, "time limit of one replay, including the wait for a worker")
	c.Flags().DurationVar(&d.workerTimeout, "worker-timeout", defaultWorkerTimeout, "how long to repeat a replay while the current build has no worker for it; 0 refuses the drain if any worker is missing")
	c.Flags().BoolVarP(&d.yes, "yes", "y", false, "do not ask, and behave as in a script; this does not replace --confirm")
	return cli.WithDryRun(c)
}

func (d *drain) hasSavedPlan() bool {
	return d.confirm == cli.StandardInput || strings.HasPrefix(d.confirm, "@")
}

func (d *drain) readSavedPlan() error {
	switch {
	case !d.hasSavedPlan():
		return nil
	case d.query != "" || cli.IsDryRun(d.cmd):
		return cli.Usagef("confirm: a saved plan cannot be combined with --query or --dry-run")
	}
	text, err := cli.ReadText(d.cmd, strings.TrimPrefix(d.confirm, "@"), maxDrainPlanBytes)
	if err != nil {
		return fmt.Errorf("confirm: %w", err)
	}
	decoder := protojson.UnmarshalOptions{DiscardUnknown: true} // The output also has nextCommands.
	if build := d.plan.Build; decoder.Unmarshal(text, d.plan) != nil || d.plan.Build != build || d.plan.Target == "" {
		return cli.Usagef(`confirm: this is not the output of "pawl build drain %s --dry-run -o json"`, build)
	}
	return nil
}

func (d *drain) run(ctx context.Context) error {
	if err := d.checkBuilds(ctx); err != nil {
		return err
	}
	if !d.hasSavedPlan() {
		if err := d.makePlan(ctx); err != nil {
			return err
		}
		if confirmed, err := d.confirmPlan(); !confirmed {
			return err
		}
		if err := d.checkBuilds(ctx); err != nil { // The replays and the question may have taken a long time.
			return err
		}
	}
	if err := d.move(ctx); err != nil {
		fmt.Fprintf(d.cmd.ErrOrStderr(), "moved at least %s; run the command again to continue\n", cli.Count(len(d.withStatus(apiv1.DrainItem_MOVED)), "execution"))
		return err
	}
	remaining, err := d.removeFinished(ctx)
	if err == nil {
		err = d.printResult(remaining)
	}
	if staying := len(d.plan.Executions) - len(d.withStatus(apiv1.DrainItem_MOVED)); err == nil && (staying > 0 || d.plan.Incomplete) {
		relation := "still has"
		if slices.ContainsFunc(d.plan.Executions, d.onlyCallsSteps) {
			relation = "is still needed by"
		}
		return &cli.CodedError{Code: cli.ExitFailed, Err: fmt.Errorf("%s %s %s", d.plan.Build, relation, cli.Count(remaining, "open execution"))}
	}
	if err == nil && d.query == "" && len(d.source.Blockers) > 0 {
		return &cli.CodedError{Code: cli.ExitFailed, Err: fmt.Errorf("%s is not drained, because %s", d.plan.Build, blockerText(d.source))}
	}
	return err
}

// checkBuilds selects the target, or checks that the plan's target is still current.
func (d *drain) checkBuilds(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, d.g.Timeout)
	defer cancel()
	source, err := d.client.Builds().Get(ctx, &apiv1.GetBuildRequest{Name: d.plan.Build})
	if err != nil {
		return err
	}
	list, err := d.client.Builds().List(ctx, &apiv1.ListBuildsRequest{Application: source.Build.Application})
	if err != nil {
		return err
	}
	d.source = source.Build
	const conflict = string(fsm.Conflict)
	i := slices.IndexFunc(list.Builds, func(b *apiv1.Build) bool { return b.Status == apiv1.Build_CURRENT })
	if i < 0 || source.Build.Percent > 0 {
		return cli.Refusalf(conflict, `build %s has not been replaced; first run "pawl build promote" for another build`, d.plan.Build)
	}
	target := list.Builds[i]
	if d.plan.Target != "" && d.plan.Target != target.Name {
		return cli.Refusalf(conflict, `the plan is for %s, but %s is now current; run "pawl build drain %s" again`, d.plan.Target, target.Name, d.plan.Build)
	}
	d.target, d.plan.Target = target, target.Name
	return d.checkWorkers(target)
}

// confirmPlan reports whether the command may move the executions. Otherwise it has printed the plan.
func (d *drain) confirmPlan() (bool, error) {
	movable := len(d.withStatus(apiv1.DrainItem_MOVABLE))
	if !cli.IsDryRun(d.cmd) && (movable == 0 || d.confirm == d.plan.Digest) {
		return true, nil
	}
	if !cli.IsDryRun(d.cmd) && d.confirm == "" && !d.yes && !d.g.JSON() && cli.InputIsTerminal(d.cmd) && cli.IsTerminal(d.cmd.ErrOrStderr()) {
		d.printPlan(d.cmd.ErrOrStderr())
		agreed, err := cli.Ask(d.cmd, fmt.Sprintf("move %s to %s?", cli.Count(movable, "execution"), d.plan.Target))
		if err == nil && !agreed {
			err = &cli.CodedError{Code: cli.ExitFailed, Err: errors.New("nothing was changed")}
		}
		return agreed, err
	}
	if err := d.printUnconfirmed(movable); err != nil || cli.IsDryRun(d.cmd) {
		return false, err
	}
	if d.confirm != "" {
		return false, cli.Refusalf(string(fsm.Conflict), "the plan differs from the one that was confirmed, so nothing was changed; "+
			"on a busy build, save the output of --dry-run -o json and pass it as --confirm @FILE")
	}
	return false, cli.Refusalf(string(fsm.Conflict), "the plan needs confirmation, so nothing was changed")
}

// move upgrades the movable executions. The cluster refuses each one that has changed since its replay.
func (d *drain) move(ctx context.Context) error {
	for batch := range slices.Chunk(d.withStatus(apiv1.DrainItem_MOVABLE), drainBatch) {
		req := &apiv1.BulkExecutionsRequest{
			Verb: apiv1.BulkExecutionsRequest_UPGRADE, Build: d.plan.Target, Drain: true, Confirm: map[string]string{},
			Reason: "drained from " + d.plan.Build + " to " + d.plan.Target,
		}
		for _, item := range batch {
			req.ExecutionIds, req.Confirm[item.ExecutionId] = append(req.ExecutionIds, item.ExecutionId), item.Digest
		}
		ctx, cancel := context.WithTimeout(ctx, d.g.Timeout)
		res, err := d.client.Executions().Bulk(ctx, req)
		if cancel(); err != nil {
			return err
		}
		for i, r := range res.Results {
			item := batch[i]
			if item.Status, item.Digest = apiv1.DrainItem_MOVED, ""; r.Error != nil {
				_, reason, found := strings.Cut(r.Error.Message, item.ExecutionId+": ")
				if item.Status, item.Reason = apiv1.DrainItem_ACTIVE, reason; !found {
					item.Reason = strings.ReplaceAll(r.Error.Message, item.ExecutionId, "ID")
				}
			}
		}
	}
	return nil
}

func (d *drain) withStatus(status apiv1.DrainItem_Status) []*apiv1.DrainItem {
	return slices.DeleteFunc(slices.Clone(d.plan.Executions), func(item *apiv1.DrainItem) bool { return item.Status != status })
}
