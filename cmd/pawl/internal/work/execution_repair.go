package work

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// The cluster features for repair plans and for --all-later.
const (
	repairsFeature  = "repairs"
	allLaterFeature = "rerun_all_later"
)

// repairHelp is part of the help of every repair command.
const repairHelp = `
--dry-run prints the repair plan on standard error. If the plan may repeat an
effect, loses messages or continues past an error handler, the command asks for
confirmation in a terminal. A script gets a warning instead, or is rejected if
the repair requires --confirm. A bulk operation skips and lists the rejected
executions.
`

// repairOptions holds the options of a repair that a bulk request cannot express.
type repairOptions struct {
	calls           []string
	discardMessages bool
	allLater        bool
	// digest identifies the accepted plan of a single execution.
	digest string
	// command is the command line without the execution and the digest.
	command string
	// digests holds the accepted plans of a bulk operation, by execution.
	digests map[string]string
	// previewed is true once the user has seen the plans.
	previewed bool
}

// isRepair reports whether the operation has a repair plan.
func (v verb) isRepair() bool {
	switch v.kind {
	case apiv1.BulkExecutionsRequest_RETRY, apiv1.BulkExecutionsRequest_RERUN, apiv1.BulkExecutionsRequest_RESTART, apiv1.BulkExecutionsRequest_UPGRADE:
		return true
	}
	return false
}

// prepareRepair validates the repair flags. It must run before payload flags are replaced by the contents of files.
func (s *steering) prepareRepair(g *cli.Globals, cmd *cobra.Command, ids []string) error {
	omitted := []string{"confirm", "query", "token", "yes"}
	if len(ids) != 1 {
		omitted = append(omitted, "request-id") // the bulk request uses it up
	}
	s.command = (&cli.Hints{Cmd: cmd}).CommandWithout(omitted...)
	if cmd.Flags().Changed("build") && s.Build == "" {
		return cli.Usagef("build: must not be empty")
	}
	if s.allLater && s.task == "" {
		return cli.Usagef("all-later: requires --from, because a rerun from the first step repeats all calls anyway")
	}
	used, feature := "", repairsFeature
	for _, flag := range []string{"step", "call", "confirm", "discard-messages", "build", "all-later"} {
		if !cmd.Flags().Changed(flag) {
			continue
		}
		if used = flag; flag != "step" && flag != "build" && len(ids) != 1 {
			return cli.Usagef("%s: applies to one execution, so pass exactly one id", flag)
		}
	}
	if used == "" {
		return nil
	}
	if s.allLater {
		feature = allLaterFeature
	}
	return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
		return cli.RequireFeature(ctx, c, true, feature, used)
	})
}

// repairReview shows the plans to a user at a terminal, and asks if any needs confirmation or has a warning.
type repairReview struct {
	g         *cli.Globals
	cmd       *cobra.Command
	client    *pawl.Client
	operation verb
	options   *steering

	// checked is true once the cluster has been asked whether it has dry runs.
	checked, hasDryRun bool

	// The other fields describe the executions since the last question.
	notes       resultNotes
	safe, risky []string
	digests     map[string]string
}

// newRepairReview returns nil if the command asks no questions. With --yes the command behaves as in a script, so it
// never sends the digest of a plan that nobody has seen.
func (v verb) newRepairReview(g *cli.Globals, cmd *cobra.Command, c *pawl.Client, s *steering) reviewer {
	if !v.isRepair() || s.DryRun || s.yes || s.digest != "" || !cli.CanAsk(g, cmd) {
		return nil
	}
	return &repairReview{g: g, cmd: cmd, client: c, operation: v, options: s, digests: map[string]string{}}
}

// needs is false for the retry of forward-only executions, which has no plan.
func (r *repairReview) needs(page []*apiv1.Execution) bool {
	return r.operation.kind != apiv1.BulkExecutionsRequest_RETRY || slices.ContainsFunc(page, func(e *apiv1.Execution) bool { return !e.ForwardOnly })
}

func (r *repairReview) inspect(ctx context.Context, page []*apiv1.Execution) error {
	results, err := r.dryRun(ctx, page)
	for _, result := range results {
		if result.SkippedCalls { // Skipping needs no confirmation, and the retry itself reports the calls.
			result.Warning = ""
		}
		if result.Plan.GetNeedsConfirmation() && r.options.RequireConfirmation {
			r.digests[result.ExecutionId] = result.Plan.Digest
		}
		if result.Plan.GetNeedsConfirmation() || result.Warning != "" {
			r.risky = append(r.risky, result.ExecutionId)
		} else if result.Error == nil {
			r.safe = append(r.safe, result.ExecutionId)
		}
		r.notes.addPreview(result)
	}
	return err
}

// dryRun returns no results if the cluster does not support dry runs.
func (r *repairReview) dryRun(ctx context.Context, page []*apiv1.Execution) ([]*apiv1.BulkResult, error) {
	if err := r.checkCluster(ctx); err != nil || !r.hasDryRun {
		return nil, err
	}
	s, requestID := r.options, r.options.RequestId
	s.DryRun, s.RequestId, s.digests, s.previewed = true, "", nil, true
	defer func() { s.DryRun, s.RequestId = false, requestID }()
	reply := r.operation.send(ctx, r.g, r.client, page, s, "")
	if requestID != "" && cli.ExitCode(reply.err) == cli.ExitRefused { // A repeated request must still get its first response.
		return nil, nil
	}
	return reply.results, reply.err
}

func (r *repairReview) checkCluster(ctx context.Context) error {
	if r.checked {
		return nil
	}
	r.checked = true
	return r.g.WithTimeout(ctx, func(ctx context.Context) (err error) {
		if r.options.RequireConfirmation, err = cli.HasFeature(ctx, r.client, repairsFeature); err != nil {
			return err
		}
		st, err := r.client.Cluster().Status(ctx, &apiv1.ClusterStatusRequest{})
		r.hasDryRun = st.GetRestricted() || st.GetStateVersion() >= uint32(fsm.InterventionsRecorded) // An older node would ignore dry_run.
		return err
	})
}

func (r *repairReview) confirm(inspected []*apiv1.Execution) ([]*apiv1.Execution, error) {
	s, name, safe, risky, digests := r.options, r.operation.name, r.safe, r.risky, r.digests
	r.notes.printPlansAndWarnings(r.cmd)
	r.notes, r.safe, r.risky, r.digests, s.warned = resultNotes{}, nil, nil, map[string]string{}, false
	if len(risky) == 0 {
		return inspected, nil
	}
	agreed, err := cli.Ask(r.cmd, fmt.Sprintf("%s %s anyway?", name, cli.Count(len(safe)+len(risky), "execution")))
	if agreed {
		if s.digests, s.warned = digests, true; s.single {
			s.digest = digests[risky[0]]
		}
		return inspected, nil
	}
	if err == nil && len(safe) > 0 {
		agreed, err = cli.Ask(r.cmd, fmt.Sprintf("%s only the %s for which no confirmation is needed?", name, cli.Count(len(safe), "execution")))
	}
	if !agreed {
		return nil, cmp.Or(err, errDeclined)
	}
	for _, id := range risky {
		fmt.Fprintln(r.cmd.ErrOrStderr(), "skipped "+id)
	}
	slices.Sort(safe)
	return slices.DeleteFunc(inspected, func(e *apiv1.Execution) bool { _, found := slices.BinarySearch(safe, e.Id); return !found }), nil
}

// finishedWarning replaces the rejection of a retry that is no longer needed.
const finishedWarning = "the execution finished after it was selected, so it needs no retry"

// acceptFinished turns a rejected retry into a success if the execution has finished since the query selected it. A
// classic execution must have completed, because it still needs the retry if it has failed. The rejections remain if
// the lookup fails.
func acceptFinished(ctx context.Context, g *cli.Globals, c *pawl.Client, batch []*apiv1.Execution, results []*apiv1.BulkResult) {
	rejected := map[string]*apiv1.BulkResult{}
	wasOpen := map[string]bool{}
	for i, r := range results {
		switch status := batch[i].Status; {
		case r.Error == nil, status == apiv1.Execution_STATUS_UNSPECIFIED, status == apiv1.Execution_COMPLETED:
		case r.Error.Code == string(fsm.NotFound) && status < apiv1.Execution_COMPLETED: // It has finished and expired.
			r.Error, r.Warning = nil, finishedWarning
		case r.Error.Code == string(fsm.Conflict), r.Error.Code == string(fsm.NothingToRetry):
			rejected[r.ExecutionId], wasOpen[r.ExecutionId] = r, status < apiv1.Execution_COMPLETED
		}
	}
	for ids := range slices.Chunk(slices.Sorted(maps.Keys(rejected)), maxIDsInQuery) {
		ctx, cancel := context.WithTimeout(ctx, g.Timeout)
		res, _ := c.Executions().List(ctx, &apiv1.ListExecutionsRequest{Query: queryForIDs(ids), Limit: maxIDsInQuery})
		cancel()
		for _, e := range res.GetExecutions() {
			if r := rejected[e.Id]; r != nil && (e.Status == apiv1.Execution_COMPLETED || e.Status > apiv1.Execution_COMPLETED && e.ForwardOnly && wasOpen[e.Id]) {
				r.Error, r.Warning = nil, finishedWarning
			}
		}
	}
}

// asBulkResult returns the plan and the warning of a response for one execution.
func asBulkResult(id string, response any) *apiv1.BulkResult {
	retried, _ := response.(*apiv1.RetryExecutionResponse)
	r := &apiv1.BulkResult{ExecutionId: id, SkippedCalls: len(retried.GetSkipped()) > 0}
	if p, ok := response.(interface{ GetPlan() *apiv1.RepairPlan }); ok {
		r.Plan = p.GetPlan()
	}
	if w, ok := response.(interface{ GetWarning() string }); ok {
		r.Warning = w.GetWarning()
	}
	if r.Warning == "" && r.Plan.GetNeedsConfirmation() { // An older node has no warning for an upgrade.
		r.Warning = r.Plan.Summary
	}
	return r
}

// digestsOf returns the digests for one request of a bulk operation.
func digestsOf(ids []string, all map[string]string) map[string]string {
	digests := map[string]string{}
	for _, id := range ids {
		if all[id] != "" {
			digests[id] = all[id]
		}
	}
	return digests
}
