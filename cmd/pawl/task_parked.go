package main

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

func newTaskParked(g *globals) *cobra.Command {
	return group("parked", "List, resume, fail or complete the parked calls of functions",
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

func newParkedList(g *globals) *cobra.Command {
	filter, req := &apiv1.ResolveParkedRequest{}, &apiv1.ListTasksRequest{}
	c := &cobra.Command{
		Use: "list", Short: "List parked calls with their last errors", Aliases: []string{"ls"},
		Long:    "List parked calls with their last errors. If a call may repeat an earlier call,\nthe list also shows the arguments of both, and the commands that resolve it.",
		Example: "  pawl task parked list --step charge --count", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			req.Query = parkedQuery(filter)
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				if err := requireFeature(ctx, c, true, repairsFeature, "parked"); err != nil {
					return err
				}
				res, err := c.Tasks().List(ctx, req)
				if err != nil {
					return err
				}
				if g.json() {
					return printJSON(cmd, res)
				}
				rows := [][]string{{"EXECUTION", "DEFINITION", "STEP", "CALL", "PARKED", "REASON"}}
				for _, f := range res.Tasks {
					rows = append(rows, []string{f.Task.ExecutionId, f.Definition, f.Task.Name, f.Task.Ref, when(f.Task.Scheduled), oneLine(f.Task.Reason)})
				}
				if err := printFitted(cmd.OutOrStdout(), rows, "PARKED", "DEFINITION", "STEP", "REASON"); err != nil {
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
			conditions = append(conditions, f[0]+" = "+queryLiteral(f[1]))
		}
	}
	return strings.Join(conditions, " AND ")
}

// newParkedAction adds the flags and the behaviour to a command that has only its help texts.
func newParkedAction(g *globals, action apiv1.ResolveParkedRequest_Action, pastTense string, c *cobra.Command) *cobra.Command {
	req, all := &apiv1.ResolveParkedRequest{Action: action}, false
	c.Args = noArgs
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := readParkedFlags(cmd, req, all); err != nil {
			return err
		}
		return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
			if err := requireFeature(ctx, c, true, repairsFeature, "parked"); err != nil {
				return err
			}
			res, err := c.Tasks().ResolveParked(ctx, req)
			if err != nil {
				return err
			}
			calls := count(int(res.Count), "parked call")
			if req.DryRun {
				return printDryRun(g, cmd, cmd.Name()+" "+calls)
			}
			return done(g, cmd, res, pastTense+" "+calls)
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
	c.Flags().StringVar(&req.RequestId, "request-id", "", requestIDUsage)
	return withDryRun(c)
}

// readParkedFlags checks the combination of flags, and completes the request.
func readParkedFlags(cmd *cobra.Command, req *apiv1.ResolveParkedRequest, all bool) (err error) {
	req.DryRun = isDryRun(cmd)
	switch {
	case req.Step == "" && req.ExecutionId == "":
		return usagef("%s takes --step, --execution or --key; see %s --help", cmd.CommandPath(), cmd.CommandPath())
	case req.Ref != "" && req.ExecutionId == "":
		return usagef("call: requires --execution or --key")
	case req.NewWork && req.ExecutionId == "":
		return usagef("new-work: requires --execution or --key")
	case req.SameAs != "" && (req.Ref == "" || all || cmd.Flags().Changed("result")):
		return usagef("same-as: requires --call, and cannot be combined with --result or --all")
	case req.Action != apiv1.ResolveParkedRequest_COMPLETE, req.SameAs != "":
		return nil
	case !cmd.Flags().Changed("result"):
		return usagef("result: is required without --same-as; pass a JSON object, @FILE, or - for standard input")
	case all && (req.Step == "" || req.Ref != ""):
		return usagef("all: requires --step, and cannot be combined with --call")
	case all:
		req.Ref = fsm.AllParkedCalls
	}
	req.Result, err = payload(cmd, "result", req.Result)
	return err
}
