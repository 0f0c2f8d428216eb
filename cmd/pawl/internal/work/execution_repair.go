package work

import (
	"context"
	"errors"
	"fmt"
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
	// previewed holds the executions that the user has reviewed. It replaces the query, whose result may change.
	previewed []string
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

// confirmRepair shows the plan to a user at a terminal, and asks if it needs confirmation or has a warning.
// With --yes the command behaves as in a script, so it never sends the digest of a plan that nobody has seen.
func (v verb) confirmRepair(g *cli.Globals, cmd *cobra.Command, ids []string, s *steering) error {
	if !v.isRepair() || s.DryRun || s.yes || s.digest != "" || g.JSON() || !cli.InputIsTerminal(cmd) || !cli.IsTerminal(cmd.ErrOrStderr()) {
		return nil
	}
	var results []*apiv1.BulkResult
	err := g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
		hasPlans, err := cli.HasFeature(ctx, c, repairsFeature)
		if err == nil {
			results, err = v.previewRepair(ctx, c, ids, s)
		}
		s.RequireConfirmation = hasPlans
		return err
	})
	if err != nil {
		return err
	}
	for _, r := range results {
		if hasSkippedCalls(r) { // Skipping needs no confirmation, and the retry itself reports the calls.
			r.Warning = ""
		}
	}
	printRepairPreview(cmd, results)
	return v.askToRepair(cmd, results, s)
}

// previewRepair returns the results of a dry run, or none if the cluster does not support it.
func (v verb) previewRepair(ctx context.Context, c *pawl.Client, ids []string, s *steering) ([]*apiv1.BulkResult, error) {
	st, err := c.Cluster().Status(ctx, &apiv1.ClusterStatusRequest{})
	if err != nil || !st.Restricted && st.StateVersion < uint32(fsm.InterventionsRecorded) { // an older node would ignore dry_run
		return nil, err
	}
	if s.query != "" {
		if ids, err = SelectExecutions(ctx, c, s.query, v.oldest); err != nil {
			return nil, err
		}
	}
	requestID := s.RequestId
	s.DryRun, s.RequestId, s.previewed = true, "", ids
	defer func() { s.DryRun, s.RequestId = false, requestID }()
	res, err := v.send(ctx, c, ids, s)
	if requestID != "" && cli.ExitCode(err) == cli.ExitRefused { // a repeated request must still get its first response
		return nil, nil
	}
	return res.GetResults(), err
}

// askToRepair asks about the results that need confirmation, and stores the answer in s.
func (v verb) askToRepair(cmd *cobra.Command, results []*apiv1.BulkResult, s *steering) error {
	var safe, risky []string
	digests := map[string]string{}
	for _, r := range results {
		if r.Plan.GetNeedsConfirmation() && s.RequireConfirmation {
			digests[r.ExecutionId] = r.Plan.Digest
		}
		if r.Plan.GetNeedsConfirmation() || r.Warning != "" {
			risky = append(risky, r.ExecutionId)
		} else if r.Error == nil {
			safe = append(safe, r.ExecutionId)
		}
	}
	if len(risky) == 0 {
		return nil
	}
	agreed, err := cli.Ask(cmd, fmt.Sprintf("%s %s anyway?", v.name, cli.Count(len(safe)+len(risky), "execution")))
	if agreed {
		s.Confirm, s.digest, s.warned = digests, digests[risky[0]], true
		return nil
	}
	if err == nil && len(safe) > 0 {
		agreed, err = cli.Ask(cmd, fmt.Sprintf("%s only the %s for which no confirmation is needed?", v.name, cli.Count(len(safe), "execution")))
	}
	if err != nil {
		return err
	}
	if !agreed {
		return &cli.CodedError{Code: cli.ExitFailed, Err: errors.New("nothing was changed")}
	}
	for _, id := range risky {
		fmt.Fprintln(cmd.ErrOrStderr(), "skipped "+id)
	}
	s.previewed = safe
	return nil
}

// send applies the operation with Bulk. The dry run of a single repair uses the repair's own RPC if the cluster
// supports that, because Bulk lacks some options and skips a child whose failure its parent has handled.
func (v verb) send(ctx context.Context, c *pawl.Client, ids []string, s *steering) (*apiv1.BulkExecutionsResponse, error) {
	if !v.isRepair() || !s.DryRun || len(ids) != 1 || s.query != "" {
		return bulk(ctx, c, ids, s)
	}
	res := &apiv1.BulkExecutionsResponse{}
	hasPlans, err := cli.HasFeature(ctx, c, repairsFeature)
	if err != nil {
		return res, err
	}
	if !hasPlans && !v.tries { // an older node would ignore dry_run and make the change
		return bulk(ctx, c, ids, s)
	}
	one, err := v.one(ctx, c.Executions(), ids[0], s)
	if err != nil {
		return res, s.explainUnconfirmed(err)
	}
	res.Results, res.Position = []*apiv1.BulkResult{asBulkResult(ids[0], one)}, one.(interface{ GetPosition() string }).GetPosition()
	return res, nil
}

// asBulkResult returns the plan and the warning of a response for one execution.
func asBulkResult(id string, response any) *apiv1.BulkResult {
	r := &apiv1.BulkResult{ExecutionId: id}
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

// printPlansAndWarnings reports on standard error the plans of a dry run, or the warnings and skipped plans of a change.
func (s *steering) printPlansAndWarnings(g *cli.Globals, cmd *cobra.Command, results ...*apiv1.BulkResult) {
	var plans []*apiv1.RepairPlan
	if s.DryRun && !g.JSON() {
		plans = slices.DeleteFunc(printRepairPreview(cmd, results), func(p *apiv1.RepairPlan) bool { return !p.NeedsConfirmation })
		printConfirmCommands(cmd, s.command, plans)
		return
	}
	if !s.warned {
		printResultWarnings(cmd, results, (*apiv1.BulkResult).GetWarning)
	}
	var unreported []*apiv1.RepairPlan // neither a preview nor a warning has shown their notes
	for _, r := range results {
		if r.Plan != nil && !r.Plan.NeedsConfirmation && len(r.Plan.Warnings) == 0 && s.previewed == nil {
			unreported = append(unreported, r.Plan)
		}
		if p := r.Error.GetPlan(); p != nil && !g.JSON() {
			plans = append(plans, p)
		}
	}
	for _, note := range mergeNotes(unreported) {
		fmt.Fprintln(cmd.ErrOrStderr(), "note: "+cli.InLine(note))
	}
	printPlans(cmd.ErrOrStderr(), plans, "skipped execution")
	printConfirmCommands(cmd, s.command, plans)
}
