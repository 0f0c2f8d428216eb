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

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/search"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

func newExecution(g *globals) *cobra.Command {
	return group("execution", "Start, inspect and manage workflow executions",
		"  pawl execution start order --input '{\"id\":1}' --wait\n  pawl execution retry --query 'status = FAILED'", []string{"workflow", "wf", "run"},
		append(guardOperations(g, newVerbs(g)), newExecutionStart(g), newExecutionGet(g), newExecutionHistory(g), newExecutionList(g), newExecutionWhy(g), newExecutionWatch(g),
			newExecutionTrace(g), newExecutionSignal(g), newExecutionRequest(g), newExecutionMessage(g), newExecutionExport(g), newExecutionStream(g), newExecutionRecord(g))...)
}

type startFlags struct {
	delay                                        time.Duration
	input, key, strategy, correlation, requestID string
	build                                        string
	number, priority                             int32
	domains, until, requestContext               []string
	wait, job                                    bool
}

func newExecutionStart(g *globals) *cobra.Command {
	var f startFlags
	c := &cobra.Command{
		Use: "start NAME", Short: "Start an execution",
		Long:    "Start an execution. With --wait, the exit code is 7 if the execution does not\ncomplete successfully.\n\nWith --job, NAME is a step that a worker declares. The execution runs only that\nstep, and needs no definition.\n\nIf TRACEPARENT is set, the execution joins that trace.",
		Example: "  pawl execution start order --input @order.json --key order-1 --wait\n  pawl execution start send_sms --job --input '{\"to\":\"+15550100\"}'",
		Args:    wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req, err := f.request(cmd, args[0])
			if err != nil {
				return err
			}
			return g.change(cmd, effectOnWork, req, func(ctx context.Context, c *pawl.Client) error { return start(ctx, g, cmd, c, req, f) })
		},
	}
	c.Flags().StringVarP(&f.input, "input", "i", "{}", "execution input: a JSON object, @FILE, or - for standard input")
	c.Flags().Int32Var(&f.number, "version", 0, "definition version; 0 means the latest")
	c.Flags().StringVar(&f.key, "key", "", "idempotency key, unique among the executions of the definition")
	c.Flags().StringVar(&f.strategy, "on-conflict", "FAIL", "behavior if the key is in use: FAIL, RETURN_EXISTING, or FAIL_ON_RUNNING (reuses the key of a finished execution)")
	c.Flags().StringVar(&f.correlation, "correlation", "", "correlation id")
	c.Flags().Int32Var(&f.priority, "priority", 0, "priority from 0 to 99; higher priorities run first")
	c.Flags().StringArrayVar(&f.domains, "domain", nil, "route tasks of a type to the workers of a domain, as TYPE=DOMAIN; repeatable")
	c.Flags().StringArrayVar(&f.requestContext, "request-context", nil, "entry of the request context, which all steps and children receive, as KEY=VALUE; repeatable")
	c.Flags().DurationVar(&f.delay, "delay", 0, "create the execution now, and begin it after this time, such as 90s or 48h")
	c.Flags().StringVar(&f.build, "build", "", "run on this build, as APPLICATION/ID, even if it is not promoted")
	c.Flags().BoolVar(&f.job, "job", false, "run the step NAME on its own, without a definition")
	c.Flags().BoolVar(&f.wait, "wait", false, "wait until the execution finishes, up to --timeout")
	c.Flags().StringSliceVar(&f.until, "wait-for", nil, "wait until the first of these task reference names finishes")
	c.Flags().StringVar(&f.requestID, "request-id", "", requestIDUsage)
	return withDryRun(c)
}

func (f startFlags) request(cmd *cobra.Command, name string) (*apiv1.StartExecutionRequest, error) {
	input, err := payload(cmd, "input", f.input)
	if err != nil {
		return nil, err
	}
	strategy, ok := apiv1.StartExecutionRequest_Strategy_value[strings.ToUpper(f.strategy)]
	if !ok {
		return nil, usagef("on-conflict: %q is not valid; use FAIL, RETURN_EXISTING or FAIL_ON_RUNNING", f.strategy)
	}
	if f.delay < 0 {
		return nil, usagef("delay: must not be negative")
	}
	if f.job && f.number != 0 {
		return nil, usagef("version: cannot be combined with --job")
	}
	domains := map[string]string{}
	for _, d := range f.domains {
		taskType, domain, ok := strings.Cut(d, "=")
		if !ok {
			return nil, usagef("domain: %q must be TYPE=DOMAIN", d)
		}
		domains[taskType] = domain
	}
	requestContext, err := parseRequestContext(f.requestContext)
	if err != nil {
		return nil, err
	}
	trace := traceFromEnvironment()
	return &apiv1.StartExecutionRequest{
		Name: name, Version: f.number, Input: input, Key: f.key, Strategy: apiv1.StartExecutionRequest_Strategy(strategy),
		Correlation: f.correlation, Priority: f.priority, TaskToDomain: domains, RequestId: f.requestID, Job: f.job,
		Traceparent: trace.Parent, Tracestate: trace.State, Context: requestContext, Build: f.build,
		DelayMillis: (f.delay + time.Millisecond - 1).Milliseconds(),
	}, nil
}

func start(ctx context.Context, g *globals, cmd *cobra.Command, c *pawl.Client, req *apiv1.StartExecutionRequest, f startFlags) error {
	if err := checkStartIsSupported(ctx, c, req); err != nil {
		return err
	}
	if len(f.until) > 0 {
		return startUntil(ctx, g, cmd, c, req, f)
	}
	res, err := c.Executions().Start(ctx, req)
	if err != nil {
		return err
	}
	printStartWarnings(cmd, res.Warnings)
	if !f.wait {
		return done(g, cmd, res, res.ExecutionId)
	}
	end, err := waitForEnd(ctx, c, res.ExecutionId, res.Position)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return &answerError{&codedError{exitUnknown, fmt.Errorf("execution %s was started, but did not finish within %s", res.ExecutionId, g.timeout)}, res}
	case err != nil:
		return &answerError{&codedError{exitUnknown, fmt.Errorf("execution %s was started, but its result is unknown: %w", res.ExecutionId, err)}, res}
	}
	reason := failureText(end, failedTaskOf(ctx, c, end))
	if err := printExecution(g, cmd, end, reason); err != nil {
		return err
	}
	if end.Status != apiv1.Execution_COMPLETED {
		return &answerError{&codedError{exitExecution, errors.New(strings.TrimSuffix(fmt.Sprintf("execution %s is %s: %s", end.Id, end.Status, reason), ": "))}, end}
	}
	return nil
}

func printStartWarnings(cmd *cobra.Command, warnings []*apiv1.Problem) {
	for _, w := range warnings {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: "+inLine(w.Message))
	}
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
	printStartWarnings(cmd, res.Warnings)
	reason := failureText(res.Execution, failedTaskOf(ctx, c, res.Execution))
	if g.json() {
		err = printJSON(cmd, res)
	} else if res.Execution != nil {
		err = printExecution(g, cmd, res.Execution, reason)
	}
	if t := res.Reached; t != nil && !g.json() && err == nil {
		_, err = fmt.Fprintf(cmd.OutOrStdout(), "\n%s is %s: %s\n", t.Ref, t.Status, shownPayload(cmd, t.Output))
	}
	switch {
	case err != nil:
		return err
	case res.Reached == nil && !res.Ended:
		return &answerError{&codedError{exitUnknown, fmt.Errorf("execution %s was started, but none of %s has finished yet", res.ExecutionId, strings.Join(f.until, ", "))}, res}
	case res.Ended && res.Execution.Status != apiv1.Execution_COMPLETED:
		return &answerError{&codedError{exitExecution, fmt.Errorf("execution %s is %s: %s", res.ExecutionId, res.Execution.Status, reason)}, res}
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

func printExecution(g *globals, cmd *cobra.Command, e *apiv1.Execution, reason string) error {
	if g.answer = e; g.json() {
		return printJSON(cmd, e)
	}
	out := cmd.OutOrStdout()
	kind, status, inbox, state := "definition", e.Status.String(), "messages", ""
	if e.Function {
		kind, inbox, state = "function", "signals", strings.TrimPrefix(e.Variables, "{}")
	}
	if e.RequestFunction != "" {
		kind = "request"
	}
	if e.Canceling {
		status += ", canceling"
	} else if e.Compensating {
		status += ", compensating"
	}
	if e.DelayedUntil != nil {
		status += ", delayed"
	}
	if e.Stalled {
		status += ", stalled"
	}
	if e.ParkedCalls > 0 {
		status += ", " + count(int(e.ParkedCalls), "parked call")
	}
	fmt.Fprintf(out, "id          %s\n%-12s%s %d\nstatus      %s\n", e.Id, kind, e.Definition, e.Version, status)
	failed := ""
	if hasFailed(e) { // otherwise the failed attempts were retried or optional
		failed = strings.Join(e.FailedRefs, ", ")
	}
	unread := ""
	if e.UnreadMessageCount > 0 {
		unread = fmt.Sprintf("%d unread", e.UnreadMessageCount)
	}
	printFields(out, [][2]string{
		{"build", e.Build}, {"reason", reason}, {"created", when(e.Created)}, {"begins", when(e.DelayedUntil)}, {"ended", when(e.Ended)}, {"key", e.Key}, {"correlation", e.Correlation},
		{"started by", e.StartedBy}, {"parent", e.ParentTaskId}, {"failed", failed}, {"on failure", compensationText(e)}, {"compensates", e.FailedExecutionId},
		{"target", e.RequestTargetId}, {"not undone", notUndoneText(e)}, {"context", requestContextText(e.Context)},
		{"entity", calledEntity(e)}, {"policy", limitedBy(e)}, {"replaced by", e.SupersededBy}, {"trace", cmp.Or(e.TraceUrl, e.TraceId)},
		{inbox, unread}, {"input", shownPayload(cmd, e.Input)}, {"state", shownPayload(cmd, state)}, {"output", shownPayload(cmd, e.Output)},
		{"warning", changedArgumentsText(e.ChangedArguments...)}, {"uncertain", uncertainCallsText(e)},
	})
	return nil
}

// limitedBy names the policy and the key whose start rules apply to an execution, or returns "".
func limitedBy(e *apiv1.Execution) string {
	if e.PolicyKey == "" {
		return e.Policy
	}
	return e.Policy + ", key " + keyText(e.PolicyKey)
}

func hasFailed(e *apiv1.Execution) bool {
	return e.GetStatus() == apiv1.Execution_FAILED || e.GetStatus() == apiv1.Execution_TIMED_OUT
}

// failedTaskOf returns the attempt that failed an execution, or nil if there is none or it cannot be read.
func failedTaskOf(ctx context.Context, c *pawl.Client, e *apiv1.Execution) *apiv1.Task {
	if !hasFailed(e) || e.FailedTaskId == "" {
		return nil
	}
	res, _ := c.Tasks().Get(ctx, &apiv1.GetTaskRequest{TaskId: e.FailedTaskId}) // the reason is useful without the task
	return res.GetTask()
}

// failureText words the reason of an execution as the console does. The failed task may be nil.
func failureText(e *apiv1.Execution, failed *apiv1.Task) string {
	cause := rootCause(e.GetReason())
	switch {
	case failed == nil || cause == "" || failed.Kind == def.FunctionType || failed.Kind == def.RequestType:
		return cause
	case failed.Retry == 0, e.Function && failed.Unfenced && failed.Started == nil: // A parked attempt has not run, so it must not count.
		return fmt.Sprintf("Step %s failed: %s", failed.Ref, cause)
	}
	return fmt.Sprintf("Step %s failed %d times: %s", failed.Ref, failed.Retry+1, cause)
}

const (
	// maxShownPayload is the size up to which a payload is printed whole. Of a larger one, payloadPreview
	// bytes are printed.
	maxShownPayload = 16 << 10
	payloadPreview  = 1 << 10

	fullUsage = "print payloads larger than 16 KiB in full; JSON output is always complete"
)

// shownPayload returns a payload for text output, shortened unless it is small or --full is set.
func shownPayload(cmd *cobra.Command, payload string) string {
	payload = decrypted(cmd, payload)
	if len(payload) <= maxShownPayload || flagText(cmd, "full") == "true" {
		return upright(payload)
	}
	how := "-o json"
	if cmd.Flag("full") != nil {
		how = "--full or -o json"
	}
	return fmt.Sprintf("%s…\n(%s in total; use %s to print it all)", strings.ToValidUTF8(payload[:payloadPreview], ""), sizeText(uint64(len(payload))), how)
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
	var tasks, messages bool
	c := &cobra.Command{
		Use: "get [ID]", Short: "Show an execution", Example: "  pawl execution get 3f-05c2-a71 --tasks\n  pawl execution get --key order-1",
		Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := withFirstTasks(ctx, c, args[0], tasks)
				if err == nil && messages && res.Execution.UnreadMessageCount > 0 {
					var more *apiv1.GetExecutionResponse
					more, err = c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: args[0], Messages: true})
					res.UnreadMessages = more.GetUnreadMessages()
				}
				if err != nil {
					return err
				}
				if g.json() {
					return printJSON(cmd, res)
				}
				reason := cmp.Or(functionActivity(ctx, c, res.Execution), compensationActivity(ctx, c, res.Execution),
					failureText(res.Execution, failedTaskOf(ctx, c, res.Execution)))
				if err := printExecution(g, cmd, res.Execution, reason); err != nil {
					return err
				}
				for _, m := range res.UnreadMessages {
					label := "message"
					if m.RequestExecutionId != "" {
						label = "request"
					} else if m.Name != "" {
						label = "signal"
					}
					printFields(cmd.OutOrStdout(), [][2]string{{label, strings.TrimSpace(when(m.Received)+" "+m.Name) + " " + shownPayload(cmd, m.Body)}})
				}
				if !tasks {
					return nil
				}
				fmt.Fprintln(cmd.OutOrStdout())
				rows := [][]string{{"SEQ", "REF", "TYPE", "STATUS", "ATTEMPT", "WORKER", "TASK", "REASON"}}
				for _, k := range res.Tasks {
					rows = append(rows, []string{strconv.Itoa(int(k.Seq)), k.Ref, k.Type, taskStatusText(k), attemptNumber(k.Retry), k.Worker, k.Id, oneLine(ownReason(k))})
				}
				return printFitted(cmd.OutOrStdout(), rows, "SEQ", "TYPE", "WORKER", "TASK", "REASON")
			})
		},
	}
	c.Flags().BoolVar(&tasks, "tasks", false, "also list the tasks")
	c.Flags().BoolVar(&messages, "messages", false, "also list the unread messages and the kept signals")
	c.Flags().Bool("full", false, fullUsage)
	return c
}

func newExecutionList(g *globals) *cobra.Command {
	req := &apiv1.ListExecutionsRequest{}
	var status string
	var quiet, stalled bool
	c := &cobra.Command{
		Use: "list [SEARCH]", Short: "List and search executions, newest first", Aliases: []string{"ls"},
		Long: `List executions, newest first. The argument is an idempotency key, a correlation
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
		Args: wantArgs(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				if req.Query != "" {
					return usagef("query: is given twice, as an argument and as a flag")
				}
				// Conditions go into the field that older servers know too.
				if req.Search = args[0]; search.IsConditions(args[0], search.Executions) {
					req.Query, req.Search = args[0], ""
				}
			}
			if stalled {
				req.Query = onlyStalled(req.Query)
			}
			if status != "" {
				v, ok := apiv1.Execution_Status_value[strings.ToUpper(status)]
				if !ok || v == 0 {
					return usagef("status: %q is not valid; use RUNNING, PAUSED, COMPLETED, FAILED, TIMED_OUT or TERMINATED", status)
				}
				req.Status = apiv1.Execution_Status(v)
			}
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Executions().List(ctx, req)
				if err != nil {
					return err
				}
				if req.Search != "" && res.SearchMode == "" {
					return usagef("search: this server is too old to look up keys and words; use --query or --text")
				}
				if g.answer = res; len(res.Executions) == 0 {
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
	rows := [][]string{{"ID", "DEFINITION", "VERSION", "STATUS", "CREATED", "ENDED", "TASKS", "KEY", "CORRELATION", "REASON"}}
	short := onTerminal(cmd.OutOrStdout()) // scripts get full ids
	for _, e := range res.Executions {
		id := e.Id
		if short {
			id = search.Shorten(id)
		}
		rows = append(rows, []string{id, e.Definition, strconv.Itoa(int(e.Version)), e.Status.String(), when(e.Created), when(e.Ended),
			strconv.Itoa(int(e.TaskCount)), e.Key, e.Correlation, cutLine(listedReason(e), maxCause)})
	}
	if err := printFitted(cmd.OutOrStdout(), rows, "TASKS", "VERSION", "ENDED", "CREATED", "CORRELATION", "KEY", "REASON"); err != nil {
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
		Use: "signal ID", Short: "Send a signal to a function or a WAIT task",
		Long: `Send a signal that completes the WAIT task at which an execution is blocked.
Name the task with --ref, so that a duplicate signal is rejected. Without --ref,
a duplicate would also complete the next WAIT.

A signal that arrives before the WAIT is rejected, unless the step has
"pawl": {"keepSignals": true} and --ref names it. The signal is then kept.

A function receives the signal by the name in --ref. It keeps a signal that
arrives early. Send a value that is not an object as {"result": VALUE}.
To complete a callback without its URL, pass its reference name to --ref.`,
		Example: "  pawl execution signal 3f-05c2-a71 --ref parcel --payload '{\"tracking\":\"42\"}'", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := payload(cmd, "payload", output)
			if err != nil {
				return err
			}
			v := apiv1.Task_Status(apiv1.Task_Status_value[strings.ToUpper(status)])
			if v != apiv1.Task_COMPLETED && v != apiv1.Task_FAILED && v != apiv1.Task_FAILED_WITH_TERMINAL_ERROR {
				return usagef("status: %q is not valid; use COMPLETED, FAILED or FAILED_WITH_TERMINAL_ERROR", status)
			}
			req.ExecutionId, req.Output, req.Status = args[0], text, v
			return g.change(cmd, effectOnWork, req, func(ctx context.Context, c *pawl.Client) error {
				if err := requireFeature(ctx, c, req.Key != "", "interaction", "dedup-key"); err != nil {
					return err
				}
				res, err := c.Executions().Signal(withTraceHeader(ctx), req)
				if refusal, ok := errors.AsType[*pawl.Error](err); ok && refusal.Field == "output" && !strings.HasPrefix(strings.TrimSpace(text), "{") {
					refusal.Message += `; pass any other value as --payload '{"result": VALUE}'`
				}
				if err != nil {
					return err
				}
				if res.DifferentInput {
					printStartWarnings(cmd, []*apiv1.Problem{{Path: "payload", Message: "this payload was ignored, because its key was first used with another payload"}})
				}
				if res.Duplicate {
					return done(g, cmd, res, "duplicate: the execution has already accepted a signal with this key")
				}
				return done(g, cmd, res, cmp.Or(res.TaskId, keptText(req.Ref)))
			})
		},
	}
	c.Flags().StringVar(&output, "payload", "{}", "output of the WAIT task: a JSON object, @FILE, or - for standard input")
	c.Flags().StringVar(&status, "status", "COMPLETED", "final status of the WAIT task")
	c.Flags().StringVar(&req.Key, "dedup-key", "", "deduplication key; the execution ignores a later signal with the same --ref and this key")
	c.Flags().StringVar(&req.Ref, "ref", "", "name of a function's signal, or reference name of the WAIT task; the default is the first open WAIT")
	c.Flags().StringVar(&req.Reason, "reason", "", reasonUsage)
	c.Flags().StringVar(&req.RequestId, "request-id", "", requestIDUsage)
	return withDryRun(c)
}

func newExecutionMessage(g *globals) *cobra.Command {
	req := &apiv1.PushMessageRequest{}
	var body string
	c := &cobra.Command{
		Use: "message ID", Short: "Send a message to PULL_WORKFLOW_MESSAGES tasks",
		Example: "  pawl execution message 3f-05c2-a71 --body '{\"paid\":true}'", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := payload(cmd, "body", body)
			if err != nil {
				return err
			}
			req.ExecutionId, req.Body = args[0], text
			return g.change(cmd, effectOnWork, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Executions().PushMessage(ctx, req)
				if err != nil {
					return err
				}
				return done(g, cmd, res, res.MessageId)
			})
		},
	}
	c.Flags().StringVar(&body, "body", "{}", "message body: a JSON object, @FILE, or - for standard input")
	c.Flags().StringVar(&req.RequestId, "request-id", "", requestIDUsage)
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
