package work

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// compensateOptions holds the flags of "pawl execution compensate".
type compensateOptions struct {
	query, reason, requestID, build string
	discardEarlierRounds, yes       bool
	undo                            []uint32
}

func newCompensate(g *cli.Globals) *cobra.Command {
	var o compensateOptions
	var undo []uint
	c := &cobra.Command{
		Use: "compensate ID...", Short: "Run the failed and remaining compensations of executions",
		Long: cli.Wrap("Run the compensations of finished executions that have failed or did not run. A failed compensation keeps its "+
			"idempotency key. The execution then ends with its earlier status. With several ids or --query, the exit code "+
			"is 1 if any execution was rejected.", 0, cli.HelpWidth),
		Example: "  pawl execution compensate 3f-05c2-a71 --reason 'the provider is back'\n" +
			"  pawl execution compensate --query 'failedCompensations > 0' --dry-run",
		Args: cli.WantArgs(0, MaxSelected),
		RunE: func(cmd *cobra.Command, ids []string) error {
			switch {
			case len(ids) == 0 && o.query == "":
				return cli.Usagef("%s takes at least one id, --key or --query; see %[1]s --help", cmd.CommandPath())
			case len(ids) > 0 && o.query != "":
				return cli.Usagef("query: cannot be combined with ids")
			case cmd.Flags().Changed("build") && o.build == "":
				return cli.Usagef("build: must not be empty")
			case len(undo) > 0 && (len(ids) != 1 || !o.discardEarlierRounds):
				return cli.Usagef("undo: needs one execution and --discard-earlier-rounds")
			case slices.ContainsFunc(undo, func(n uint) bool { return n == 0 || n > math.MaxUint32 }):
				return cli.Usagef("undo: must list numbers from the table that --dry-run prints")
			}
			for _, n := range slices.Compact(slices.Sorted(slices.Values(undo))) {
				o.undo = append(o.undo, uint32(n))
			}
			return o.run(g, cmd, ids)
		},
	}
	c.Flags().StringVar(&o.query, "query", "", "select the executions with a search query, instead of ids")
	c.Flags().StringVar(&o.build, "build", "", "run the compensations on this build; --dry-run does not check it")
	c.Flags().StringVar(&o.reason, "reason", "", reasonUsage)
	c.Flags().StringVar(&o.requestID, "request-id", "", cli.RequestIDUsage)
	c.Flags().BoolVar(&o.discardEarlierRounds, "discard-earlier-rounds", false, "delete the compensations from before continue_with or rerun --input, so that those rounds stay in effect")
	c.Flags().UintSliceVar(&undo, "undo", nil, "with --discard-earlier-rounds, run these compensations instead; --dry-run lists their numbers")
	c.Flags().BoolVarP(&o.yes, "yes", "y", false, "do not ask before undoing or discarding earlier rounds")
	return cli.WithDryRun(c)
}

func (o compensateOptions) run(g *cli.Globals, cmd *cobra.Command, ids []string) error {
	mayAsk := !o.yes && !cli.IsDryRun(cmd) && !g.JSON() && cli.InputIsTerminal(cmd) && cli.IsTerminal(cmd.ErrOrStderr())
	earlier := 0
	err := g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
		err := cmp.Or(cli.RequireFeature(ctx, c, o.build != "", "builds", "build"),
			cli.RequireFeature(ctx, c, o.discardEarlierRounds, repairsFeature, "discard-earlier-rounds"))
		if err == nil && o.query != "" {
			ids, err = SelectExecutions(ctx, c, o.query, false) // newest first, so children precede their parents
		}
		if err == nil && (mayAsk || cli.IsDryRun(cmd) || o.discardEarlierRounds) {
			earlier, err = o.showEarlierRounds(ctx, cmd, c, ids)
		}
		return err
	})
	if err == nil && mayAsk && earlier > 0 {
		err = o.askAboutEarlierRounds(cmd, earlier)
	}
	if err != nil {
		return err
	}
	return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
		if len(ids) == 1 && o.query == "" {
			return o.compensateOne(ctx, g, cmd, c, ids[0])
		}
		return o.compensateMany(ctx, g, cmd, c, ids)
	})
}

func (o compensateOptions) compensateOne(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client, id string) error {
	res, err := o.send(ctx, cmd, c, id)
	if err != nil {
		return err
	}
	compensations := cli.Count(int(res.Compensations), "compensation")
	effects, result := []string{"run " + compensations + " of execution " + id}, "running "+compensations
	if o.discardEarlierRounds {
		effects = append(effects, "permanently discard any other compensations of its earlier rounds")
		result += "; discarded any other compensations of earlier rounds"
	}
	if cli.IsDryRun(cmd) {
		return cli.PrintDryRun(g, cmd, effects...)
	}
	return cli.PrintResult(g, cmd, res, result)
}

// compensateMany continues after a rejection, and stops at a request whose outcome is unknown.
func (o compensateOptions) compensateMany(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client, ids []string) (err error) {
	if len(ids) == 0 && !g.JSON() {
		fmt.Fprintln(cmd.ErrOrStderr(), "no execution matches the query")
	}
	res, stopped := oneAtATime(ctx, ids, func(id string) error {
		_, err := o.send(ctx, cmd, c, id)
		return err
	})
	if stopped != nil {
		stopped = fmt.Errorf("stopped after %d of %d executions: %w", len(res.Results), len(ids), stopped)
	}
	table := verb{done: "compensating"}
	if cli.IsDryRun(cmd) {
		table.done = "would be compensated"
	}
	refused, err := table.printResults(g, cmd, res)
	if err = errors.Join(err, stopped); err == nil && refused > 0 {
		return &cli.CodedError{Code: cli.ExitFailed, Err: fmt.Errorf("%d of %d executions were rejected", refused, len(ids))}
	}
	return err
}

// send compensates one execution, and prints the warning. A dry run only reads the execution.
func (o compensateOptions) send(ctx context.Context, cmd *cobra.Command, c *pawl.Client, id string) (res *apiv1.CompensateExecutionResponse, err error) {
	if cli.IsDryRun(cmd) {
		res, err = o.preview(ctx, c, id)
	} else {
		res, err = c.Executions().Compensate(ctx, &apiv1.CompensateExecutionRequest{
			ExecutionId: id, Build: o.build, DiscardEarlierRounds: o.discardEarlierRounds, Undo: o.undo,
			Reason: o.reason, RequestId: requestIDFor(o.requestID, id)})
	}
	if res.GetWarning() != "" {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s: %s\n", id, cli.InLine(res.Warning))
	}
	return res, err
}

func (o compensateOptions) preview(ctx context.Context, c *pawl.Client, id string) (*apiv1.CompensateExecutionResponse, error) {
	res, err := c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id})
	switch e := res.GetExecution(); {
	case err != nil:
		return nil, err
	case e.Status < apiv1.Execution_COMPLETED:
		return nil, cli.Refusalf(string(fsm.Conflict), "cannot compensate execution %s: it is still %s", e.Id, e.Status)
	case e.FailedCompensations == 0:
		return nil, cli.Refusalf(string(fsm.Conflict), "cannot compensate execution %s: it is %s and has no failed or remaining compensation", e.Id, e.Status)
	case o.discardEarlierRounds:
		return &apiv1.CompensateExecutionResponse{Compensations: e.FailedCompensations - e.EarlierRoundCompensations + int32(len(o.undo))}, nil
	default:
		return &apiv1.CompensateExecutionResponse{Compensations: e.FailedCompensations, Warning: fsm.EarlierRoundsWarning(cli.EarlierRoundCompensations(e))}, nil
	}
}

// notUndoneText describes the failed compensations of an execution, or returns "".
func notUndoneText(e *apiv1.Execution) string {
	if e.FailedCompensations == 0 {
		return ""
	}
	text := cli.Count(int(e.FailedCompensations), "compensation") + " failed or did not run"
	if n := cli.EarlierRoundCompensations(e); n > 0 {
		text += fmt.Sprintf(", including %d of earlier rounds", n)
	}
	return text
}

// showEarlierRounds counts the compensations of earlier rounds. It lists all compensations of an execution that has
// such rounds, and in a dry run those of every function.
// It skips an execution whose read is rejected, because Compensate reports its own error.
func (o compensateOptions) showEarlierRounds(ctx context.Context, cmd *cobra.Command, c *pawl.Client, ids []string) (n int, err error) {
	var last *apiv1.GetExecutionResponse
	_, err = oneAtATime(ctx, ids, func(id string) (err error) {
		last, err = c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id, Compensations: true})
		earlier := cli.EarlierRoundCompensations(last.GetExecution())
		if n += earlier; earlier == 0 && !cli.IsDryRun(cmd) || len(last.Compensations) == 0 { // A 0.4.0 node sends no list.
			return err
		}
		return o.printCompensations(cmd.ErrOrStderr(), last)
	})
	if err == nil && cli.IsDryRun(cmd) {
		err = o.checkUndo(last) // With --undo, there is one execution.
	}
	return n, err
}

func (o compensateOptions) printCompensations(out io.Writer, res *apiv1.GetExecutionResponse) error {
	fmt.Fprintf(out, "Compensations of execution %s:\n", res.Execution.Id)
	t := cli.NewTable(out, "NUMBER", "ACTION", "EARLIER ROUND", "NAME", "INPUT")
	for _, c := range res.Compensations {
		action, round := "run", "no"
		if c.EarlierRound {
			round = "yes"
			if o.discardEarlierRounds && !slices.Contains(o.undo, c.Number) {
				action = "discard"
			}
		}
		t.WideRow(fmt.Sprint(c.Number), action, round, c.Name, cmp.Or(c.Input, "(too large to list)"))
	}
	err := t.Flush()
	if more := int(res.Execution.FailedCompensations) - len(res.Compensations); more > 0 {
		fmt.Fprintf(out, "and %d more\n", more)
	}
	return err
}

// checkUndo predicts the server's rejection of --undo.
func (o compensateOptions) checkUndo(res *apiv1.GetExecutionResponse) error {
	for _, number := range o.undo {
		listed := slices.ContainsFunc(res.GetCompensations(), func(c *apiv1.RemainingCompensation) bool { return c.Number == number && c.EarlierRound })
		if res.GetExecution() != nil && !listed {
			return cli.Refusalf(string(fsm.Conflict), "undo: execution %s lists no compensation %d of an earlier round", res.Execution.Id, number)
		}
	}
	return nil
}

func (o compensateOptions) askAboutEarlierRounds(cmd *cobra.Command, n int) error {
	question := "undo the earlier rounds too?"
	switch {
	case !o.discardEarlierRounds:
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: "+fsm.EarlierRoundsWarning(n))
	case n <= len(o.undo):
		return nil
	default:
		question = "permanently discard " + cli.Count(n-len(o.undo), "compensation") + "?"
	}
	if agreed, err := cli.Ask(cmd, question); !agreed {
		return cmp.Or[error](err, &cli.CodedError{Code: cli.ExitFailed, Err: errors.New("nothing was changed")})
	}
	return nil
}
