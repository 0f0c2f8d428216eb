package work

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1client"
	"github.com/pawlhq/pawl/sdk"
)

// cancelOnceFeature must be checked before a request with once, which an older node would ignore.
const cancelOnceFeature = "cancel_once"

// cancelOperation returns "pawl execution cancel".
func cancelOperation() verb {
	return verb{
		name: "cancel", short: "Cancel executions and run their compensations",
		long: "Waits and queued steps end, and running steps may finish. The execution then runs its compensations and ends as " +
			"TERMINATED. A function needs a running worker for this, and may catch the request. A repeated request interrupts it again, even during its clean-up, " +
			"unless you pass --once. With --force, the server compensates and ends a function even if it is stalled or ignores the request. A JSON workflow without compensations " +
			"is terminated at once. The failure workflow starts when the execution has ended.",
		example: "  pawl execution cancel 3f-05c2-a71 --reason 'the customer withdrew'\n  pawl execution cancel --query 'def = order AND status = RUNNING' --once --dry-run",
		done:    "canceled", kind: apiv1.BulkExecutionsRequest_CANCEL, oldest: true,
		flags: func(f *pflag.FlagSet, s *steering) {
			f.BoolVar(&s.force, "force", false, "compensate and end a function without letting it make further calls")
			f.BoolVar(&s.Once, "once", false, "send no second request to an execution that was already canceled, so that the command is safe to repeat")
		},
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			return x.Cancel(ctx, &apiv1.CancelExecutionRequest{ExecutionId: id, Reason: s.Reason, RequestId: s.RequestId, Force: s.force})
		},
	}
}

// repeatedCancellation protects the functions that a query selects although they were already canceled. A second
// request interrupts their clean-up. Released scripts rely on that, so they only get a warning.
type repeatedCancellation struct {
	cmd     *cobra.Command
	s       *steering
	handled bool
}

// affected returns the number of executions in a batch that need the question or the warning.
func (r *repeatedCancellation) affected(batch []*apiv1.Execution) (n int) {
	if r.handled || r.s.Verb != apiv1.BulkExecutionsRequest_CANCEL || r.s.force || r.cmd.Flags().Changed("once") {
		return 0
	}
	for _, e := range batch {
		if e.Function && e.Canceling && !e.Compensating {
			n++
		}
	}
	return n
}

// handle asks a user at a terminal, and warns any other caller. The answer applies to all later batches.
func (r *repeatedCancellation) handle(ctx context.Context, g *cli.Globals, c *pawl.Client, affected int) error {
	r.handled = true
	problem := fmt.Sprintf("the query selects %s that already had a cancellation, and a second one interrupts any clean-up that is not shielded", cli.Count(affected, "function"))
	if r.s.DryRun || g.JSON() || !cli.InputIsTerminal(r.cmd) {
		fmt.Fprintln(r.cmd.ErrOrStderr(), "warning: "+problem+"; --once prevents that")
		if r.s.DryRun { // The command that a dry run suggests repeats its flags.
			return r.cmd.Flags().Set("once", "true")
		}
		return nil
	}
	fmt.Fprintln(r.cmd.ErrOrStderr(), "warning: "+problem)
	again, err := cli.Ask(r.cmd, "cancel such functions again? The others are canceled in either case.")
	if r.s.Once = !again; err != nil || again {
		return err
	}
	return g.WithTimeout(ctx, func(ctx context.Context) error { return cli.RequireFeature(ctx, c, true, cancelOnceFeature, "once") })
}
