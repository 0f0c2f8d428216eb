package work

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

const (
	// forwardOnlyFeature is the cluster feature for forward-only functions.
	forwardOnlyFeature = "forward_only"
	// stallExitsFeature is the cluster feature for --abandon, and for --not-happened on a completed step.
	stallExitsFeature = "stall_exits"
	// digestSize is the number of bytes in the digest of a plan. The digest detects a change, and is not a secret.
	digestSize = 8
)

// completedStepRisk is the consequence of --not-happened for a completed step.
const completedStepRisk = "The next call with its execution's key can then run it again, so any effect that remains is repeated. " +
	"Continue only if the step only reads, or if its effect was undone."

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
	{apiv1.ResolveCallRequest_ABANDON, "abandon", "abandon the running attempt of %s", "abandoned the running attempt of %s"},
}

const resolveHelp = `Decide the outcome of a call of a forward-only execution. "pawl execution why"
names the call and the flags that apply to it. A failed call may still have had
its effect, so first look up its idempotency key at the provider.

Pass exactly one of these flags:

  The function waits for the call         --result, --error or --again
  It has continued without the outcome    --happened or --not-happened
  The call may repeat an earlier round's  --result, --error or --new-work
  A running step hangs                    --abandon
  A failing step needs other arguments    --not-happened
  A completed step blocks a new attempt   --not-happened
  A wait keeps signals for fixed code     --again

A result that is not an object is stored as {"result": VALUE}. One that the code
would misread is refused, and one that has stalled it can be replaced.
A function that does not catch an --error compensates and fails. For a
compensation, --error means that its step is not undone.

While a worker is running a step, only --abandon is accepted. It ends the
attempt with an unknown outcome, and a retry has the same idempotency key. The
worker may keep running the attempt, so also restart that worker.

After --not-happened, a failing step waits until fixed code calls it with other
arguments. For a completed step of an unsuccessful keyed execution, the flag
lets the next call with that key run the step again, which needs confirmation.

Pass the call's id from "why". A reference name selects the call of the current
round, so a repeated command can decide the next payment. It only gets a warning.

With --query and --step, the command resolves every call of that step for which
"why" offers the flag, in the selected executions but not in their children. It
needs confirmation, and refuses --new-work and any result except null or {}.

A terminal asks for confirmation. A script passes --confirm with the digest that
--dry-run prints. The command is rejected if the calls have changed since then.`

// resolveCommand is one run of "pawl execution resolve". Each of its requests has its own timeout, because a question
// can take any time.
type resolveCommand struct {
	g      *cli.Globals
	cmd    *cobra.Command
	client *pawl.Client
	req    *apiv1.ResolveCallRequest
	resolution
	query, step string
	// digest identifies the plan that the user has accepted.
	digest string
}

func newExecutionResolve(g *cli.Globals) *cobra.Command {
	req := &apiv1.ResolveCallRequest{}
	r := &resolveCommand{g: g, req: req}
	r.cmd = &cobra.Command{
		Use: "resolve [ID]", Short: "Decide the outcome of a forward-only function's call", Long: resolveHelp,
		Example: "  pawl execution resolve 3f-05c2-a71 --call CALL_ID --result '\"receipt-17\"'\n" +
			"  pawl execution resolve --key order-1 --call CALL_ID --error 'no such address'\n" +
			"  pawl execution resolve --query 'stalledAt = notify' --step notify --result null --dry-run",
		Args: cli.WantArgs(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := r.readFlags(args); err != nil {
				return err
			}
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				r.client = c
				if err := cli.RequireFeature(ctx, c, true, forwardOnlyFeature, "resolve"); err != nil {
					return err
				}
				if err := cli.RequireFeature(ctx, c, r.action == apiv1.ResolveCallRequest_ABANDON, stallExitsFeature, r.flag); err != nil {
					return err
				}
				if r.query != "" {
					return r.resolveMany(cmd.Context())
				}
				req.ExecutionId = args[0]
				return r.resolveOne(cmd.Context())
			})
		},
	}
	f := r.cmd.Flags()
	f.StringVar(&req.Call, "call", "", "id of the call, or its reference name in the current round")
	f.StringVar(&r.query, "query", "", "select the executions with a search query, instead of an id; requires --step")
	f.StringVar(&r.step, "step", "", "with --query: `name` of the step whose calls are resolved")
	f.StringVar(&req.Result, "result", "", "complete the call without running it: any `JSON` value, @FILE, or - for standard input")
	f.StringVar(&req.Error, "error", "", "fail the call with this `message`; an empty message delivers its last error")
	f.Bool("again", false, "run the call again now, with the same idempotency key")
	f.Bool("abandon", false, "end the running attempt of a step as if its worker were lost")
	f.Bool("happened", false, "record that a call with an unknown outcome had its effect")
	f.Bool("not-happened", false, "record that a call had no effect, so that its work can run again or get other arguments")
	f.Bool("new-work", false, "run the call although an equal call of an earlier round had its effect")
	f.StringVar(&r.digest, "confirm", "", "`digest` of the plan to accept, as printed by --dry-run")
	f.StringVar(&req.Reason, "reason", "", reasonUsage)
	f.StringVar(&req.RequestId, "request-id", "", cli.RequestIDUsage)
	return cli.WithDryRun(r.cmd)
}

// readFlags checks the combination of flags, selects the action, and completes the request.
func (r *resolveCommand) readFlags(args []string) (err error) {
	var all, given []string
	for _, x := range resolutions {
		all = append(all, "--"+x.flag)
		if f := r.cmd.Flag(x.flag); f.Changed && (f.Value.Type() != "bool" || f.Value.String() == "true") {
			r.resolution, given = x, append(given, "--"+x.flag)
		}
	}
	switch many := r.query != ""; {
	case many && (len(args) > 0 || r.req.Call != ""):
		return cli.Usagef("query: cannot be combined with an id or --call")
	case many && r.step == "":
		return cli.Usagef("query: requires --step, to name the step whose calls are resolved")
	case !many && r.step != "":
		return cli.Usagef("step: requires --query; for one execution, pass --call")
	case !many && r.req.Call == "":
		return cli.Usagef(`call: is required; "pawl execution why" names the calls that can be resolved`)
	case strings.HasPrefix(r.req.Error, "--"): // Otherwise "--error --dry-run" would fail the call.
		return cli.Usagef("error: needs a message, but got the flag %s", r.req.Error)
	case len(given) == 0:
		return cli.Usagef("%s takes one of %s", r.cmd.CommandPath(), strings.Join(all, ", "))
	case len(given) > 1:
		return cli.Usagef("%s cannot be combined; pass only one", strings.Join(given, " and "))
	case many && r.action == apiv1.ResolveCallRequest_NEW_WORK:
		return cli.Usagef("new-work: cannot be combined with --query, because each call may repeat an effect; resolve the calls one by one")
	case !many && r.digest != "" && r.action != apiv1.ResolveCallRequest_NOT_HAPPENED:
		return cli.Usagef("confirm: requires --query or --not-happened")
	}
	if r.req.Action, r.req.DryRun = r.action, cli.IsDryRun(r.cmd); r.action != apiv1.ResolveCallRequest_RESULT {
		return nil
	}
	if r.req.Result, err = cli.ReadWrappedPayload(r.cmd, "result", r.req.Result); err == nil && r.query != "" && !isEmptyResult(r.req.Result) {
		return cli.Usagef("result: must be null or {} with --query, because any other value belongs to one call")
	}
	return err
}

func (r *resolveCommand) resolveOne(ctx context.Context) error {
	if err := r.confirmResult(ctx); err != nil {
		return err
	}
	digest, err := r.confirmCompletedStep(ctx)
	if err != nil {
		return err
	}
	res, err := r.send(ctx, r.req)
	if err != nil {
		return err
	}
	for _, warning := range []string{res.ResultProblem, res.Warning} {
		if warning != "" {
			fmt.Fprintln(r.cmd.ErrOrStderr(), "warning:", warning)
		}
	}
	switch effect := fmt.Sprintf(r.effect, r.req.Call); {
	case !r.req.DryRun:
		return cli.PrintResult(r.g, r.cmd, res, fmt.Sprintf(r.done, r.req.Call))
	case digest != "":
		return cli.PrintResult(r.g, r.cmd, map[string]any{"dryRun": true, "would": []string{effect}, "digest": digest}, "would "+effect)
	default:
		return cli.PrintDryRun(r.g, r.cmd, effect)
	}
}

func (r *resolveCommand) send(ctx context.Context, req *apiv1.ResolveCallRequest) (res *apiv1.ResolveCallResponse, err error) {
	err = r.g.WithTimeout(ctx, func(ctx context.Context) (err error) {
		res, err = r.client.Executions().Resolve(ctx, req)
		return err
	})
	return res, err
}

// check sends a request as a dry run.
func (r *resolveCommand) check(ctx context.Context, req *apiv1.ResolveCallRequest) (*apiv1.ResolveCallResponse, error) {
	req = proto.CloneOf(req)
	req.DryRun, req.RequestId = true, ""
	return r.send(ctx, req)
}

// confirmResult asks a person before it supplies a result that lacks a field. A script only gets the warning.
func (r *resolveCommand) confirmResult(ctx context.Context) error {
	if r.action != apiv1.ResolveCallRequest_RESULT || r.req.DryRun || !cli.CanAsk(r.g, r.cmd) {
		return nil
	}
	res, _ := r.check(ctx, r.req) // The request itself reports any error.
	if res.GetResultProblem() == "" {
		return nil
	}
	yes, err := cli.Ask(r.cmd, res.ResultProblem+". Supply it anyway?")
	if err == nil && !yes {
		err = errors.New("the call was not resolved")
	}
	return err
}

// confirmCompletedStep obtains the confirmation that --not-happened needs for a completed step, and returns the digest of
// that plan. It returns "" for any other request.
func (r *resolveCommand) confirmCompletedStep(ctx context.Context) (digest string, _ error) {
	if r.action != apiv1.ResolveCallRequest_NOT_HAPPENED {
		return "", nil
	}
	// With a digest, the check is skipped, so that a repeated --request-id sends the same request.
	if r.digest == "" {
		_, err := r.check(ctx, r.req) // The request itself reports any other error.
		if rejection, ok := errors.AsType[*pawl.Error](err); !ok || rejection.Field != "confirmed" {
			return "", nil
		}
	}
	err := r.g.WithTimeout(ctx, func(ctx context.Context) error {
		return cli.RequireFeature(ctx, r.client, true, stallExitsFeature, "confirm")
	})
	if err != nil {
		return "", err
	}
	// The execution has finished, so even a reference name always selects the same call.
	digest, r.req.Confirmed = r.digestOf(slices.Values([]string{r.req.ExecutionId, r.req.Call})), true
	return digest, r.confirm(digest, r.warning("The step has completed. "+completedStepRisk), "record that it had no effect?")
}

// digestOf returns the digest of a plan that applies the action to some calls.
func (r *resolveCommand) digestOf(calls iter.Seq[string]) string {
	h := sha256.New()
	fmt.Fprintf(h, "%s %q %q", r.action, r.req.Result, r.req.Error)
	for call := range calls {
		fmt.Fprintf(h, " %q", call)
	}
	return hex.EncodeToString(h.Sum(nil)[:digestSize])
}

// warning formats a line of a plan that needs attention.
func (r *resolveCommand) warning(text string) string {
	return "! " + cli.Wrap(cli.InLine(text), 2, cli.TerminalWidth(r.cmd.ErrOrStderr())) + "\n"
}

// confirm returns nil if the user has accepted a plan, or if the command is a dry run. Unless --confirm has the digest,
// it prints the plan on standard error, followed by the question or by the command that accepts the plan.
func (r *resolveCommand) confirm(digest, plan, question string) error {
	out := r.cmd.ErrOrStderr()
	switch {
	case r.digest == digest && !r.req.DryRun:
		return nil
	case r.digest == "" && !r.req.DryRun && cli.CanAsk(r.g, r.cmd):
		fmt.Fprint(out, plan)
		if yes, err := cli.Ask(r.cmd, question); !yes {
			return cmp.Or(err, errDeclined)
		}
		return nil
	case !r.g.JSON():
		h := &cli.Hints{Cmd: r.cmd}
		h.Add(h.CommandWithout("confirm", "token"), r.cmd.Flags().Args()...)
		fmt.Fprintf(out, "%sTo confirm this plan, run:\n  %s --confirm %s\n\n", plan, h.Lines[0], digest)
	}
	switch {
	case r.digest != "" && r.digest != digest:
		return cli.Refusalf(string(fsm.Conflict), "the plan differs from the one that was confirmed, so nothing was changed; if retries keep changing it, first pause the queue of the step")
	case !r.req.DryRun:
		return cli.Refusalf(string(fsm.Conflict), "the plan needs --confirm with the digest from --dry-run, so nothing was changed")
	case r.g.JSON(): // The command that a dry run suggests repeats its flags.
		return r.cmd.Flags().Set("confirm", digest)
	}
	return nil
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
	return cli.Distinct(out, func(offer string) string { return offer }) // A call can have several reasons.
}
