package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

func newExecutionWhy(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "why ID [REF]", Short: "Explain why an execution or task is waiting",
		Long: `Explain why an execution and each of its open tasks are waiting. To explain one
task, pass its id, or its reference name after the execution. The tasks of a
sub-workflow follow the task that started it, marked with >.`,
		Example: "  pawl execution why 3f-05c2-a71\n  pawl execution why 3f-05c2-a71 charge", Args: wantArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.ExplainExecutionRequest{Id: args[0]}
			if len(args) == 2 {
				req.Ref = args[1]
			}
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Executions().Explain(ctx, req)
				if err != nil {
					return err
				}
				if g.answer = res; g.json() {
					return printJSON(cmd, res)
				}
				if err := printWhy(ctx, cmd, c, res); err != nil {
					return err
				}
				if len(res.Reasons) == 1 && res.Reasons[0].Kind == fsm.WhyEnded && res.Reasons[0].Ref == "" {
					printOutcome(ctx, cmd, c, req.Id)
				}
				return nil
			})
		},
	}
}

func printWhy(ctx context.Context, cmd *cobra.Command, c *pawl.Client, res *apiv1.ExplainExecutionResponse) error {
	out := cmd.OutOrStdout()
	stacks := stallStacks{}
	for _, r := range res.Reasons {
		heading := strings.Repeat("> ", int(r.Depth)) + cmp.Or(oneLine(r.Ref), "execution") + ": " + r.Kind
		if until := when(r.Until); until != "" {
			heading += " until " + until
		}
		if r.Ref != "" && r.TaskId != "" {
			heading += " (task " + r.TaskId + ")"
		}
		const indent = 2
		text := wrap(inLine(r.Text), indent, terminalWidth(out))
		if first, stack, ok := strings.Cut(r.Text, "\n"); ok && r.Kind == fsm.WhyStalled {
			text = wrap(inLine(first), indent, terminalWidth(out)) + strings.ReplaceAll("\n"+stack, "\n", "\n    ")
		}
		if _, err := fmt.Fprintf(out, "%s\n%*s%s\n%s", heading, indent, "", text, stacks.next(ctx, c, r.Kind, r.TaskId)); err != nil {
			return err
		}
	}
	if !res.More {
		return nil
	}
	_, err := fmt.Fprintln(cmd.ErrOrStderr(), "more tasks are open; pass a reference name to explain one of them")
	return err
}

// printOutcome prints why an execution has ended. It prints nothing if the execution cannot be read.
func printOutcome(ctx context.Context, cmd *cobra.Command, c *pawl.Client, id string) {
	res, err := c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id})
	if err != nil {
		return
	}
	out := cmd.OutOrStdout()
	for _, line := range []string{res.Execution.Reason, notUndoneText(res.Execution)} {
		if line != "" {
			fmt.Fprintln(out, "  "+wrap(inLine(line), 2, terminalWidth(out)))
		}
	}
}
