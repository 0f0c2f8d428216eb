package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// showEarlierRounds counts the compensations of earlier rounds. It lists all compensations of an execution that has
// such rounds, and in a dry run those of every function.
// It skips an execution whose read is rejected, because Compensate reports its own error.
func (o compensateOptions) showEarlierRounds(ctx context.Context, cmd *cobra.Command, c *pawl.Client, ids []string) (n int, err error) {
	var last *apiv1.GetExecutionResponse
	_, err = oneAtATime(ctx, ids, func(id string) (err error) {
		last, err = c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id, Compensations: true})
		earlier := earlierRoundCompensations(last.GetExecution())
		if n += earlier; earlier == 0 && !isDryRun(cmd) || len(last.Compensations) == 0 { // A 0.4.0 node sends no list.
			return err
		}
		return o.printCompensations(cmd.ErrOrStderr(), last)
	})
	if err == nil && isDryRun(cmd) {
		err = o.checkUndo(last) // With --undo, there is one execution.
	}
	return n, err
}

func (o compensateOptions) printCompensations(out io.Writer, res *apiv1.GetExecutionResponse) error {
	fmt.Fprintf(out, "Compensations of execution %s:\n", res.Execution.Id)
	t := newTable(out, "NUMBER", "ACTION", "EARLIER ROUND", "NAME", "INPUT")
	for _, c := range res.Compensations {
		action, round := "run", "no"
		if c.EarlierRound {
			round = "yes"
			if o.discardEarlierRounds && !slices.Contains(o.undo, c.Number) {
				action = "discard"
			}
		}
		t.wide(fmt.Sprint(c.Number), action, round, c.Name, cmp.Or(c.Input, "(too large to list)"))
	}
	err := t.flush()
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
			return refusalf(string(fsm.Conflict), "undo: execution %s lists no compensation %d of an earlier round", res.Execution.Id, number)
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
		question = "permanently discard " + count(n-len(o.undo), "compensation") + "?"
	}
	if agreed, err := ask(cmd, question); !agreed {
		return cmp.Or[error](err, &codedError{exitFailed, errors.New("nothing was changed")})
	}
	return nil
}

// earlierRoundCompensations returns the server's count. A 0.4.0 leader sends none, but lists them in the output.
func earlierRoundCompensations(e *apiv1.Execution) int {
	listed := min(strings.Count(e.GetOutput(), fsm.HeldCompensationReason), int(e.GetFailedCompensations()))
	return cmp.Or(int(e.GetEarlierRoundCompensations()), listed)
}
