package work

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

func newExecutionSignal(g *cli.Globals) *cobra.Command {
	req := &apiv1.SignalExecutionRequest{}
	var output, status string
	c := &cobra.Command{
		Use: "signal ID", Short: "Send a signal to a function or a WAIT task",
		Long: `Send a signal that completes the WAIT task at which an execution is blocked.
Name the task with --ref, so that a duplicate signal is rejected. Without --ref,
a duplicate would also complete the next WAIT.

A signal that arrives before the WAIT is rejected, unless the step has
"pawl": {"keepSignals": true} and --ref names it. The signal is then kept.

A function receives the signal by the name in --ref. It keeps a signal that
arrives early. A payload that is not an object is stored as {"result": VALUE}.
To complete a callback without its URL, pass its reference name to --ref and its
body to --payload. The function checks the payload after this command has
returned. If it rejects the payload, "pawl execution why" shows the reason.`,
		Example: "  pawl execution signal 3f-05c2-a71 --ref parcel --payload '{\"tracking\":\"42\"}'", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := cli.ReadWrappedPayload(cmd, "payload", output)
			if err != nil {
				return err
			}
			v := apiv1.Task_Status(apiv1.Task_Status_value[strings.ToUpper(status)])
			if v != apiv1.Task_COMPLETED && v != apiv1.Task_FAILED && v != apiv1.Task_FAILED_WITH_TERMINAL_ERROR {
				return cli.Usagef("status: %q is not valid; use COMPLETED, FAILED or FAILED_WITH_TERMINAL_ERROR", status)
			}
			req.ExecutionId, req.Output, req.Status = args[0], text, v
			return g.Change(cmd, effectOnWork, req, func(ctx context.Context, c *pawl.Client) error {
				if err := cli.RequireFeature(ctx, c, req.Key != "", "interaction", "dedup-key"); err != nil {
					return err
				}
				res, err := c.Executions().Signal(cli.WithTraceHeader(ctx), req)
				if err != nil {
					return err
				}
				if res.DifferentInput {
					printStartWarnings(cmd, []*apiv1.Problem{{Path: "payload", Message: "this payload was ignored, because its key was first used with another payload"}})
				}
				if res.Duplicate {
					return cli.PrintResult(g, cmd, res, "duplicate: the execution has already accepted a signal with this key")
				}
				return cli.PrintResult(g, cmd, res, cmp.Or(res.TaskId, keptText(req.Ref)))
			})
		},
	}
	c.Flags().StringVar(&output, "payload", "{}", "value of the signal, or output of the WAIT task: any JSON value, @FILE, or - for standard input")
	c.Flags().StringVar(&status, "status", "COMPLETED", "final status of the WAIT task")
	c.Flags().StringVar(&req.Key, "dedup-key", "", "deduplication key; the execution ignores a later signal with the same --ref and this key")
	c.Flags().StringVar(&req.Ref, "ref", "", "name of a function's signal, or reference name of the WAIT task; the default is the first open WAIT")
	c.Flags().StringVar(&req.Reason, "reason", "", reasonUsage)
	c.Flags().StringVar(&req.RequestId, "request-id", "", cli.RequestIDUsage)
	return cli.WithDryRun(c)
}

func newExecutionMessage(g *cli.Globals) *cobra.Command {
	req := &apiv1.PushMessageRequest{}
	var body string
	c := &cobra.Command{
		Use: "message ID", Short: "Send a message to PULL_WORKFLOW_MESSAGES tasks",
		Example: "  pawl execution message 3f-05c2-a71 --body '{\"paid\":true}'", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := cli.ReadPayload(cmd, "body", body)
			if err != nil {
				return err
			}
			req.ExecutionId, req.Body = args[0], text
			return g.Change(cmd, effectOnWork, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Executions().PushMessage(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, res.MessageId)
			})
		},
	}
	c.Flags().StringVar(&body, "body", "{}", "message body: a JSON object, @FILE, or - for standard input")
	c.Flags().StringVar(&req.RequestId, "request-id", "", cli.RequestIDUsage)
	return cli.WithDryRun(c)
}

// requestFlags holds the flags of "pawl execution request".
type requestFlags struct {
	key, id, payload, start string
	options                 startFlags // of the request's own execution
}

func newExecutionRequest(g *cli.Globals) *cobra.Command {
	f := requestFlags{options: startFlags{input: "{}", strategy: "RETURN_EXISTING"}}
	c := &cobra.Command{
		Use: "request NAME", Short: "Send a request to a running function and print its reply",
		Long: `Send a request to a running function and print its reply. NAME has the form
FUNCTION.REQUEST. Select the function's execution with --key or --id.

The request is an execution of its own, and its output is the reply. The exit
code is 7 if the function rejects it or ends without a reply. The request stays
open after --timeout, so set --idempotency-key if you may repeat the command.`,
		Example: "  pawl execution request order.add_item --key o-7 --payload '{\"count\":2}'\n" +
			"  pawl execution request order.add_item --key o-7 --payload @item.json --start @order.json",
		Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req, err := f.request(g, cmd, args[0])
			if err != nil {
				return err
			}
			return g.Change(cmd, effectOnWork, req, func(ctx context.Context, c *pawl.Client) error { return start(ctx, g, cmd, c, req, f.options) })
		},
	}
	c.Flags().StringVar(&f.key, "key", "", "key of the execution that receives the request")
	c.Flags().StringVar(&f.id, "id", "", "id or short id of the execution that receives the request")
	c.Flags().StringVar(&f.payload, "payload", "null", "payload of the request: any JSON value, @FILE, or - for standard input")
	c.Flags().StringVar(&f.start, "start", "", "start the function with this input if no execution with the key is open: a JSON object or @FILE")
	c.Flags().StringVar(&f.options.key, "idempotency-key", "", "deduplicate the request; a repeated command prints the first reply")
	c.Flags().StringArrayVar(&f.options.requestContext, "request-context", nil, "entry of the request context for --start, as KEY=VALUE; repeatable")
	c.Flags().BoolVar(&f.options.wait, "wait", true, "wait for the reply, up to --timeout")
	c.Flags().StringVar(&f.options.requestID, "request-id", "", cli.RequestIDUsage)
	return cli.WithDryRun(c)
}

func (f requestFlags) request(g *cli.Globals, cmd *cobra.Command, name string) (*apiv1.StartExecutionRequest, error) {
	switch {
	case (f.key == "") == (f.id == ""):
		return nil, cli.Usagef("key: exactly one of --key and --id is required")
	case f.id != "" && cmd.Flags().Changed("start"):
		return nil, cli.Usagef("start: requires --key instead of --id")
	}
	req, err := f.options.request(cmd, name)
	if err != nil {
		return nil, err
	}
	value, err := cli.ReadPayload(cmd, "payload", f.payload)
	if err != nil {
		return nil, err
	}
	members := `,"payload":` + value
	if cmd.Flags().Changed("start") {
		if value, err = cli.ReadPayload(cmd, "start", f.start); err != nil {
			return nil, err
		}
		members += `,"start":` + value
	}
	target := expr.AppendString([]byte(`{"key":`), f.key)
	if f.id != "" {
		ids, err := (&executionLookup{g: g}).resolve(cmd, []string{f.id})
		if err != nil {
			return nil, err
		}
		target = expr.AppendString([]byte(`{"id":`), ids[0])
	}
	req.Input = string(target) + members + "}"
	return req, g.Call(cmd, func(ctx context.Context, c *pawl.Client) error { return checkIsRequest(ctx, c, name) })
}

// checkIsRequest keeps the command from starting another kind of definition. It ignores a failed read, because a caller
// needs only the permission to start the request, and the start reports all other errors.
func checkIsRequest(ctx context.Context, c *pawl.Client, name string) error {
	res, _ := c.Definitions().Get(ctx, &apiv1.GetDefinitionRequest{Name: name})
	if plan, _ := def.Recompile([]byte(res.GetDefinition().GetSource())); plan != nil && plan.RequestTo == "" {
		return cli.Usagef("name: %q is not a request; use FUNCTION.REQUEST, or pawl execution start", name)
	}
	return ctx.Err()
}
