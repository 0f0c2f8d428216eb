package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// requestFlags holds the flags of "pawl execution request".
type requestFlags struct {
	key, id, payload, start string
	options                 startFlags // of the request's own execution
}

func newExecutionRequest(g *globals) *cobra.Command {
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
		Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req, err := f.request(g, cmd, args[0])
			if err != nil {
				return err
			}
			return g.change(cmd, effectOnWork, req, func(ctx context.Context, c *pawl.Client) error { return start(ctx, g, cmd, c, req, f.options) })
		},
	}
	c.Flags().StringVar(&f.key, "key", "", "idempotency key of the execution that receives the request")
	c.Flags().StringVar(&f.id, "id", "", "id or short id of the execution that receives the request")
	c.Flags().StringVar(&f.payload, "payload", "null", "payload of the request: any JSON value, @FILE, or - for standard input")
	c.Flags().StringVar(&f.start, "start", "", "start the function with this input if no execution with the key is open: a JSON object or @FILE")
	c.Flags().StringVar(&f.options.key, "idempotency-key", "", "deduplicate the request; a repeated command prints the first reply")
	c.Flags().StringArrayVar(&f.options.requestContext, "request-context", nil, "entry of the request context for --start, as KEY=VALUE; repeatable")
	c.Flags().BoolVar(&f.options.wait, "wait", true, "wait for the reply, up to --timeout")
	c.Flags().StringVar(&f.options.requestID, "request-id", "", requestIDUsage)
	return withDryRun(c)
}

func (f requestFlags) request(g *globals, cmd *cobra.Command, name string) (*apiv1.StartExecutionRequest, error) {
	switch {
	case (f.key == "") == (f.id == ""):
		return nil, usagef("key: exactly one of --key and --id is required")
	case f.id != "" && cmd.Flags().Changed("start"):
		return nil, usagef("start: requires --key instead of --id")
	}
	req, err := f.options.request(cmd, name)
	if err != nil {
		return nil, err
	}
	value, err := payload(cmd, "payload", f.payload)
	if err != nil {
		return nil, err
	}
	members := `,"payload":` + value
	if cmd.Flags().Changed("start") {
		if value, err = payload(cmd, "start", f.start); err != nil {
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
	return req, g.call(cmd, func(ctx context.Context, c *pawl.Client) error { return checkIsRequest(ctx, c, name) })
}

// checkIsRequest keeps the command from starting another kind of definition. It ignores a failed read, because a caller
// needs only the permission to start the request, and the start reports all other errors.
func checkIsRequest(ctx context.Context, c *pawl.Client, name string) error {
	res, _ := c.Definitions().Get(ctx, &apiv1.GetDefinitionRequest{Name: name})
	if plan, _ := def.Recompile([]byte(res.GetDefinition().GetSource())); plan != nil && plan.RequestTo == "" {
		return usagef("name: %q is not a request; use FUNCTION.REQUEST, or pawl execution start", name)
	}
	return ctx.Err()
}
