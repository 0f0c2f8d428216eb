package work

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm/query"
	"github.com/pawlhq/pawl/fsm/search"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

const executionExamples = `  pawl execution start order --input '{"id":1}' --wait
  pawl execution list --stalled
  pawl execution why 3f-05c2-a71
  pawl execution retry --query 'stalledAt = ship'
  pawl execution resolve 3f-05c2-a71 --call CALL_ID --result '"receipt-17"'
  pawl execution cancel 3f-05c2-a71 --final --reason 'ordered twice'`

// NewExecution returns the command "pawl execution".
func NewExecution(g *cli.Globals) *cobra.Command {
	return cli.NewGroup("execution", "Start, inspect and manage workflow executions",
		executionExamples, []string{"workflow", "wf", "run"},
		append(guardOperations(g, newVerbs(g)), newExecutionStart(g), newExecutionGet(g), newExecutionHistory(g), newExecutionList(g), newExecutionWhy(g), newExecutionWatch(g),
			newExecutionTrace(g), newExecutionSignal(g), newExecutionRequest(g), newExecutionMessage(g), newExecutionExport(g), newExecutionStream(g), newExecutionRecord(g), newExecutionResolve(g))...)
}

func newExecutionGet(g *cli.Globals) *cobra.Command {
	var tasks, messages bool
	c := &cobra.Command{
		Use: "get [ID]", Short: "Show an execution", Example: "  pawl execution get 3f-05c2-a71 --tasks\n  pawl execution get --key order-1",
		Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := withFirstTasks(ctx, c, args[0], tasks)
				if err == nil && messages && res.Execution.UnreadMessageCount > 0 {
					var more *apiv1.GetExecutionResponse
					more, err = c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: args[0], Messages: true})
					res.UnreadMessages = more.GetUnreadMessages()
				}
				if err != nil {
					return err
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				reason := cmp.Or(functionActivity(ctx, c, res.Execution), compensationActivity(ctx, c, res.Execution),
					FailureText(res.Execution, failedTaskOf(ctx, c, res.Execution)))
				if err := PrintExecution(g, cmd, res.Execution, reason); err != nil {
					return err
				}
				cli.PrintFields(cmd.OutOrStdout(), functionNotes(ctx, c, res.Execution))
				for _, m := range res.UnreadMessages {
					label := "message"
					if m.RequestExecutionId != "" {
						label = "request"
					} else if m.Name != "" {
						label = "signal"
					}
					cli.PrintFields(cmd.OutOrStdout(), [][2]string{{label, strings.TrimSpace(cli.TimeText(m.Received)+" "+m.Name) + " " + shownPayload(cmd, m.Body)}})
				}
				if !tasks {
					return nil
				}
				fmt.Fprintln(cmd.OutOrStdout())
				rows := [][]string{{"SEQ", "REF", "TYPE", "STATUS", "ATTEMPT", "WORKER", "TASK", "REASON"}}
				for _, k := range res.Tasks {
					rows = append(rows, []string{strconv.Itoa(int(k.Seq)), k.Ref, k.Type, taskStatusText(k), AttemptNumber(k.Retry), k.Worker, k.Id, cli.OneLine(ownReason(k))})
				}
				return cli.PrintFitted(cmd.OutOrStdout(), rows, "SEQ", "TYPE", "WORKER", "TASK", "REASON")
			})
		},
	}
	c.Flags().BoolVar(&tasks, "tasks", false, "also list the tasks")
	c.Flags().BoolVar(&messages, "messages", false, "also list the unread messages and the kept signals")
	c.Flags().Bool("full", false, fullUsage)
	return c
}

func newExecutionList(g *cli.Globals) *cobra.Command {
	req := &apiv1.ListExecutionsRequest{}
	var status string
	var quiet, stalled bool
	c := &cobra.Command{
		Use: "list [SEARCH]", Short: "List and search executions, newest first", Aliases: []string{"ls"},
		Long: `List executions, newest first. The argument is an execution key, a correlation
id, an execution id, a short id, words to search for, or a query.

A query compares fields with =, !=, <, >, <=, >=, IN (…), BETWEEN … AND …, IS
null and STARTS_WITH, and combines conditions with AND, OR and parentheses. A *
in a value is a wildcard. Payload fields are written as input.customer,
output.total or variables.stage.

Write a time as 2027-01-31, '2027-01-31 18:30', 2027-01-31T18:30:00Z, epoch
milliseconds, or -1h30m for 90 minutes ago. Times are in UTC, as in the output,
and a date covers its whole day.`,
		Example: "  pawl execution list --definition order --status FAILED\n" +
			"  pawl execution list order-1\n  pawl execution list 'input.customer = bob AND started > 2027-01-31'\n" +
			"  pawl execution list 'status IN (FAILED, TIMED_OUT) AND startTime > -1h' --sort endTime:DESC\n" +
			"  pawl execution list -q 'def = order AND status = FAILED' | xargs pawl execution retry",
		Args: cli.WantArgs(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				if req.Query != "" {
					return cli.Usagef("query: is given twice, as an argument and as a flag")
				}
				// Conditions go into the field that older servers know too.
				if req.Search = args[0]; search.IsConditions(args[0], search.Executions) {
					req.Query, req.Search = args[0], ""
				}
			}
			req.PreferKey = !quiet && !g.JSON() && cli.IsTerminal(cmd.OutOrStdout()) // Scripts get all matches.
			if stalled {
				req.Query = onlyStalled(req.Query)
			}
			if status != "" {
				v, ok := apiv1.Execution_Status_value[strings.ToUpper(status)]
				if !ok || v == 0 {
					return cli.Usagef("status: %q is not valid; use RUNNING, PAUSED, COMPLETED, FAILED, TIMED_OUT or TERMINATED", status)
				}
				req.Status = apiv1.Execution_Status(v)
			}
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Executions().List(ctx, req)
				if err != nil {
					return err
				}
				if req.Search != "" && res.SearchMode == "" {
					return cli.Usagef("search: this server is too old to look up keys and words; use --query or --text")
				}
				if g.Answer = res; len(res.Executions) == 0 {
					warnOfEmptyList(ctx, cmd, c, req)
				}
				return printExecutions(g, cmd, res, quiet, req.Count)
			})
		},
	}
	c.Flags().StringVar(&req.Definition, "definition", "", "filter by definition name")
	c.Flags().StringVar(&status, "status", "", "filter by status")
	c.Flags().StringVar(&req.Correlation, "correlation", "", "filter by correlation id")
	c.Flags().BoolVar(&stalled, "stalled", false, "list only stalled functions")
	c.Flags().BoolVarP(&quiet, "quiet", "q", false, "print only the execution ids")
	searchFlags(c.Flags(), &req.Query, &req.Text, &req.Sort, &req.Cursor, &req.Limit, &req.Count)
	return c
}

func printExecutions(g *cli.Globals, cmd *cobra.Command, res *apiv1.ListExecutionsResponse, quiet, count bool) error {
	if quiet {
		ids := make([]string, len(res.Executions))
		for i, e := range res.Executions {
			ids[i] = e.Id
		}
		if err := printIDs(g, cmd, ids); err != nil {
			return err
		}
		return restOfList(cmd, count, res)
	}
	if g.JSON() {
		return cli.PrintJSON(cmd, res)
	}
	rows := [][]string{{"ID", "DEFINITION", "VERSION", "STATUS", "CREATED", "ENDED", "TASKS", "KEY", "CORRELATION", "REASON"}}
	short := cli.IsTerminal(cmd.OutOrStdout()) // scripts get full ids
	for _, e := range res.Executions {
		id := e.Id
		if short {
			id = search.Shorten(id)
		}
		rows = append(rows, []string{id, e.Definition, strconv.Itoa(int(e.Version)), e.Status.String(), cli.TimeText(e.Created), cli.TimeText(e.Ended),
			strconv.Itoa(int(e.TaskCount)), e.Key, e.Correlation, cli.CutLine(listedReason(e), MaxCause)})
	}
	if err := cli.PrintFitted(cmd.OutOrStdout(), rows, "TASKS", "VERSION", "ENDED", "CREATED", "CORRELATION", "KEY", "REASON"); err != nil {
		return err
	}
	if res.SearchMode == "key" {
		cmd.PrintErrln("Listed by key. To find all executions that contain this text, use --text.")
	}
	return restOfList(cmd, count, res)
}

// ExecutionStatuses lists all statuses, those of open executions first.
var ExecutionStatuses = []string{"RUNNING", "PAUSED", "COMPLETED", "FAILED", "TIMED_OUT", "TERMINATED"}

func keyIs(key string) string { return "idempotencyKey = " + cli.QueryLiteral(key) }

// newestExecution returns the first result of a query, or nil. An empty definition matches all definitions.
func newestExecution(ctx context.Context, c *pawl.Client, definition, condition string) (*apiv1.Execution, error) {
	req := &apiv1.ListExecutionsRequest{Definition: definition, Query: condition, Limit: 1}
	for {
		res, err := c.Executions().List(ctx, req)
		if len(res.GetExecutions()) > 0 {
			return res.Executions[0], nil
		}
		if req.Cursor = res.GetNext(); req.Cursor == "" { // otherwise the search stopped at its budget
			return nil, err
		}
	}
}

// warnOfEmptyList warns about names in a search that look mistyped. They are not errors: Conductor accepts
// any status in a query, and executions outlive their definition.
func warnOfEmptyList(ctx context.Context, cmd *cobra.Command, c *pawl.Client, req *apiv1.ListExecutionsRequest) {
	WarnOfUnknownDefinition(ctx, cmd, c, req.Definition)
	tree, _ := query.Parse(req.Query) // the cluster has accepted the query
	for nodes := []query.Node{tree}; len(nodes) > 0; nodes = append(nodes[1:], nodes[0].Kids...) {
		for _, v := range nodes[0].Values {
			exact := !v.Wild() && nodes[0].Op != query.StartsWith
			if exact && strings.EqualFold(nodes[0].Field, "status") && !slices.Contains(ExecutionStatuses, strings.ToUpper(v.Text)) {
				fmt.Fprintf(cmd.ErrOrStderr(), "warning: %q is not a status; the statuses are %s\n", v.Text, strings.Join(ExecutionStatuses, ", "))
			}
		}
	}
}

// WarnOfUnknownDefinition warns about a name that is probably mistyped. It does nothing for an empty name.
func WarnOfUnknownDefinition(ctx context.Context, cmd *cobra.Command, c *pawl.Client, name string) {
	if name == "" {
		return
	}
	if _, err := c.Definitions().Get(ctx, &apiv1.GetDefinitionRequest{Name: name}); errors.Is(err, pawl.ErrNotFound) {
		names, _ := cli.RegisteredNames(ctx, c, "definition") // only for a hint
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: no definition %q is registered%s\n", name, cli.DidYouMean(name, names))
	}
}
