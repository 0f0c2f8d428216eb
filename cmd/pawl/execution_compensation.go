package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// maxShownWarnings bounds the warnings that are printed for one command; the rest are counted.
const maxShownWarnings = 10

// runsAgain reports whether a command repeats work that a failure workflow may have compensated.
func (v verb) runsAgain() bool {
	return v.kind == apiv1.BulkExecutionsRequest_RETRY || v.kind == apiv1.BulkExecutionsRequest_RESTART || v.kind == apiv1.BulkExecutionsRequest_RERUN
}

// confirmCompensated asks a user at a terminal before executions run again despite a warning, for example that a
// failure workflow has already been started. Scripts are not asked; they get the warning with the result.
func (v verb) confirmCompensated(g *globals, cmd *cobra.Command, ids []string, s *steering) error {
	if !v.runsAgain() || s.DryRun || s.yes || g.json() || !inputIsTerminal(cmd) || !onTerminal(cmd.ErrOrStderr()) {
		return nil
	}
	var results []*apiv1.BulkResult
	err := g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
		st, err := c.Cluster().Status(ctx, &apiv1.ClusterStatusRequest{})
		if err != nil || !st.Restricted && st.StateVersion < uint32(fsm.InterventionsRecorded) { // an older node would ignore dry_run
			return err
		}
		if s.task != "" {
			results, err = v.previewFromTask(ctx, c, ids[0], s)
			return err
		}
		if s.query != "" {
			if ids, err = selected(ctx, c, s.query, v.oldest); err != nil {
				return err
			}
		}
		dry := &steering{}
		dry.Verb, dry.DryRun = v.kind, true
		res, err := bulk(ctx, c, ids, dry)
		results = res.Results
		return err
	})
	if err != nil {
		return err
	}
	compensated := warnOfCompensation(cmd, results)
	if compensated == 0 {
		return nil
	}
	agreed, err := ask(cmd, fmt.Sprintf("%s %s anyway?", v.name, count(len(results), "execution")))
	if s.warned = true; err == nil && !agreed {
		err = &codedError{exitFailed, fmt.Errorf("nothing was changed; pass --yes to %s without confirmation", v.name)}
	}
	return err
}

// previewFromTask returns the warning of a rerun from a task, which a bulk call cannot express.
func (v verb) previewFromTask(ctx context.Context, c *pawl.Client, id string, s *steering) ([]*apiv1.BulkResult, error) {
	s.DryRun = true
	defer func() { s.DryRun = false }()
	res, err := v.one(ctx, c.Executions(), id, s)
	if err != nil {
		return nil, err
	}
	return []*apiv1.BulkResult{{ExecutionId: id, Warning: res.(*apiv1.RerunExecutionResponse).Warning}}, nil
}

// warnOfCompensation prints the warnings of a bulk call and returns their number.
func warnOfCompensation(cmd *cobra.Command, results []*apiv1.BulkResult) int {
	warned := slices.DeleteFunc(slices.Clone(results), func(r *apiv1.BulkResult) bool { return r.Warning == "" })
	for _, r := range warned[:min(len(warned), maxShownWarnings)] {
		printWarning(cmd, r)
	}
	if more := len(warned) - maxShownWarnings; more > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: the same applies to %s\n", count(more, "more execution"))
	}
	return len(warned)
}

// printWarning prints the warning of a response, if it has one.
func printWarning(cmd *cobra.Command, res proto.Message) {
	if w, ok := res.(interface{ GetWarning() string }); ok && w.GetWarning() != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: "+inLine(w.GetWarning()))
	}
}

// compensationText describes the failure workflow of an execution, or returns "".
func compensationText(e *apiv1.Execution) string {
	switch {
	case e.FailureWorkflowError != "":
		return "the failure workflow did not start: " + e.FailureWorkflowError
	case e.FailureWorkflowId != "":
		return "started failure workflow " + e.FailureWorkflowId
	}
	return ""
}
