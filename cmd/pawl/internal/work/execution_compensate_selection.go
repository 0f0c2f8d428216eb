package work

import (
	"cmp"
	"context"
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

// compensationNumbers returns the sorted, distinct numbers of a flag.
func compensationNumbers(cmd *cobra.Command, flag string) (numbers []uint32, _ error) {
	values, err := cmd.Flags().GetUintSlice(flag)
	if err != nil || cmd.Flags().Changed(flag) && len(values) == 0 || slices.ContainsFunc(values, func(n uint) bool { return n == 0 || n > math.MaxUint32 }) {
		return nil, cli.Usagef("%s: must list numbers from the table that --dry-run prints", flag)
	}
	for _, n := range slices.Compact(slices.Sorted(slices.Values(values))) {
		numbers = append(numbers, uint32(n))
	}
	return numbers, nil
}

func (o compensateOptions) selects() bool { return len(o.toRun)+len(o.dismiss) > 0 }

// checkSelection rejects the arguments that --run and --dismiss do not allow.
func (o compensateOptions) checkSelection(ids []string) error {
	switch both := slices.IndexFunc(o.dismiss, func(n uint32) bool { return slices.Contains(o.toRun, n) }); {
	case len(ids) != 1:
		return cli.Usagef("--run and --dismiss need exactly one execution, and cannot be combined with --query")
	case o.discardEarlierRounds || len(o.undo) > 0:
		return cli.Usagef("--run and --dismiss cannot be combined with --discard-earlier-rounds or --undo")
	case both >= 0:
		return cli.Usagef("dismiss: compensation %d is also in --run; name it in only one of them", o.dismiss[both])
	}
	return nil
}

// resolve applies --run and --dismiss. The server performs the dry run.
func (o compensateOptions) resolve(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client, id string) error {
	if err := cli.RequireFeature(ctx, c, true, "compensation_selection", "run or dismiss"); err != nil {
		return err
	}
	// The list is only for display, and an operator may lack the permission to read it.
	before, _ := c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id, Compensations: true})
	res, err := c.Executions().ResolveCompensations(ctx, &apiv1.ResolveCompensationsRequest{
		ExecutionId: id, Run: o.toRun, Dismiss: o.dismiss, Build: o.build, DryRun: cli.IsDryRun(cmd), Reason: o.reason, RequestId: requestIDFor(o.requestID, id)})
	if err == nil && len(before.GetCompensations()) > 0 {
		err = o.printCompensations(cmd.ErrOrStderr(), before)
	}
	if err != nil {
		return err
	}
	printCompensateWarning(cmd, id, res.Warning)
	run, dismissed := cli.Count(len(o.toRun), "compensation"), cli.Count(len(o.dismiss), "compensation")
	if cli.IsDryRun(cmd) {
		return cli.PrintDryRun(g, cmd, "run "+run+" of execution "+id, "permanently dismiss "+dismissed)
	}
	return cli.PrintResult(g, cmd, res, "running "+run+"; dismissed "+dismissed)
}

func printCompensateWarning(cmd *cobra.Command, id, warning string) {
	if warning != "" {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s: %s\n", id, cli.InLine(warning))
	}
}

// actionOn returns the effect of the command on a compensation of e.
func (o compensateOptions) actionOn(e *apiv1.Execution, c *apiv1.RemainingCompensation) string {
	switch {
	case slices.Contains(o.dismiss, c.Number):
		return "dismiss"
	case o.selects() && !slices.Contains(o.toRun, c.Number), e.Status < apiv1.Execution_COMPLETED:
		return "keep"
	case !o.discardEarlierRounds || slices.Contains(o.undo, c.Number):
		return "run"
	case c.InDoubt:
		return "refuse"
	case c.EarlierRound:
		return "discard"
	}
	return "run"
}

func (o compensateOptions) printCompensations(out io.Writer, res *apiv1.GetExecutionResponse) error {
	fmt.Fprintf(out, "Compensations of execution %s:\n", res.Execution.Id)
	t := cli.NewTable(out, "NUMBER", "ACTION", "EARLIER ROUND", "NAME", "INPUT")
	for _, c := range res.Compensations {
		round := "no"
		if c.InDoubt {
			round = "unknown"
		} else if c.EarlierRound {
			round = "yes"
		}
		t.WideRow(fmt.Sprint(c.Number), o.actionOn(res.Execution, c), round, c.Name, cmp.Or(c.Input, "(too large to list)"))
	}
	err := t.Flush()
	if more := int(res.Execution.FailedCompensations) - len(res.Compensations); more > 0 {
		fmt.Fprintf(out, "and %d more\n", more)
	}
	for _, c := range res.Compensations {
		if c.CompensatedKey != "" {
			fmt.Fprintf(out, "Compensation %d undoes the step with the idempotency key %s.\n", c.Number, c.CompensatedKey)
		}
		if c.IdempotencyKey != "" {
			fmt.Fprintf(out, "Compensation %d has failed with the idempotency key %s: %s\n", c.Number, c.IdempotencyKey, cli.InLine(c.Reason))
		}
	}
	if slices.ContainsFunc(res.Compensations, (*apiv1.RemainingCompensation).GetInDoubt) {
		fmt.Fprintln(out, `"unknown" means that a restart or a rerun may have repeated the work. Check whether it is a duplicate or still valid.`)
	}
	return err
}

// checkDiscard predicts the server's rejection of --discard-earlier-rounds and --undo.
func (o compensateOptions) checkDiscard(res *apiv1.GetExecutionResponse) error {
	for _, number := range o.undo {
		if !slices.ContainsFunc(res.Compensations, func(c *apiv1.RemainingCompensation) bool { return c.Number == number && (c.EarlierRound || c.InDoubt) }) {
			return cli.Refusalf(string(fsm.Conflict), "undo: execution %s lists no compensation %d of an earlier round", res.Execution.Id, number)
		}
	}
	if numbers := o.numbersByAction(res); len(numbers["refuse"]) > 0 {
		return cli.Refusalf(string(fsm.Conflict), "%s", fsm.DoubtRefusal(res.Execution.Id, numbers["refuse"], numbers["run"], numbers["discard"]))
	}
	return nil
}

// numbersByAction groups the listed compensations by the result of actionOn.
func (o compensateOptions) numbersByAction(res *apiv1.GetExecutionResponse) map[string][]uint32 {
	numbers := map[string][]uint32{}
	for _, c := range res.Compensations {
		action := o.actionOn(res.Execution, c)
		numbers[action] = append(numbers[action], c.Number)
	}
	return numbers
}

// possiblyValid counts the compensations whose work may still be valid, as fsm.ValidWorkWarning needs them.
func possiblyValid(res *apiv1.GetExecutionResponse) (earlier, others int) {
	for _, c := range res.GetCompensations() {
		if !c.EarlierRound && (c.InDoubt || res.Execution.Status == apiv1.Execution_COMPLETED) {
			others++
		}
	}
	return cli.EarlierRoundCompensations(res.GetExecution()), others
}
