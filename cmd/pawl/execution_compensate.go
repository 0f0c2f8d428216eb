package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// compensateOptions holds the flags of "pawl execution compensate".
type compensateOptions struct{ query, reason, requestID, build string }

func newCompensate(g *globals) *cobra.Command {
	var o compensateOptions
	c := &cobra.Command{
		Use: "compensate ID...", Short: "Run the failed and remaining compensations of executions",
		Long: wrap("Run the compensations of finished executions that have failed or did not run. A failed compensation keeps its "+
			"idempotency key. The execution then ends with its earlier status. With several ids or --query, the exit code "+
			"is 1 if any execution was rejected.", 0, helpWidth),
		Example: "  pawl execution compensate 3f-05c2-a71 --reason 'the provider is back'\n" +
			"  pawl execution compensate --query 'failedCompensations > 0' --dry-run",
		Args: wantArgs(0, maxSelected),
		RunE: func(cmd *cobra.Command, ids []string) error {
			switch {
			case len(ids) == 0 && o.query == "":
				return usagef("%s takes at least one id, --key or --query; see %[1]s --help", cmd.CommandPath())
			case len(ids) > 0 && o.query != "":
				return usagef("query: cannot be combined with ids")
			case cmd.Flags().Changed("build") && o.build == "":
				return usagef("build: must not be empty")
			}
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				if err := requireFeature(ctx, c, o.build != "", "builds", "build"); err != nil {
					return err
				}
				if len(ids) == 1 {
					return o.compensateOne(ctx, g, cmd, c, ids[0])
				}
				return o.compensateMany(ctx, g, cmd, c, ids)
			})
		},
	}
	c.Flags().StringVar(&o.query, "query", "", "select the executions with a search query, instead of ids")
	c.Flags().StringVar(&o.build, "build", "", "run the compensations on this build; --dry-run does not check it")
	c.Flags().StringVar(&o.reason, "reason", "", reasonUsage)
	c.Flags().StringVar(&o.requestID, "request-id", "", requestIDUsage)
	return withDryRun(c)
}

func (o compensateOptions) compensateOne(ctx context.Context, g *globals, cmd *cobra.Command, c *pawl.Client, id string) error {
	res, err := o.send(ctx, cmd, c, id)
	if err != nil {
		return err
	}
	compensations := count(int(res.Compensations), "compensation")
	if isDryRun(cmd) {
		return printDryRun(g, cmd, "run "+compensations+" of execution "+id)
	}
	return done(g, cmd, res, "running "+compensations)
}

// compensateMany continues after a rejection, and stops at a request whose outcome is unknown.
func (o compensateOptions) compensateMany(ctx context.Context, g *globals, cmd *cobra.Command, c *pawl.Client, ids []string) (err error) {
	if o.query != "" {
		if ids, err = selected(ctx, c, o.query, false); err != nil { // newest first, so children precede their parents
			return err
		}
		if len(ids) == 0 && !g.json() {
			fmt.Fprintln(cmd.ErrOrStderr(), "no execution matches the query")
		}
	}
	res, stopped := oneAtATime(ctx, ids, func(id string) error {
		_, err := o.send(ctx, cmd, c, id)
		return err
	})
	if stopped != nil {
		stopped = fmt.Errorf("stopped after %d of %d executions: %w", len(res.Results), len(ids), stopped)
	}
	table := verb{done: "compensating"}
	if isDryRun(cmd) {
		table.done = "would be compensated"
	}
	refused, err := table.printResults(g, cmd, res)
	if err = errors.Join(err, stopped); err == nil && refused > 0 {
		return &codedError{exitFailed, fmt.Errorf("%d of %d executions were rejected", refused, len(ids))}
	}
	return err
}

// send compensates one execution. A dry run only reads it.
func (o compensateOptions) send(ctx context.Context, cmd *cobra.Command, c *pawl.Client, id string) (*apiv1.CompensateExecutionResponse, error) {
	if !isDryRun(cmd) {
		req := &apiv1.CompensateExecutionRequest{ExecutionId: id, Build: o.build, Reason: o.reason, RequestId: requestIDFor(o.requestID, id)}
		res, err := c.Executions().Compensate(ctx, req)
		if res.GetWarning() != "" {
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s: %s\n", id, inLine(res.Warning))
		}
		return res, err
	}
	res, err := c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id})
	switch e := res.GetExecution(); {
	case err != nil:
		return nil, err
	case e.Status < apiv1.Execution_COMPLETED:
		return nil, refusalf(string(fsm.Conflict), "cannot compensate execution %s: it is still %s", e.Id, e.Status)
	case e.FailedCompensations == 0:
		return nil, refusalf(string(fsm.Conflict), "cannot compensate execution %s: it is %s and has no failed or remaining compensation", e.Id, e.Status)
	default:
		return &apiv1.CompensateExecutionResponse{Compensations: e.FailedCompensations}, nil
	}
}

// notUndoneText describes the failed compensations of an execution, or returns "".
func notUndoneText(e *apiv1.Execution) string {
	if e.FailedCompensations == 0 {
		return ""
	}
	return count(int(e.FailedCompensations), "compensation") + " failed or did not run"
}
