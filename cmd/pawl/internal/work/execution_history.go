package work

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

func newExecutionHistory(g *cli.Globals) *cobra.Command {
	var waterfall, byItem bool
	c := &cobra.Command{
		Use: "history [ID]", Short: "Show every task attempt, with its timing and result",
		Example: "  pawl execution history 3f-05c2-a71\n  pawl execution history --key order-1 --waterfall", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !cmd.Flags().Changed("by-item") {
				byItem = cli.IsTerminal(cmd.OutOrStdout()) // Scripts rely on one row for each attempt.
			} else if !waterfall {
				return cli.Usagef("by-item: requires --waterfall")
			}
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				if waterfall && !g.JSON() {
					in, err := c.Executions().Inspect(ctx, &apiv1.InspectExecutionRequest{ExecutionId: args[0]})
					if g.Answer = in; err != nil {
						return err
					}
					return printWaterfall(cmd, in, byItem)
				}
				res, err := withAllTasks(ctx, c, args[0])
				if err != nil {
					return err
				}
				if g.Answer = res; g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				rows := [][]string{{"SCHEDULED", "REF", "ATTEMPT", "STATUS", "WAITED", "RAN", "RESULT"}}
				for _, k := range res.Tasks {
					result := cmp.Or(ownReason(k), cli.Decrypted(cmd, k.Output), "-")
					if k.Status == apiv1.Task_SCHEDULED {
						result = "-"
					}
					rows = append(rows, []string{cli.TimeText(k.Scheduled), k.Ref, AttemptNumber(k.Retry), taskStatusText(k), timeBetween(k.Scheduled, k.Started),
						timeBetween(k.Started, k.Ended), cli.OneLine(result)})
				}
				return cli.PrintFitted(cmd.OutOrStdout(), rows, "WAITED", "SCHEDULED")
			})
		},
	}
	c.Flags().BoolVar(&waterfall, "waterfall", false, "draw the attempts on a time axis; long loops and repeated calls are folded")
	c.Flags().BoolVar(&byItem, "by-item", false, "with --waterfall, group each batch by item, failed items first; the default in a terminal")
	return c
}

// withAllTasks reads an execution with all pages of its tasks, unless ctx ends first.
func withAllTasks(ctx context.Context, c *pawl.Client, id string) (*apiv1.GetExecutionResponse, error) {
	req := &apiv1.GetExecutionRequest{ExecutionId: id, Tasks: true, PageBySize: true}
	var tasks []*apiv1.Task
	for {
		res, err := c.Executions().Get(ctx, req)
		if err != nil {
			return nil, err
		}
		tasks = append(tasks, res.Tasks...)
		if req.FirstSerial = res.NextSerial; res.NextSerial == 0 {
			res.Tasks = tasks
			return res, nil
		}
	}
}

// shownTasks is the number of tasks that "execution get --tasks" shows.
const shownTasks = 1000

// withFirstTasks reads an execution and, if asked, up to shownTasks tasks. Large tasks take several pages.
func withFirstTasks(ctx context.Context, c *pawl.Client, id string, tasks bool) (*apiv1.GetExecutionResponse, error) {
	res, err := c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id, Tasks: tasks, PageBySize: true})
	for err == nil && res.NextSerial != 0 && len(res.Tasks) < shownTasks {
		before := res.Tasks
		req := &apiv1.GetExecutionRequest{ExecutionId: id, Tasks: true, PageBySize: true, FirstSerial: res.NextSerial, TaskLimit: int32(shownTasks - len(before))}
		if res, err = c.Executions().Get(ctx, req); err == nil {
			res.Tasks = append(before, res.Tasks...)
		}
	}
	return res, err
}

// AttemptNumber counts attempts from 1, as the console does.
func AttemptNumber(retry uint32) string { return fmt.Sprint(retry + 1) }

// ownReason returns the reason of an attempt. An open retry still carries that of the previous attempt.
func ownReason(k *apiv1.Task) string {
	if k.Parked {
		return "parked: " + k.Reason
	}
	if k.Status < apiv1.Task_COMPLETED && k.Retry > 0 {
		return ""
	}
	return k.Reason
}

func timeBetween(from, to *timestamppb.Timestamp) string {
	if cli.TimeText(from) == "" || cli.TimeText(to) == "" {
		return "-"
	}
	return to.AsTime().Sub(from.AsTime()).String()
}

// traced is the output format of an intervention.
type traced struct {
	Verb     string `json:"verb"`
	Reason   string `json:"reason"`
	Time     string `json:"time"`
	Ref      string `json:"ref"`
	Assignee string `json:"assignee"`
	By       string `json:"by,omitempty"`
}

func newExecutionTrace(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "trace ID", Short: "Show manual interventions, such as pauses and retries",
		Long:    "Show the pauses, retries, skips and other interventions in an execution, with\ntheir reasons. The newest 100 are listed, oldest first.",
		Example: "  pawl execution trace 3f-05c2-a71", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Executions().Inspect(ctx, &apiv1.InspectExecutionRequest{ExecutionId: args[0]})
				if err != nil {
					return err
				}
				list := []traced{}
				for _, i := range res.Interventions {
					list = append(list, traced{Verb: i.Verb, Reason: i.Reason, Time: cli.TimeText(i.Time), Ref: i.Ref, Assignee: i.Assignee, By: i.By})
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, map[string]any{"interventions": list, "position": res.Position})
				}
				return printTrace(cmd, list)
			})
		},
	}
}

func printTrace(cmd *cobra.Command, list []traced) error {
	if len(list) == 0 {
		_, err := fmt.Fprintln(cmd.ErrOrStderr(), "the execution has no interventions")
		return err
	}
	// A cluster without a key records no callers, so its table has no column for them.
	withCaller := slices.ContainsFunc(list, func(i traced) bool { return i.By != "" })
	row := func(time, operation, by, ref, reason string) []string {
		if withCaller {
			return []string{time, operation, by, ref, reason}
		}
		return []string{time, operation, ref, reason}
	}
	t := cli.NewTable(cmd.OutOrStdout(), row("TIME", "OPERATION", "BY", "REF", "REASON")...)
	for _, i := range list {
		if i.Assignee != "" {
			i.Verb += " to " + i.Assignee
		}
		t.WideRow(row(i.Time, i.Verb, i.By, i.Ref, i.Reason)...)
	}
	return t.Flush()
}

func newExecutionWhy(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "why ID [REF]", Short: "Explain why an execution or task is waiting",
		Long: `Explain why an execution and each of its open tasks are waiting. To explain one
task, pass its id, or its reference name after the execution. The tasks of a
sub-workflow follow the task that started it, marked with >.

The stalls of forward-only functions come first, each with its error, its stack
trace, its next attempt and the commands that apply.`,
		Example: "  pawl execution why 3f-05c2-a71\n  pawl execution why 3f-05c2-a71 charge", Args: cli.WantArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.ExplainExecutionRequest{Id: args[0]}
			if len(args) == 2 {
				req.Ref = args[1]
			}
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Executions().Explain(ctx, req)
				if err != nil {
					return err
				}
				if g.Answer = res; g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				return printWhy(ctx, cmd, c, req.Id, res)
			})
		},
	}
}

func printWhy(ctx context.Context, cmd *cobra.Command, c *pawl.Client, id string, res *apiv1.ExplainExecutionResponse) error {
	const indent = 2
	out := cmd.OutOrStdout()
	stacks, remedies := stallStacks{}, remedyFormatter{cmd, cli.TerminalWidth(out)}
	stalls, others := remedies.stalls(ctx, c, res.Reasons)
	if len(others) > 0 {
		stalls = append(stalls, "") // for a blank line after the last stall
	}
	if _, err := fmt.Fprint(out, strings.Join(stalls, "\n")); err != nil {
		return err
	}
	remedies.width -= indent
	for _, r := range others {
		heading := strings.Repeat("> ", int(r.Depth)) + cmp.Or(cli.OneLine(r.Ref), "execution") + ": " + r.Kind
		if r.Location != "" {
			heading += " at " + cli.OneLine(r.Location)
		}
		if until := cli.TimeText(r.Until); until != "" {
			heading += " until " + until
		}
		if r.Ref != "" && r.TaskId != "" {
			heading += " (task " + r.TaskId + ")"
		}
		text := cli.Wrap(cli.InLine(cli.KeepSelection(cmd, r.Text)), indent, cli.TerminalWidth(out))
		if first, stack, ok := strings.Cut(r.Text, "\n"); ok && r.Kind == fsm.WhyStalled {
			text = cli.Wrap(cli.InLine(cli.KeepSelection(cmd, first)), indent, cli.TerminalWidth(out)) + strings.ReplaceAll("\n"+stack, "\n", "\n    ")
		} else if cli.IsForwardOnlyBackoff(r) {
			text = cli.Indent(indent, strings.TrimSpace(remedies.backoff(r)))
		} else if len(r.Advice) > 0 {
			text = cli.Indent(indent, strings.TrimSpace(remedies.advice(r.Text, r.Advice)))
		}
		text = fmt.Sprintf("%s\n%*s%s", heading, indent, "", text)
		if isSummary(r) {
			text = cli.Wrap(cli.InLine(r.Text), 0, cli.TerminalWidth(out))
		}
		if _, err := fmt.Fprintf(out, "%s\n%s", text, stacks.next(ctx, c, r.Kind, r.TaskId)); err != nil {
			return err
		}
		if r.Kind == fsm.WhyEnded && r.Ref == "" && r.Depth == 0 && (len(res.Reasons) == 1 || slices.ContainsFunc(others, listsRemainingEffects)) {
			printOutcome(ctx, cmd, c, id)
		}
	}
	if slices.ContainsFunc(others, func(r *apiv1.WaitReason) bool { return r.Kind == fsm.WhyEnded && isSummary(r) }) {
		printNextCommands(ctx, cmd, c, id)
	}
	if !res.More {
		return nil
	}
	_, err := fmt.Fprintln(cmd.ErrOrStderr(), "more tasks are open; pass a reference name to explain one of them")
	return err
}

// isSummary reports whether a reason describes the whole execution in a sentence that needs no heading.
func isSummary(r *apiv1.WaitReason) bool {
	return r.Depth == 0 && (r.Kind == fsm.WhyCalls && r.Ref == def.FunctionRef || r.Kind == fsm.WhyEnded && r.Ref == "")
}

func listsRemainingEffects(r *apiv1.WaitReason) bool { return r.Kind == cli.WhyRemainingEffects }

// printOutcome prints why an execution has ended. It prints nothing if the execution cannot be read.
func printOutcome(ctx context.Context, cmd *cobra.Command, c *pawl.Client, id string) {
	res, err := c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id})
	if err != nil {
		return
	}
	out := cmd.OutOrStdout()
	for _, line := range []string{res.Execution.Reason, notUndoneText(res.Execution)} {
		if line != "" {
			fmt.Fprintln(out, "  "+cli.Wrap(cli.InLine(line), 2, cli.TerminalWidth(out)))
		}
	}
}

// printNextCommands suggests how to investigate an execution that has failed or timed out. It prints nothing for
// other executions, or if the execution cannot be read.
func printNextCommands(ctx context.Context, cmd *cobra.Command, c *pawl.Client, id string) {
	res, _ := c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id})
	e := res.GetExecution()
	if e.GetStatus() != apiv1.Execution_FAILED && e.GetStatus() != apiv1.Execution_TIMED_OUT {
		return
	}
	f := remedyFormatter{cmd, cli.TerminalWidth(cmd.OutOrStdout())}
	text := f.paragraph("To list all attempts and their errors, run:") + f.command(advice.To("execution history", e.Id))
	if e.FailedTaskId != "" {
		text += f.paragraph("To see the input and output of the failed task, run:") + f.command(advice.To("task get", e.FailedTaskId))
	}
	if !e.ForwardOnly && e.Entity == "" && e.RequestFunction == "" { // The others cannot be retried.
		text += f.paragraph("To preview a retry, run:") + f.command(advice.To("execution retry", e.Id).WithSwitch("dry-run"))
	}
	fmt.Fprint(cmd.OutOrStdout(), "\n"+text)
}
