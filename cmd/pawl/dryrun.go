package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// withDryRun adds --dry-run to a command. The command must call isDryRun, or make its change through change.
func withDryRun(c *cobra.Command) *cobra.Command {
	c.Flags().Bool("dry-run", false, "show the effect without making the change")
	return c
}

func isDryRun(cmd *cobra.Command) bool { return flagText(cmd, "dry-run") == "true" }

// printDryRun prints effects. Each effect completes a sentence that starts with "would".
func printDryRun(g *globals, cmd *cobra.Command, effects ...string) error {
	if len(effects) == 0 {
		effects = []string{"change nothing"}
	}
	return done(g, cmd, map[string]any{"dryRun": true, "would": effects}, "would "+strings.Join(effects, "\nwould "))
}

// change is like call, for an f that sends req. A dry run does not call f. It only reads from the cluster,
// to report the effect of req or the reason for its rejection.
func (g *globals) change(cmd *cobra.Command, req proto.Message, f func(ctx context.Context, c *pawl.Client) error) error {
	if isDryRun(cmd) {
		return g.rehearse(cmd, req)
	}
	return g.call(cmd, f)
}

func (g *globals) rehearse(cmd *cobra.Command, requests ...proto.Message) error {
	return g.call(cmd, func(ctx context.Context, c *pawl.Client) (err error) {
		effects := make([]string, len(requests))
		for i, req := range requests {
			if effects[i], err = effectOfRequest(ctx, c, req); err != nil {
				return err
			}
		}
		return printDryRun(g, cmd, effects...)
	})
}

// effectOfRequest describes the effect of a request. The text is meaningless if the error is not nil.
func effectOfRequest(ctx context.Context, c *pawl.Client, req proto.Message) (string, error) {
	switch r := req.(type) {
	case *apiv1.StartExecutionRequest:
		return wouldStart(ctx, c, r)
	case *apiv1.SignalExecutionRequest:
		return wouldSignalOnce(ctx, c, r)
	case *apiv1.PushMessageRequest:
		id, _, err := openWaits(ctx, c, r.ExecutionId, "")
		return "send a message to execution " + r.ExecutionId, cmp.Or(err, wellFormed(&fsm.PushMessage{Exec: id, Message: []byte(r.Body)}))
	case *apiv1.PollTasksRequest:
		return wouldPoll(ctx, c, r)
	case *apiv1.CompleteTaskRequest:
		return wouldReport(ctx, c, r.Lease, &apiv1.UpdateTaskRequest{TaskId: r.TaskId, Status: apiv1.Task_COMPLETED, Output: r.Output})
	case *apiv1.FailTaskRequest:
		return wouldReport(ctx, c, r.Lease, &apiv1.UpdateTaskRequest{TaskId: r.TaskId, Status: failedStatus(r.Terminal), Output: r.Output, Reason: r.Reason})
	case *apiv1.UpdateTaskRequest:
		return wouldReport(ctx, c, 0, r)
	case *apiv1.PauseQueueRequest:
		return wouldSwitchQueue(ctx, c, r.Name, true)
	case *apiv1.ResumeQueueRequest:
		return wouldSwitchQueue(ctx, c, r.Name, false)
	case *apiv1.OpenPolicyRequest:
		return wouldOpen(ctx, c, r)
	case *apiv1.ClosePolicyRequest:
		return wouldClose(ctx, c, r)
	case *apiv1.SetEntityRequest:
		return wouldSetEntity(ctx, c, r)
	case *apiv1.DeleteEntityRequest:
		return wouldDeleteEntity(ctx, c, r)
	case *apiv1.PublishRequest:
		return wouldPublish(ctx, c, r)
	case *apiv1.DropNoticesRequest:
		return wouldDrop(ctx, c, r.Sink)
	case *apiv1.TransferLeadershipRequest:
		return wouldTransfer(ctx, c, r.To)
	case *apiv1.CreateTokenRequest:
		return "create a token that lets one node join within " + ageText(r.TtlSeconds), nil
	case *apiv1.SetMemoryRequest:
		res, err := c.Retention().List(ctx, &apiv1.ListRetentionRequest{})
		stay := "the default time"
		if r.Seconds > 0 {
			stay = ageText(r.Seconds)
		}
		return "keep executions in memory for " + stay + " after they finish; the current setting is " + ageText(res.GetMemorySeconds()), err
	}
	return effectOnRegistry(ctx, c, req)
}

// refusalf returns an error in the form that a cluster returns, with a code from docs/codes.md.
func refusalf(code, format string, args ...any) *pawl.Error {
	return &pawl.Error{Code: code, Message: fmt.Sprintf(format, args...), Definite: true}
}

// wellFormed runs the format and size checks that a server runs first.
func wellFormed(body fsm.Body) error {
	err := fsm.Validate(&fsm.Command{Body: body})
	var r *fsm.Rejection
	if !errors.As(err, &r) {
		return err
	}
	refusal := refusalf(string(r.Code), "%v", r)
	refusal.Field = r.Field
	return refusal
}
