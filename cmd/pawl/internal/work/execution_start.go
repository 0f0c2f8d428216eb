package work

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

type startFlags struct {
	delay                                        time.Duration
	input, key, strategy, correlation, requestID string
	build                                        string
	number, priority                             int32
	domains, until, requestContext               []string
	wait, job                                    bool
}

func newExecutionStart(g *cli.Globals) *cobra.Command {
	var f startFlags
	c := &cobra.Command{
		Use: "start NAME", Short: "Start an execution",
		Long:    "Start an execution. With --wait, the exit code is 7 if the execution does not\ncomplete successfully.\n\nWith --job, NAME is a step that a worker declares. The execution runs only that\nstep, and needs no definition.\n\nIf TRACEPARENT is set, the execution joins that trace.",
		Example: "  pawl execution start order --input @order.json --key order-1 --wait\n  pawl execution start send_sms --job --input '{\"to\":\"+15550100\"}'",
		Args:    cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req, err := f.request(cmd, args[0])
			if err != nil {
				return err
			}
			return g.Change(cmd, effectOnWork, req, func(ctx context.Context, c *pawl.Client) error { return start(ctx, g, cmd, c, req, f) })
		},
	}
	c.Flags().StringVarP(&f.input, "input", "i", "{}", "execution input: a JSON object, @FILE, or - for standard input")
	c.Flags().Int32Var(&f.number, "version", 0, "definition version; 0 means the latest")
	c.Flags().StringVar(&f.key, "key", "", "execution key, unique among the executions of the definition")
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
	c.Flags().StringVar(&f.requestID, "request-id", "", cli.RequestIDUsage)
	return cli.WithDryRun(c)
}

func (f startFlags) request(cmd *cobra.Command, name string) (*apiv1.StartExecutionRequest, error) {
	input, err := cli.ReadPayload(cmd, "input", f.input)
	if err != nil {
		return nil, err
	}
	strategy, ok := apiv1.StartExecutionRequest_Strategy_value[strings.ToUpper(f.strategy)]
	if !ok {
		return nil, cli.Usagef("on-conflict: %q is not valid; use FAIL, RETURN_EXISTING or FAIL_ON_RUNNING", f.strategy)
	}
	if f.delay < 0 {
		return nil, cli.Usagef("delay: must not be negative")
	}
	if f.job && f.number != 0 {
		return nil, cli.Usagef("version: cannot be combined with --job")
	}
	domains := map[string]string{}
	for _, d := range f.domains {
		taskType, domain, ok := strings.Cut(d, "=")
		if !ok {
			return nil, cli.Usagef("domain: %q must be TYPE=DOMAIN", d)
		}
		domains[taskType] = domain
	}
	requestContext, err := parseRequestContext(f.requestContext)
	if err != nil {
		return nil, err
	}
	trace := cli.TraceFromEnvironment()
	return &apiv1.StartExecutionRequest{
		Name: name, Version: f.number, Input: input, Key: f.key, Strategy: apiv1.StartExecutionRequest_Strategy(strategy),
		Correlation: f.correlation, Priority: f.priority, TaskToDomain: domains, RequestId: f.requestID, Job: f.job,
		Traceparent: trace.Parent, Tracestate: trace.State, Context: requestContext, Build: f.build,
		DelayMillis: (f.delay + time.Millisecond - 1).Milliseconds(),
	}, nil
}

func start(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client, req *apiv1.StartExecutionRequest, f startFlags) error {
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
		return cli.PrintResult(g, cmd, res, res.ExecutionId)
	}
	end, err := waitForEnd(ctx, c, res.ExecutionId, res.Position)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return &cli.AnswerError{Err: &cli.CodedError{Code: cli.ExitUnknown, Err: fmt.Errorf("execution %s was started, but did not finish within %s%s", res.ExecutionId, g.Timeout, stallAfterTimeout(ctx, c, res.ExecutionId))}, Answer: res}
	case err != nil:
		return &cli.AnswerError{Err: &cli.CodedError{Code: cli.ExitUnknown, Err: fmt.Errorf("execution %s was started, but its result is unknown: %w", res.ExecutionId, err)}, Answer: res}
	}
	reason := FailureText(end, failedTaskOf(ctx, c, end))
	if err := PrintExecution(g, cmd, end, reason); err != nil {
		return err
	}
	if end.Status != apiv1.Execution_COMPLETED {
		return &cli.AnswerError{Err: &cli.CodedError{Code: cli.ExitExecution, Err: errors.New(strings.TrimSuffix(fmt.Sprintf("execution %s is %s: %s", end.Id, end.Status, reason), ": "))}, Answer: end}
	}
	return nil
}

func printStartWarnings(cmd *cobra.Command, warnings []*apiv1.Problem) {
	for _, w := range warnings {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: "+cli.InLine(w.Message))
	}
}

// startUntil starts an execution and waits until one of the tasks has ended.
func startUntil(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client, start *apiv1.StartExecutionRequest, f startFlags) error {
	if f.wait {
		return cli.Usagef("wait: cannot be combined with --wait-for")
	}
	start.RequestId = ""
	millis := min(g.Timeout, maxWait) - answerTime
	res, err := c.Executions().StartAndWait(ctx, &apiv1.StartAndWaitRequest{
		Start: start, UntilRefs: f.until, RequestId: f.requestID, TimeoutMillis: int32(max(millis, time.Millisecond).Milliseconds()),
	})
	if err != nil {
		return err
	}
	printStartWarnings(cmd, res.Warnings)
	reason := FailureText(res.Execution, failedTaskOf(ctx, c, res.Execution))
	if g.JSON() {
		err = cli.PrintJSON(cmd, res)
	} else if res.Execution != nil {
		err = PrintExecution(g, cmd, res.Execution, reason)
	}
	if t := res.Reached; t != nil && !g.JSON() && err == nil {
		_, err = fmt.Fprintf(cmd.OutOrStdout(), "\n%s is %s: %s\n", t.Ref, t.Status, shownPayload(cmd, t.Output))
	}
	switch {
	case err != nil:
		return err
	case res.Reached == nil && !res.Ended:
		return &cli.AnswerError{Err: &cli.CodedError{Code: cli.ExitUnknown, Err: fmt.Errorf("execution %s was started, but none of %s has finished yet", res.ExecutionId, strings.Join(f.until, ", "))}, Answer: res}
	case res.Ended && res.Execution.Status != apiv1.Execution_COMPLETED:
		return &cli.AnswerError{Err: &cli.CodedError{Code: cli.ExitExecution, Err: fmt.Errorf("execution %s is %s: %s", res.ExecutionId, res.Execution.Status, reason)}, Answer: res}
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

// stallAfterTimeout returns a suffix for an error that names the stall of an execution, or "". ctx has already expired.
func stallAfterTimeout(ctx context.Context, c *pawl.Client, id string) string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), answerTime)
	defer cancel()
	res, _ := c.Executions().Wait(ctx, &apiv1.WaitExecutionRequest{ExecutionId: id, TimeoutMillis: 1}) // The caller reports the timeout anyway.
	if reason, _, _ := strings.Cut(res.GetExecution().GetBlockingStall(), "\n"); reason != "" {
		return "; it is stalled: " + reason
	}
	return ""
}

// parseRequestContext converts the values of --request-context, and checks the server's limits.
func parseRequestContext(pairs []string) (map[string]string, error) {
	var c fsm.RequestContext
	for _, pair := range pairs {
		key, value, ok := strings.Cut(pair, "=")
		if _, repeated := c.Map()[key]; !ok || repeated {
			return nil, cli.Usagef("request-context: %q must be KEY=VALUE, and each key may occur once", pair)
		}
		c = c.With(key, value)
	}
	return c.Map(), cli.WellFormed(&fsm.StartExecution{Name: "any", Context: c})
}

// checkStartIsSupported refuses a start with options that an older node would ignore.
func checkStartIsSupported(ctx context.Context, c *pawl.Client, req *apiv1.StartExecutionRequest) error {
	if err := cli.RequireFeature(ctx, c, len(req.Context) > 0, "request_context", "request-context"); err != nil {
		return err
	}
	if err := cli.RequireFeature(ctx, c, req.Build != "", "builds", "build"); err != nil {
		return err
	}
	return cli.RequireFeature(ctx, c, req.DelayMillis != 0, "interaction", "delay")
}

func requestContextText(entries map[string]string) string {
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		pairs = append(pairs, key+"="+cli.InLine(entries[key]))
	}
	return strings.Join(pairs, ", ")
}

// hasScopedKey reports whether calls to other entities or targets may have the same idempotency key as e.
// e comes from a list, which omits the necessary fields.
func hasScopedKey(ctx context.Context, c *pawl.Client, e *apiv1.Execution) (bool, error) {
	if !strings.Contains(e.Definition, ".") {
		return false, nil
	}
	res, err := c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: e.Id})
	return res.GetExecution().GetEntity() != "" || res.GetExecution().GetRequestFunction() != "", err
}

// checkOneScope refuses to select a method call or a request by a key that another one also has.
func checkOneScope(ctx context.Context, c *pawl.Client, e *apiv1.Execution) error {
	if scoped, err := hasScopedKey(ctx, c, e); !scoped {
		return err
	}
	other, err := newestExecution(ctx, c, e.Definition, keyIs(e.Key)+" AND workflowId != "+cli.QueryLiteral(e.Id))
	if other != nil {
		return cli.Usagef("key: several calls of %s have this key, including %s and %s; pass an id instead", e.Definition, e.Id, other.Id)
	}
	return err
}

// keyHolder returns the execution that has the idempotency key of a start in the same scope, or nil.
func keyHolder(ctx context.Context, c *pawl.Client, r *apiv1.StartExecutionRequest) (*apiv1.Execution, error) {
	e, err := newestExecution(ctx, c, r.Name, keyIs(r.Key))
	if plain, quoted := fsm.UnquoteKey(r.Key); e == nil && err == nil && quoted { // /call stores a key without its quotes
		e, err = newestExecution(ctx, c, r.Name, keyIs(plain))
	}
	if e == nil {
		return nil, err
	}
	find := &apiv1.FindExecutionRequest{Definition: r.Name, Key: r.Key}
	switch scoped, err := hasScopedKey(ctx, c, e); {
	case scoped:
		find.Scope = keyScope(r.Input)
	case err != nil || e.Key == r.Key:
		return e, err
	}
	id, err := findExecution(ctx, c, find)
	if id == "" {
		return nil, err
	}
	res, err := c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id})
	return res.GetExecution(), err
}

// keyScope returns the scope of an idempotency key from the input of a method or a request.
func keyScope(input string) string {
	member := func(name string) string {
		value, _ := expr.Get([]byte(input), name)
		if expr.KindOf(value) == expr.Number {
			return string(value)
		}
		text, _ := expr.Unquote(value)
		return text
	}
	return cmp.Or(member(def.EntityKeyField), member("key"), member("id"))
}

// findExecution returns the id of the execution that a key finds, or "".
func findExecution(ctx context.Context, c *pawl.Client, find *apiv1.FindExecutionRequest) (string, error) {
	found, err := c.Executions().Find(ctx, find)
	if refusal, ok := errors.AsType[*pawl.Error](err); ok && refusal.Code == string(fsm.NotFound) {
		return "", nil
	}
	return found.GetExecutionId(), err
}

// wouldSignalOnce adds the effect of a deduplication key to wouldSignal. No read reveals whether the key is used.
func wouldSignalOnce(ctx context.Context, c *pawl.Client, r *apiv1.SignalExecutionRequest) (string, error) {
	if err := cli.RequireFeature(ctx, c, r.Key != "", "interaction", "dedup-key"); err != nil {
		return "", err
	}
	effect, err := wouldSignal(ctx, c, r)
	if r.Key != "" {
		effect += "; nothing changes if the deduplication key is already used"
	}
	return effect, err
}
