package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

func newExecution(g *globals) *cobra.Command {
	return group("execution", "Runs of a definition",
		"  pawl execution start order --input '{\"id\":1}' --wait\n  pawl execution retry --query 'status = FAILED'", []string{"workflow", "wf", "run"},
		append(guardVerbs(g, newVerbs(g)), newExecutionStart(g), newExecutionGet(g), newExecutionHistory(g), newExecutionList(g), newExecutionWhy(g), newExecutionWatch(g),
			newExecutionTrace(g), newExecutionSignal(g), newExecutionMessage(g), newExecutionExport(g))...)
}

type startFlags struct {
	input, key, strategy, correlation, requestID string
	number, priority                             int32
	domains, until                               []string
	wait                                         bool
}

func newExecutionStart(g *globals) *cobra.Command {
	var f startFlags
	c := &cobra.Command{
		Use: "start NAME", Short: "Start an execution",
		Long:    "Start an execution. With --wait the exit code is 7 if it ends without success.",
		Example: "  pawl execution start order --input @order.json --key order-1 --wait",
		Args:    wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req, err := f.request(cmd, args[0])
			if err != nil {
				return err
			}
			return g.change(cmd, req, func(ctx context.Context, c *pawl.Client) error { return start(ctx, g, cmd, c, req, f) })
		},
	}
	c.Flags().StringVarP(&f.input, "input", "i", "{}", "input: a JSON object, @FILE, or - for standard input")
	c.Flags().Int32Var(&f.number, "version", 0, "version of the definition, 0 for the latest")
	c.Flags().StringVar(&f.key, "key", "", "idempotency key: one execution of the definition has it")
	c.Flags().StringVar(&f.strategy, "on-conflict", "FAIL", "when the key is taken: FAIL, RETURN_EXISTING, or FAIL_ON_RUNNING, which uses it again once its execution has ended")
	c.Flags().StringVar(&f.correlation, "correlation", "", "correlation id")
	c.Flags().Int32Var(&f.priority, "priority", 0, "0 to 99, higher first")
	c.Flags().StringArrayVar(&f.domains, "domain", nil, "TYPE=DOMAIN: send tasks of a type to a domain's workers; repeatable")
	c.Flags().BoolVar(&f.wait, "wait", false, "wait for the end, as long as --timeout allows")
	c.Flags().StringSliceVar(&f.until, "wait-for", nil, "reference names of tasks: also wait for the first of them that ends")
	c.Flags().StringVar(&f.requestID, "request-id", "", "makes the call repeatable: the same id gets the first answer")
	return withDryRun(c)
}

func (f startFlags) request(cmd *cobra.Command, name string) (*apiv1.StartExecutionRequest, error) {
	input, err := payload(cmd, "input", f.input)
	if err != nil {
		return nil, err
	}
	strategy, ok := apiv1.StartExecutionRequest_Strategy_value[strings.ToUpper(f.strategy)]
	if !ok {
		return nil, usagef("on-conflict: %q is not known; FAIL, RETURN_EXISTING and FAIL_ON_RUNNING are", f.strategy)
	}
	domains := map[string]string{}
	for _, d := range f.domains {
		taskType, domain, ok := strings.Cut(d, "=")
		if !ok {
			return nil, usagef("domain: %q must be TYPE=DOMAIN", d)
		}
		domains[taskType] = domain
	}
	return &apiv1.StartExecutionRequest{
		Name: name, Version: f.number, Input: input, Key: f.key, Strategy: apiv1.StartExecutionRequest_Strategy(strategy),
		Correlation: f.correlation, Priority: f.priority, TaskToDomain: domains, RequestId: f.requestID,
	}, nil
}

func start(ctx context.Context, g *globals, cmd *cobra.Command, c *pawl.Client, req *apiv1.StartExecutionRequest, f startFlags) error {
	if len(f.until) > 0 {
		return startUntil(ctx, g, cmd, c, req, f)
	}
	res, err := c.Executions().Start(ctx, req)
	if err != nil {
		return err
	}
	if !f.wait {
		return done(g, cmd, res, res.ExecutionId)
	}
	end, err := waitForEnd(ctx, c, res.ExecutionId, res.Position)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return &answerError{&codedError{exitUnknown, fmt.Errorf("execution %s was started and had no end within %s", res.ExecutionId, g.timeout)}, res}
	case err != nil:
		return &answerError{&codedError{exitUnknown, fmt.Errorf("execution %s was started, its end was not seen: %w", res.ExecutionId, err)}, res}
	}
	if err := printExecution(g, cmd, end); err != nil {
		return err
	}
	if end.Status != apiv1.Execution_COMPLETED {
		return &answerError{&codedError{exitExecution, errors.New(strings.TrimSuffix(fmt.Sprintf("execution %s is %s: %s", end.Id, end.Status, end.Reason), ": "))}, end}
	}
	return nil
}

// startUntil starts an execution and waits until one of the tasks has ended.
func startUntil(ctx context.Context, g *globals, cmd *cobra.Command, c *pawl.Client, start *apiv1.StartExecutionRequest, f startFlags) error {
	if f.wait {
		return usagef("wait: cannot be combined with --wait-for")
	}
	start.RequestId = ""
	millis := min(g.timeout, maxWait) - answerTime
	res, err := c.Executions().StartAndWait(ctx, &apiv1.StartAndWaitRequest{
		Start: start, UntilRefs: f.until, RequestId: f.requestID, TimeoutMillis: int32(max(millis, time.Millisecond).Milliseconds()),
	})
	if err != nil {
		return err
	}
	if g.json() {
		err = printJSON(cmd, res)
	} else if res.Execution != nil {
		err = printExecution(g, cmd, res.Execution)
	}
	if t := res.Reached; t != nil && !g.json() && err == nil {
		_, err = fmt.Fprintf(cmd.OutOrStdout(), "\n%s is %s: %s\n", t.Ref, t.Status, t.Output)
	}
	switch {
	case err != nil:
		return err
	case res.Reached == nil && !res.Ended:
		return &answerError{&codedError{exitUnknown, fmt.Errorf("execution %s was started, and none of %s has ended yet", res.ExecutionId, strings.Join(f.until, ", "))}, res}
	case res.Ended && res.Execution.Status != apiv1.Execution_COMPLETED:
		return &answerError{&codedError{exitExecution, fmt.Errorf("execution %s is %s: %s", res.ExecutionId, res.Execution.Status, res.Execution.Reason)}, res}
	}
	return nil
}

const (
	// maxWait is the longest that a server waits in one call, and answerTime what is kept of
	// the command's time for the answer.
	maxWait    = time.Minute
	answerTime = 500 * time.Millisecond
)

// waitMillis is how long one long poll lasts; the command's time bounds all of them.
const waitMillis = 20_000

func waitForEnd(ctx context.Context, c *pawl.Client, id, position string) (*apiv1.Execution, error) {
	for {
		res, err := c.Executions().Wait(ctx, &apiv1.WaitExecutionRequest{ExecutionId: id, TimeoutMillis: waitMillis, AtLeast: position})
		if err != nil {
			return nil, err
		}
		if res.Ended {
			return res.Execution, nil
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
	}
}

func printExecution(g *globals, cmd *cobra.Command, e *apiv1.Execution) error {
	if g.answer = e; g.json() {
		return printJSON(cmd, e)
	}
	out := cmd.OutOrStdout()
	fmt.Fprintf(out, "id          %s\ndefinition  %s %d\nstatus      %s\n", e.Id, e.Definition, e.Version, e.Status)
	printFields(out, [][2]string{
		{"reason", e.Reason}, {"created", when(e.Created)}, {"ended", when(e.Ended)}, {"correlation", e.Correlation},
		{"parent", e.ParentTaskId}, {"failed", strings.Join(e.FailedRefs, ", ")}, {"input", upright(e.Input)}, {"output", upright(e.Output)},
	})
	return nil
}

// printFields prints names and values below each other, without those that are empty.
func printFields(out io.Writer, fields [][2]string) {
	for _, line := range fields {
		if line[1] != "" {
			fmt.Fprintf(out, "%-12s%s\n", line[0], below(12, line[1]))
		}
	}
}

// upright gives a payload of several lines, which a definition may have written, its own
// indentation.
func upright(payload string) string {
	var b bytes.Buffer
	if !strings.Contains(payload, "\n") || json.Indent(&b, []byte(payload), "", "  ") != nil {
		return payload
	}
	return b.String()
}

func newExecutionGet(g *globals) *cobra.Command {
	var tasks bool
	var which oneExecution
	c := &cobra.Command{
		Use: "get [ID]", Short: "Show an execution", Example: "  pawl execution get 00000000-0000-8… --tasks\n  pawl execution get --key order-1",
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				id, err := which.id(ctx, c, args)
				if err != nil {
					return err
				}
				res, err := withFirstTasks(ctx, c, id, tasks)
				if err != nil {
					return err
				}
				if g.json() {
					return printJSON(cmd, res)
				}
				if err := printExecution(g, cmd, res.Execution); err != nil || !tasks {
					return err
				}
				fmt.Fprintln(cmd.OutOrStdout())
				t := newTable(cmd.OutOrStdout(), "SEQ", "REF", "TYPE", "STATUS", "RETRY", "WORKER", "TASK", "REASON")
				for _, k := range res.Tasks {
					t.row(strconv.Itoa(int(k.Seq)), k.Ref, k.Type, k.Status.String(), strconv.Itoa(int(k.Retry)), k.Worker, k.Id, k.Reason)
				}
				return t.flush()
			})
		},
	}
	c.Flags().BoolVar(&tasks, "tasks", false, "with its tasks")
	which.flags(c)
	return c
}

func newExecutionList(g *globals) *cobra.Command {
	req := &apiv1.ListExecutionsRequest{}
	var status string
	var quiet bool
	c := &cobra.Command{
		Use: "list [QUERY]", Short: "List executions, newest first", Aliases: []string{"ls"},
		Long: `List executions, newest first unless --sort says otherwise. A query, as an argument or with
--query, has conditions in Conductor's language: =, !=, <, >, <=, >=, IN (…),
BETWEEN … AND …, IS null, STARTS_WITH, AND, OR and parentheses; * in a value stands for
anything. Times are 2027-01-31, '2027-01-31 18:30', 2027-01-31T18:30:00Z, milliseconds
since 1970, or -1h30m for so long ago.`,
		Example: "  pawl execution list --definition order --status FAILED\n" +
			"  pawl execution list 'status IN (FAILED, TIMED_OUT) AND startTime > -1h' --sort endTime:DESC\n" +
			"  pawl execution list -q 'def = order AND status = FAILED' | xargs pawl execution retry",
		Args: wantArgs(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				if req.Query != "" {
					return usagef("query: is given twice, as an argument and as a flag")
				}
				req.Query = args[0]
			}
			if status != "" {
				v, ok := apiv1.Execution_Status_value[strings.ToUpper(status)]
				if !ok || v == 0 {
					return usagef("status: %q is not known; RUNNING, PAUSED, COMPLETED, FAILED, TIMED_OUT and TERMINATED are", status)
				}
				req.Status = apiv1.Execution_Status(v)
			}
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Executions().List(ctx, req)
				if err != nil {
					return err
				}
				if g.answer = res; len(res.Executions) == 0 {
					warnOfEmptyList(ctx, cmd, c, req)
				}
				return printExecutions(g, cmd, res, quiet, req.Count)
			})
		},
	}
	c.Flags().StringVar(&req.Definition, "definition", "", "only of this definition")
	c.Flags().StringVar(&status, "status", "", "only in this status")
	c.Flags().StringVar(&req.Correlation, "correlation", "", "only with this correlation id")
	c.Flags().BoolVarP(&quiet, "quiet", "q", false, "only their ids")
	searchFlags(c.Flags(), &req.Query, &req.Text, &req.Sort, &req.Cursor, &req.Limit, &req.Count)
	return c
}

func printExecutions(g *globals, cmd *cobra.Command, res *apiv1.ListExecutionsResponse, quiet, count bool) error {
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
	if g.json() {
		return printJSON(cmd, res)
	}
	t := newTable(cmd.OutOrStdout(), "ID", "DEFINITION", "VERSION", "STATUS", "CREATED", "ENDED", "TASKS", "REASON")
	for _, e := range res.Executions {
		row := t.wide
		if e.Reason == "" {
			row = t.row // which leaves no blanks at the end
		}
		row(e.Id, e.Definition, strconv.Itoa(int(e.Version)), e.Status.String(), when(e.Created), when(e.Ended),
			strconv.Itoa(int(e.TaskCount)), cutLine(rootCause(e.Reason), maxCause))
	}
	if err := t.flush(); err != nil {
		return err
	}
	return restOfList(cmd, count, res)
}

// maxCause is how much of a reason a list shows.
const maxCause = 200

// failedTask is how Conductor's words for a failure begin, which fill a column before they come to the reason.
var failedTask = regexp.MustCompile(`Task [0-9a-f-]{36} failed with status: \w+ and reason: '`)

// failedChild is what a parent puts before the reason of its child.
var failedChild = regexp.MustCompile(`Sub workflow (.+?)\.\d+/[0-9a-f-]{36} failure reason: `)

// rootCause gives what a worker has said, behind the names of the children that it came through.
func rootCause(reason string) string {
	cause := reason
	for range failedTask.FindAllStringIndex(reason, -1) {
		cause = strings.TrimSuffix(cause, "'")
	}
	return cmp.Or(failedChild.ReplaceAllString(failedTask.ReplaceAllString(cause, ""), "$1: "), reason)
}

func newExecutionSignal(g *globals) *cobra.Command {
	req := &apiv1.SignalExecutionRequest{}
	var output, status string
	c := &cobra.Command{
		Use: "signal ID", Short: "End the WAIT that an execution stands at",
		Long: "End the WAIT that an execution stands at. Name it with --ref: a signal that is sent twice then\n" +
			"finds nothing the second time. Without it, the second ends the next WAIT.",
		Example: "  pawl execution signal 00000000-0000-8… --ref parcel --payload '{\"tracking\":\"42\"}'", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := payload(cmd, "payload", output)
			if err != nil {
				return err
			}
			v := apiv1.Task_Status(apiv1.Task_Status_value[strings.ToUpper(status)])
			if v != apiv1.Task_COMPLETED && v != apiv1.Task_FAILED && v != apiv1.Task_FAILED_WITH_TERMINAL_ERROR {
				return usagef("status: %q is not known; COMPLETED, FAILED and FAILED_WITH_TERMINAL_ERROR are", status)
			}
			req.ExecutionId, req.Output, req.Status = args[0], text, v
			return g.change(cmd, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Executions().Signal(ctx, req)
				if err != nil {
					return err
				}
				return done(g, cmd, res, res.TaskId)
			})
		},
	}
	c.Flags().StringVar(&output, "payload", "{}", "output of the WAIT: a JSON object, @FILE, or -")
	c.Flags().StringVar(&status, "status", "COMPLETED", "how the WAIT ends")
	c.Flags().StringVar(&req.Ref, "ref", "", "reference name of the WAIT that is meant; without it the first that is open")
	c.Flags().StringVar(&req.Reason, "reason", "", reasonUsage)
	c.Flags().StringVar(&req.RequestId, "request-id", "", "makes the call repeatable")
	return withDryRun(c)
}

func newExecutionMessage(g *globals) *cobra.Command {
	req := &apiv1.PushMessageRequest{}
	var body string
	c := &cobra.Command{
		Use: "message ID", Short: "Give an execution a message for its PULL_WORKFLOW_MESSAGES tasks",
		Example: "  pawl execution message 00000000-0000-8… --body '{\"paid\":true}'", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := payload(cmd, "body", body)
			if err != nil {
				return err
			}
			req.ExecutionId, req.Body = args[0], text
			return g.change(cmd, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Executions().PushMessage(ctx, req)
				if err != nil {
					return err
				}
				return done(g, cmd, res, res.MessageId)
			})
		},
	}
	c.Flags().StringVar(&body, "body", "{}", "the message: a JSON object, @FILE, or -")
	c.Flags().StringVar(&req.RequestId, "request-id", "", "makes the call repeatable")
	return withDryRun(c)
}

// done prints the answer of a verb: the message as JSON, or one line.
func done(g *globals, cmd *cobra.Command, message any, line string) error {
	if g.answer = message; g.json() {
		return printJSON(cmd, message)
	}
	_, err := fmt.Fprintln(cmd.OutOrStdout(), line)
	return err
}
