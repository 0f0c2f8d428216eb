package work

import (
	"context"
	"regexp"
	"slices"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// TypeOffers returns the registered task types and those of the queues, because a task type need not be registered.
func TypeOffers(ctx context.Context, c *pawl.Client, _ *cli.CompletionRequest) []string {
	names, _ := cli.RegisteredNames(ctx, c, "task type")
	res, _ := c.Queues().List(ctx, &apiv1.ListQueuesRequest{})
	names = append(names, cli.Distinct(res.GetQueues(), (*apiv1.Queue).GetType)...)
	slices.Sort(names)
	return slices.Compact(names)
}

// ExecutionOffers returns the ids of the newest executions to which the command applies.
func ExecutionOffers(ctx context.Context, c *pawl.Client, q *cli.CompletionRequest) (out []string) {
	var terms []string
	var executions []*apiv1.Execution
	list := func(terms ...string) []*apiv1.Execution {
		res, _ := c.Executions().List(ctx, &apiv1.ListExecutionsRequest{Query: q.Query("workflowId", terms...), Limit: cli.MaxOffers})
		return res.GetExecutions()
	}
	switch q.Cmd.Name() {
	case "resume":
		terms = []string{"status = PAUSED"}
	case "retry":
		terms = []string{"status IN (FAILED, TIMED_OUT, TERMINATED)"}
		executions = list("stalled = true")
	case "pause", "cancel", "terminate", "signal", "message", "skip", "jump", "upgrade", "set-variables", "update":
		terms = []string{"status IN (RUNNING, PAUSED)"}
	}
	for _, e := range append(executions, list(terms...)...) {
		if rulesAllow(q.Cmd.Name(), e) {
			out = append(out, e.Id+"\t"+cli.OneLine(e.Definition+" "+e.Status.String()+" "+e.Key))
		}
	}
	return out
}

// rulesAllow reports whether an operation applies to an execution, depending on whether it is forward-only.
func rulesAllow(operation string, e *apiv1.Execution) bool {
	switch operation {
	case "retry":
		open := e.Status < apiv1.Execution_COMPLETED
		return e.ForwardOnly == open
	case "resolve":
		return e.ForwardOnly
	case "restart", "rerun", "compensate":
		return !e.ForwardOnly
	}
	return true
}

// KeyOffers returns the idempotency keys of the newest executions.
func KeyOffers(ctx context.Context, c *pawl.Client, q *cli.CompletionRequest) (out []string) {
	req := &apiv1.ListExecutionsRequest{Definition: cli.FlagText(q.Cmd, "definition"), Query: q.Query("idempotencyKey", "idempotencyKey IS NOT null"), Limit: cli.MaxOffers}
	res, _ := c.Executions().List(ctx, req)
	return cli.Distinct(res.GetExecutions(), func(e *apiv1.Execution) string { return e.Key + "\t" + cli.OneLine(e.Definition+" "+e.Status.String()) })
}

// TaskOffers returns the ids of the newest tasks to which the command applies.
func TaskOffers(ctx context.Context, c *pawl.Client, q *cli.CompletionRequest) (out []string) {
	var terms []string
	switch name := q.Cmd.Name(); {
	case cli.NounOf(q.Cmd) == "execution" && len(q.Args) > 0:
		terms = []string{"workflowId = " + cli.QueryLiteral(q.Args[0])}
	case cli.NounOf(q.Cmd) == "human":
		terms = []string{"taskType = HUMAN", "status = IN_PROGRESS"}
	case name == "complete", name == "fail", name == "update":
		terms = []string{"status IN (SCHEDULED, IN_PROGRESS)"}
	}
	res, _ := c.Tasks().List(ctx, &apiv1.ListTasksRequest{Query: q.Query("taskId", terms...), Limit: cli.MaxOffers})
	for _, f := range res.GetTasks() {
		out = append(out, f.Task.Id+"\t"+cli.OneLine(f.Definition+" "+f.Task.Ref+" "+f.Task.Status.String()))
	}
	return out
}

// referenceName matches the steps of a definition at any nesting depth.
var referenceName = regexp.MustCompile(`"taskReferenceName"\s*:\s*"([^"\\]+)"`)

// RefOffers returns the steps of the definition or execution that the command line names.
func RefOffers(ctx context.Context, c *pawl.Client, q *cli.CompletionRequest) []string {
	req := &apiv1.GetDefinitionRequest{}
	if cli.Placeholder(q.Cmd, 0) != "NAME" {
		e := selectedExecution(ctx, c, q)
		if e.GetFunction() {
			return callOffers(ctx, c, q, e.Id)
		}
		req.Name, req.Version = e.GetDefinition(), e.GetVersion()
	} else if len(q.Args) > 0 {
		req.Name = q.Args[0]
	}
	res, _ := c.Definitions().Get(ctx, req)
	return cli.Distinct(referenceName.FindAllStringSubmatch(res.GetDefinition().GetSource(), -1), func(m []string) string { return m[1] })
}

// CallOffers returns the values of --call for "pawl execution resolve" and "pawl execution retry".
func CallOffers(ctx context.Context, c *pawl.Client, q *cli.CompletionRequest) []string {
	e := selectedExecution(ctx, c, q)
	switch {
	case e == nil:
		return nil
	case q.Cmd.Name() == "resolve":
		return ResolvableCallOffers(ctx, c, &cli.CompletionRequest{Cmd: q.Cmd, Args: []string{e.Id}})
	case !e.Function || e.ForwardOnly: // Only a classic function's retry selects calls.
		return nil
	}
	return taskRefOffers(ctx, c, q, "workflowId = "+cli.QueryLiteral(e.Id), "status IN (FAILED, FAILED_WITH_TERMINAL_ERROR, TIMED_OUT)")
}

// ParkedCallOffers returns the reference names of the parked calls that the filters on the command line select.
func ParkedCallOffers(ctx context.Context, c *pawl.Client, q *cli.CompletionRequest) []string {
	filter := &apiv1.ResolveParkedRequest{Step: cli.FlagText(q.Cmd, "step"), Definition: cli.FlagText(q.Cmd, "definition")}
	if cli.FlagText(q.Cmd, "execution") != "" || cli.FlagText(q.Cmd, "key") != "" {
		if filter.ExecutionId = selectedExecution(ctx, c, q).GetId(); filter.ExecutionId == "" {
			return nil
		}
	}
	return taskRefOffers(ctx, c, q, parkedQuery(filter))
}

// taskRefOffers returns the reference names of the newest calls that match all terms.
func taskRefOffers(ctx context.Context, c *pawl.Client, q *cli.CompletionRequest, terms ...string) []string {
	res, _ := c.Tasks().List(ctx, &apiv1.ListTasksRequest{Query: q.Query("taskReferenceName", terms...), Limit: cli.MaxOffers})
	refs := cli.Distinct(res.GetTasks(), func(f *apiv1.FoundTask) string { return f.Task.Ref })
	return slices.DeleteFunc(refs, func(ref string) bool { return ref == def.FunctionRef })
}

// selectedExecution returns the execution that the command line names by its id, its short id or --key, or nil.
func selectedExecution(ctx context.Context, c *pawl.Client, q *cli.CompletionRequest) *apiv1.Execution {
	id := cli.FlagText(q.Cmd, "execution")
	if len(q.Args) > 0 {
		id = q.Args[0]
	}
	var err error
	if key := cli.FlagText(q.Cmd, "key"); key != "" {
		id, err = (&executionLookup{key: key, definition: cli.FlagText(q.Cmd, "definition")}).findByKey(ctx, c)
	} else if isShortID(id) {
		id, err = findByShortID(ctx, c, id)
	}
	if err != nil {
		return nil
	}
	res, _ := c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id})
	return res.GetExecution()
}
