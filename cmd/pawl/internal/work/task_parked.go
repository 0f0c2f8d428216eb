package work

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

func newTaskParked(g *cli.Globals) *cobra.Command {
	return cli.NewGroup("parked", "List, resume, fail or complete the parked calls of functions",
		"  pawl task parked list\n  pawl task parked resume --step charge", nil,
		newParkedList(g),
		newParkedAction(g, apiv1.ResolveParkedRequest_RESUME, "resumed", &cobra.Command{
			Use: "resume", Short: "Run parked calls again",
			Long:    "Run parked calls again. Each keeps its idempotency key and gets all its retries.\nA step whose result could not be stored also runs again.\n\nA call that may repeat an earlier call runs only with --new-work. First compare\nboth calls with \"pawl task parked list\".",
			Example: "  pawl task parked resume --step charge --reason 'the provider is back'\n  pawl task parked resume --execution 3f-05c2-a71 --call notify__3 --new-work",
		}),
		newParkedAction(g, apiv1.ResolveParkedRequest_FAIL, "failed", &cobra.Command{
			Use: "fail", Short: "Fail parked calls with their last error",
			Long:    "Fail parked calls with their last error. A function that does not catch the\nerror runs its compensations and fails.",
			Example: "  pawl task parked fail --step charge --definition checkout --dry-run",
		}),
		newParkedAction(g, apiv1.ResolveParkedRequest_COMPLETE, "completed", &cobra.Command{
			Use: "complete", Short: "Complete parked calls with a result",
			Long:    "Complete parked calls with a result. The steps do not run. Write a value that\nis not an object as {\"result\": VALUE}.\n\nIf a call repeats the work of an earlier call, --same-as gives it the result\nor error of that call. If that call is held for a retry, it runs first.",
			Example: "  pawl task parked complete --execution 3f-05c2-a71 --call charge --result '{\"paid\":true}'\n  pawl task parked complete --execution 3f-05c2-a71 --call pay__2 --same-as pay",
		}))
}

func addParkedFilters(c *cobra.Command, req *apiv1.ResolveParkedRequest) {
	c.Flags().StringVar(&req.Step, "step", "", "select the calls of this step or task type")
	c.Flags().StringVar(&req.Definition, "definition", "", "select the calls that this function has made")
	c.Flags().StringVar(&req.ExecutionId, "execution", "", "select the calls of the execution with this id or short id")
	c.Flags().StringVar(&req.Ref, "call", "", "select the call with this reference name")
}

func newParkedList(g *cli.Globals) *cobra.Command {
	filter, req := &apiv1.ResolveParkedRequest{}, &apiv1.ListTasksRequest{}
	c := &cobra.Command{
		Use: "list", Short: "List parked calls with their last errors", Aliases: []string{"ls"},
		Long:    "List parked calls with their last errors. If a call may repeat an earlier call,\nthe list also shows the arguments of both, and the commands that resolve it.",
		Example: "  pawl task parked list --step charge --count", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			req.Query = parkedQuery(filter)
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				if err := cli.RequireFeature(ctx, c, true, repairsFeature, "parked"); err != nil {
					return err
				}
				res, err := c.Tasks().List(ctx, req)
				if err != nil {
					return err
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				rows := [][]string{{"EXECUTION", "DEFINITION", "STEP", "CALL", "PARKED", "REASON"}}
				for _, f := range res.Tasks {
					rows = append(rows, []string{f.Task.ExecutionId, f.Definition, f.Task.Name, f.Task.Ref, cli.TimeText(f.Task.Scheduled), cli.OneLine(f.Task.Reason)})
				}
				if err := cli.PrintFitted(cmd.OutOrStdout(), rows, "PARKED", "DEFINITION", "STEP", "REASON"); err != nil {
					return err
				}
				if err := printPossibleRepeats(ctx, cmd, c, res.Tasks); err != nil {
					return err
				}
				return restOfList(cmd, req.Count, res)
			})
		},
	}
	addParkedFilters(c, filter)
	c.Flags().Int32Var(&req.Limit, "limit", 100, "maximum number of results, up to 5000")
	c.Flags().StringVar(&req.Cursor, "cursor", "", "cursor from the previous page")
	c.Flags().BoolVar(&req.Count, "count", false, "also print the total number of matches")
	c.Flags().Bool("full", false, fullUsage)
	return c
}

// parkedQuery returns the task query for the filters of a request.
func parkedQuery(req *apiv1.ResolveParkedRequest) string {
	conditions := []string{"parked = true"}
	for _, f := range [][2]string{{"taskDefName", req.Step}, {"workflowType", req.Definition}, {"workflowId", req.ExecutionId}, {"taskReferenceName", req.Ref}} {
		if f[1] != "" {
			conditions = append(conditions, f[0]+" = "+cli.QueryLiteral(f[1]))
		}
	}
	return strings.Join(conditions, " AND ")
}

// warnOfForwardOnlyName warns if a command selects a call of a forward-only execution by a name that can recur.
func warnOfForwardOnlyName(ctx context.Context, cmd *cobra.Command, c *pawl.Client, req *apiv1.ResolveParkedRequest) {
	if req.ExecutionId == "" {
		return
	}
	if res, _ := c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: req.ExecutionId}); res.GetExecution().GetForwardOnly() {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: if you repeat this command, it can select a call of a later round; prefer the commands that `pawl execution why %s` prints\n", req.ExecutionId)
	}
}

// newParkedAction adds the flags and the behaviour to a command that has only its help texts.
func newParkedAction(g *cli.Globals, action apiv1.ResolveParkedRequest_Action, pastTense string, c *cobra.Command) *cobra.Command {
	req, all := &apiv1.ResolveParkedRequest{Action: action}, false
	c.Args = cli.NoArgs
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := readParkedFlags(cmd, req, all); err != nil {
			return err
		}
		return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
			if err := cli.RequireFeature(ctx, c, true, repairsFeature, "parked"); err != nil {
				return err
			}
			warnOfForwardOnlyName(ctx, cmd, c, req)
			res, err := c.Tasks().ResolveParked(ctx, req)
			if err != nil {
				return err
			}
			calls := cli.Count(int(res.Count), "parked call")
			if req.DryRun {
				return cli.PrintDryRun(g, cmd, cmd.Name()+" "+calls)
			}
			return cli.PrintResult(g, cmd, res, pastTense+" "+calls)
		})
	}
	addParkedFilters(c, req)
	if action == apiv1.ResolveParkedRequest_RESUME {
		c.Flags().BoolVar(&req.NewWork, "new-work", false, "select the calls of one execution that may repeat an earlier call, and run them as new work")
	}
	if action == apiv1.ResolveParkedRequest_COMPLETE {
		c.Flags().StringVar(&req.SameAs, "same-as", "", "use the result of the earlier call with this reference name, which is the same work")
		c.Flags().StringVar(&req.Result, "result", "", "result of the call: a JSON object, @FILE, or - for standard input")
		c.Flags().BoolVar(&all, "all", false, "give the same result to all selected calls of --step")
	}
	c.Flags().StringVar(&req.Reason, "reason", "", reasonUsage)
	c.Flags().StringVar(&req.RequestId, "request-id", "", cli.RequestIDUsage)
	return cli.WithDryRun(c)
}

// readParkedFlags checks the combination of flags, and completes the request.
func readParkedFlags(cmd *cobra.Command, req *apiv1.ResolveParkedRequest, all bool) (err error) {
	req.DryRun = cli.IsDryRun(cmd)
	switch {
	case req.Step == "" && req.ExecutionId == "":
		return cli.Usagef("%s takes --step, --execution or --key; see %s --help", cmd.CommandPath(), cmd.CommandPath())
	case req.Ref != "" && req.ExecutionId == "":
		return cli.Usagef("call: requires --execution or --key")
	case req.NewWork && req.ExecutionId == "":
		return cli.Usagef("new-work: requires --execution or --key")
	case req.SameAs != "" && (req.Ref == "" || all || cmd.Flags().Changed("result")):
		return cli.Usagef("same-as: requires --call, and cannot be combined with --result or --all")
	case req.Action != apiv1.ResolveParkedRequest_COMPLETE, req.SameAs != "":
		return nil
	case !cmd.Flags().Changed("result"):
		return cli.Usagef("result: is required without --same-as; pass a JSON object, @FILE, or - for standard input")
	case all && (req.Step == "" || req.Ref != ""):
		return cli.Usagef("all: requires --step, and cannot be combined with --call")
	case all:
		req.Ref = fsm.AllParkedCalls
	}
	req.Result, err = cli.ReadPayload(cmd, "result", req.Result)
	return err
}

// maxComparedCalls limits the possible repeats that a list compares, because each costs three requests.
const maxComparedCalls = 10

// printPossibleRepeats compares each parked call that may repeat an earlier call with that call.
func printPossibleRepeats(ctx context.Context, cmd *cobra.Command, c *pawl.Client, parked []*apiv1.FoundTask) error {
	repeats := slices.DeleteFunc(slices.Clone(parked), func(f *apiv1.FoundTask) bool { return f.Task.MayRepeat == "" })
	for _, f := range repeats[:min(len(repeats), maxComparedCalls)] {
		res, err := c.Tasks().Get(ctx, &apiv1.GetTaskRequest{TaskId: f.Task.Id}) // A list has no payloads.
		if err != nil {
			return err
		}
		earlier, err := newestAttempt(ctx, c, f.Task.ExecutionId, f.Task.MayRepeat)
		if err != nil {
			return err
		}
		printPossibleRepeat(cmd, res.Task, earlier)
	}
	if more := len(repeats) - maxComparedCalls; more > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "\nThe list has %s. Pass --execution and --call to compare one.\n", cli.Count(more, "more possible repeat"))
	}
	return nil
}

// newestAttempt returns the newest attempt of a call with its payloads. For a deleted call, it sets only Ref.
func newestAttempt(ctx context.Context, c *pawl.Client, execution, ref string) (*apiv1.Task, error) {
	req := &apiv1.ListTasksRequest{Query: "workflowId = " + cli.QueryLiteral(execution) + " AND taskReferenceName = " + cli.QueryLiteral(ref)}
	id := ""
	for more := true; more; more = req.Cursor != "" {
		page, err := c.Tasks().List(ctx, req)
		if err != nil {
			return nil, err
		}
		if req.Cursor = page.Next; len(page.Tasks) > 0 {
			id = page.Tasks[len(page.Tasks)-1].Task.Id
		}
	}
	if id == "" {
		return &apiv1.Task{Ref: ref}, nil
	}
	res, err := c.Tasks().Get(ctx, &apiv1.GetTaskRequest{TaskId: id})
	return res.GetTask(), err
}

// printPossibleRepeat prints both calls, and the command for each answer that the server can accept. It uses standard
// error, so that standard output has only the table.
func printPossibleRepeat(cmd *cobra.Command, parked, earlier *apiv1.Task) {
	out := cmd.ErrOrStderr()
	fmt.Fprintf(out, "\n%s has not run, because it may repeat %s.\n", cli.InLine(parked.Ref), cli.InLine(earlier.Ref))
	status, result := "deleted", ""
	if earlier.Id != "" {
		status = strings.ToLower(earlier.Status.String())
	}
	if earlier.Status == apiv1.Task_COMPLETED {
		result = shownPayload(cmd, earlier.Output)
	}
	cli.PrintFields(out, [][2]string{
		{"parked", cli.InLine(parked.Ref)}, {"  key", cli.InLine(parked.Key)}, {"  arguments", shownPayload(cmd, parked.Input)},
		{"earlier", cli.InLine(earlier.Ref) + " (" + status + ")"}, {"  key", cli.InLine(earlier.Key)},
		{"  arguments", shownPayload(cmd, earlier.Input)}, {"  result", result},
		{"reason", cli.Wrap(cli.InLine(parked.Reason), 0, max(cli.TerminalWidth(out)-12, 0))},
	})
	h, selection := &cli.Hints{Cmd: cmd}, " --execution "+parked.ExecutionId+" --call "+cli.ShellWord(parked.Ref)
	h.Add("task parked resume" + selection + " --new-work")
	h.Add("task parked complete" + selection + " --same-as " + cli.ShellWord(earlier.Ref))
	if parked.Key != "" && parked.Key == earlier.Key {
		fmt.Fprintln(out, "If it is new work, give it another key in the code.")
	} else {
		fmt.Fprintln(out, "If it is new work, run it:\n  "+h.Lines[0])
	}
	if earlier.Status == apiv1.Task_COMPLETED {
		fmt.Fprintln(out, "If it is the same work, use the earlier result:\n  "+h.Lines[1])
	} else if earlier.Id != "" {
		fmt.Fprintln(out, "If it is the same work, use the earlier call's result or error:\n  "+h.Lines[1])
	}
}
