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

// These features must be checked before a request with once or final, because an older node would ignore the field.
const (
	cancelOnceFeature  = "cancel_once"
	cancelFinalFeature = "cancel_final"
)

// askedToCancel replaces "canceled" on a terminal if the function may continue. Released scripts expect the old word.
const askedToCancel = "asked to cancel"

// cancelOperation returns "pawl execution cancel".
func cancelOperation() verb {
	return verb{
		name: "cancel", short: "Cancel executions and run their compensations",
		long: "Waits and queued steps end, and running steps may finish. The execution then runs its compensations and ends as TERMINATED. " +
			"A JSON workflow without compensations is terminated at once. The failure workflow starts when the execution has ended.\n\n" +
			"A function needs a running worker for this, and may catch the request and continue. A repeated request interrupts it again, " +
			"even during its clean-up, unless you pass --once.\n\n" +
			"With --final, the function and its descendants can make only shielded calls, and then compensate. " +
			"A clean-up must therefore be shielded or a compensation. The command is then safe to repeat.\n\n" +
			"With --force, the server compensates and ends a function even if it is stalled or ignores the request.",
		example: "  pawl execution cancel 3f-05c2-a71 --final --reason 'the customer withdrew'\n  pawl execution cancel --query 'def = order AND status = RUNNING' --final --dry-run",
		done:    "canceled", kind: apiv1.BulkExecutionsRequest_CANCEL, oldest: true,
		flags: func(f *pflag.FlagSet, s *steering) {
			f.BoolVar(&s.Final, "final", false, "allow only shielded calls and compensations, so that a function cannot catch the request and continue")
			f.BoolVar(&s.force, "force", false, "compensate and end a function without letting it make further calls")
			f.BoolVar(&s.Once, "once", false, "send no second request to an execution that was already canceled, so that the command is safe to repeat")
		},
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			return x.Cancel(ctx, &apiv1.CancelExecutionRequest{ExecutionId: id, Reason: s.Reason, RequestId: s.RequestId, Force: s.force, Final: s.Final})
		},
	}
}

// checkCancelFlags refuses a flag of "pawl execution cancel" that some nodes do not support. The flags exclude each other.
func checkCancelFlags(ctx context.Context, c *pawl.Client, s *steering) error {
	switch {
	case s.force:
		return checkForceIsSupported(ctx, c)
	case s.Final:
		return cli.RequireFeature(ctx, c, true, cancelFinalFeature, "final")
	}
	return cli.RequireFeature(ctx, c, s.Once, cancelOnceFeature, "once")
}

// printCatchableCancellation prints the response for a single function that may continue.
func printCatchableCancellation(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client, id string, res *apiv1.CancelExecutionResponse) error {
	result, catchable := "canceled", catchableCancellations{g: g, cmd: cmd, client: c}
	if cli.IsTerminal(cmd.OutOrStdout()) {
		result = askedToCancel
	}
	catchable.ids.add(id)
	defer catchable.printNote(ctx)
	return cli.PrintResult(g, cmd, res, result)
}

// catchableCancellations collects the forward-only functions that may continue after a plain cancellation.
type catchableCancellations struct {
	g      *cli.Globals
	cmd    *cobra.Command
	client *pawl.Client
	s      *steering
	ids    firstFew[string]
}

// among returns the ids of such functions in a batch that is about to be sent, because Bulk does not report may_continue.
func (x *catchableCancellations) among(ctx context.Context, batch []*apiv1.Execution) map[string]bool {
	if s := x.s; s.Verb != apiv1.BulkExecutionsRequest_CANCEL || s.Final || s.force || s.DryRun {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, warnWithin)
	defer cancel()
	executions, _ := readDetails(ctx, x.client, batch) // A failed lookup for a note must not fail the command.
	ids := map[string]bool{}
	for _, e := range executions {
		ids[e.Id] = e.ForwardOnly && e.Status < apiv1.Execution_COMPLETED && !e.Compensating
	}
	return ids
}

// add records the successful results among mayContinue, and returns their texts for bulkReport.results.
func (x *catchableCancellations) add(mayContinue map[string]bool, results []*apiv1.BulkResult) map[string]string {
	texts, onTerminal := map[string]string{}, cli.IsTerminal(x.cmd.OutOrStdout())
	for _, r := range results {
		if r.Error != nil || !mayContinue[r.ExecutionId] {
			continue
		}
		if x.ids.add(r.ExecutionId); onTerminal {
			texts[r.ExecutionId] = askedToCancel
		}
	}
	return texts
}

// printNote prints one note for all collected functions on standard error, also with JSON output.
func (x *catchableCancellations) printNote(ctx context.Context) {
	n, out := len(x.ids.items)+x.ids.more, x.cmd.ErrOrStderr()
	if n == 0 {
		return
	}
	text, them := "note: this only asks the function to cancel, and its code may catch the request and continue.", "it"
	if n > 1 {
		text, them = fmt.Sprintf("note: this only asks %d functions to cancel, and their code may catch the request and continue.", n), "them"
	}
	ctx, cancel := context.WithTimeout(ctx, warnWithin)
	defer cancel()
	h, command := &cli.Hints{Cmd: x.cmd}, ""
	final := h.CommandWithout("final", "force", "once", "request-id", "token") + " --final"
	switch supported, _ := cli.HasFeature(ctx, x.client, cancelFinalFeature); {
	case !supported:
	case cli.FlagText(x.cmd, "query") != "":
		h.Add(final)
	case x.ids.more == 0:
		h.Add(final, x.ids.items...)
	default:
		text += " To allow them only shielded calls and compensations, run the command again with --final."
	}
	if len(h.Lines) > 0 {
		text, command = text+" To allow "+them+" only shielded calls and compensations, run:", "  "+h.Lines[0]+"\n"
	}
	fmt.Fprint(out, cli.Wrap(text, 0, cli.TerminalWidth(out)), "\n", command)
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
	if r.handled || r.s.Verb != apiv1.BulkExecutionsRequest_CANCEL || r.s.force || r.s.Final || r.cmd.Flags().Changed("once") {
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
