package work

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// forwardOnlyFeature is the cluster feature for forward-only functions.
const forwardOnlyFeature = "forward_only"

// resolution is one action of "pawl execution resolve".
type resolution struct {
	action apiv1.ResolveCallRequest_Action
	flag   string
	// effect and done are the output of a dry run and of a change. Both have a %s for the call.
	effect, done string
}

var resolutions = []resolution{
	{apiv1.ResolveCallRequest_RESULT, "result", "complete %s with the result", "completed %s with the result"},
	{apiv1.ResolveCallRequest_ERROR, "error", "fail %s", "failed %s"},
	{apiv1.ResolveCallRequest_AGAIN, "again", "run %s again", "scheduled %s to run again"},
	{apiv1.ResolveCallRequest_HAPPENED, "happened", "record that %s had its effect", "recorded that %s had its effect"},
	{apiv1.ResolveCallRequest_NOT_HAPPENED, "not-happened", "record that %s had no effect", "recorded that %s had no effect"},
	{apiv1.ResolveCallRequest_NEW_WORK, "new-work", "run %s as new work", "scheduled %s as new work"},
}

const resolveHelp = `Decide the outcome of one call of a forward-only execution. "pawl execution why"
names the call and the flags that apply to it. A failed call may still have had
its effect, so first look up its idempotency key at the provider.

Pass exactly one of these flags:

  The function waits for the call         --result, --error or --again
  It has continued without the outcome    --happened or --not-happened
  The call may repeat an earlier round's  --result, --error or --new-work

A result that is not an object is stored as {"result": VALUE}. One that the code
would misread is refused, and one that has stalled it can be replaced.
A function that does not catch an --error compensates and fails. For a
compensation, --error means that its step is not undone.

Pass the call's id from "why". A reference name selects the call of the current
round, so a repeated command can decide the next payment. It only gets a warning.

The command is rejected while a worker is running the call.`

func newExecutionResolve(g *cli.Globals) *cobra.Command {
	req := &apiv1.ResolveCallRequest{}
	c := &cobra.Command{
		Use: "resolve ID", Short: "Decide the outcome of a forward-only function's call", Long: resolveHelp,
		Example: "  pawl execution resolve 3f-05c2-a71 --call CALL_ID --result '\"receipt-17\"'\n" +
			"  pawl execution resolve --key order-1 --call CALL_ID --error 'no such address'",
		Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			chosen, err := readResolveFlags(cmd, req)
			if err != nil {
				return err
			}
			req.ExecutionId = args[0]
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				if err := cli.RequireFeature(ctx, c, true, forwardOnlyFeature, "resolve"); err != nil {
					return err
				}
				if err := confirmResult(ctx, g, cmd, c, req); err != nil {
					return err
				}
				res, err := c.Executions().Resolve(ctx, req)
				if err != nil {
					return err
				}
				for _, warning := range []string{res.ResultProblem, res.Warning} {
					if warning != "" {
						fmt.Fprintln(cmd.ErrOrStderr(), "warning:", warning)
					}
				}
				if req.DryRun {
					return cli.PrintDryRun(g, cmd, fmt.Sprintf(chosen.effect, req.Call))
				}
				return cli.PrintResult(g, cmd, res, fmt.Sprintf(chosen.done, req.Call))
			})
		},
	}
	f := c.Flags()
	f.StringVar(&req.Call, "call", "", "id of the call, or its reference name in the current round")
	f.StringVar(&req.Result, "result", "", "complete the call without running it: any `JSON` value, @FILE, or - for standard input")
	f.StringVar(&req.Error, "error", "", "fail the call with this `message`; an empty message delivers its last error")
	f.Bool("again", false, "run the call again now, with the same idempotency key")
	f.Bool("happened", false, "record that a call with an unknown outcome had its effect")
	f.Bool("not-happened", false, "record that a call with an unknown outcome had no effect")
	f.Bool("new-work", false, "run the call although an equal call of an earlier round had its effect")
	f.StringVar(&req.Reason, "reason", "", reasonUsage)
	f.StringVar(&req.RequestId, "request-id", "", cli.RequestIDUsage)
	return cli.WithDryRun(c)
}

// confirmResult asks a person before it supplies a result that lacks a field. A script only gets the warning.
func confirmResult(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client, req *apiv1.ResolveCallRequest) error {
	if req.Action != apiv1.ResolveCallRequest_RESULT || req.DryRun || g.JSON() || !cli.InputIsTerminal(cmd) || !cli.IsTerminal(cmd.ErrOrStderr()) {
		return nil
	}
	check := proto.CloneOf(req)
	check.DryRun, check.RequestId = true, ""
	res, _ := c.Executions().Resolve(ctx, check) // The request itself reports any error.
	if res.GetResultProblem() == "" {
		return nil
	}
	yes, err := cli.Ask(cmd, res.ResultProblem+". Supply it anyway?")
	if err == nil && !yes {
		err = errors.New("the call was not resolved")
	}
	return err
}

// readResolveFlags checks the combination of flags, completes the request, and returns the selected action.
func readResolveFlags(cmd *cobra.Command, req *apiv1.ResolveCallRequest) (chosen resolution, err error) {
	var all, given []string
	for _, r := range resolutions {
		all = append(all, "--"+r.flag)
		if f := cmd.Flag(r.flag); f.Changed && (f.Value.Type() != "bool" || f.Value.String() == "true") {
			chosen, given = r, append(given, "--"+r.flag)
		}
	}
	switch {
	case req.Call == "":
		return chosen, cli.Usagef(`call: is required; "pawl execution why" names the calls that can be resolved`)
	case strings.HasPrefix(req.Error, "--"): // Otherwise "--error --dry-run" would fail the call.
		return chosen, cli.Usagef("error: needs a message, but got the flag %s", req.Error)
	case len(given) == 0:
		return chosen, cli.Usagef("%s takes one of %s", cmd.CommandPath(), strings.Join(all, ", "))
	case len(given) > 1:
		return chosen, cli.Usagef("%s cannot be combined; pass only one", strings.Join(given, " and "))
	}
	req.Action, req.DryRun = chosen.action, cli.IsDryRun(cmd)
	if req.Action == apiv1.ResolveCallRequest_RESULT {
		req.Result, err = cli.ReadWrappedPayload(cmd, "result", req.Result)
	}
	return chosen, err
}

// ResolvableCallOffers returns the calls that "pawl execution resolve" accepts for the execution on the command line.
func ResolvableCallOffers(ctx context.Context, c *pawl.Client, q *cli.CompletionRequest) (out []string) {
	if len(q.Args) == 0 {
		return nil
	}
	res, _ := c.Executions().Explain(ctx, &apiv1.ExplainExecutionRequest{Id: q.Args[0]})
	for _, r := range res.GetReasons() {
		if r.Depth == 0 && len(r.Remedy.GetActions()) > 0 {
			out = append(out, cmp.Or(r.Remedy.CallId, r.Remedy.Call)+"\t"+r.Remedy.Name)
		}
	}
	return out
}
