package work

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// onlyStalled narrows a query, which may be empty, to stalled executions.
func onlyStalled(query string) string {
	if query == "" {
		return "stalled = true"
	}
	return "(" + query + ") AND stalled = true"
}

// listedReason returns the reason of an execution for a list.
func listedReason(e *apiv1.Execution) string {
	if !e.Stalled {
		return RootCause(e.Reason)
	}
	first, _, _ := strings.Cut(e.StallReason, "\n") // "why" prints the stack trace
	if e.ForwardOnly && e.StalledAt != def.FunctionRef {
		return "stalled at " + e.StalledAt + ": " + first
	}
	if e.ParkedCalls > 0 {
		return "stalled, " + cli.Count(int(e.ParkedCalls), "parked call") + ": " + first
	}
	return "stalled: " + first
}

// maxStallStacks limits the stack traces of one explanation, because each costs a request.
const maxStallStacks = 5

// stallStacks holds the executions whose stack trace was requested.
type stallStacks map[fsm.ExecID]bool

// next returns the stack trace for the first stall of an execution, and "" for any other wait reason.
func (seen stallStacks) next(ctx context.Context, c *pawl.Client, kind, task string) string {
	id, err := fsm.ParseID(task)
	if kind != fsm.WhyStalled || err != nil || seen[id.Exec] || len(seen) == maxStallStacks {
		return ""
	}
	seen[id.Exec] = true
	res, _ := c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id.Exec.String()}) // The reason is useful without it.
	var e reportedError
	if json.Unmarshal([]byte(res.GetExecution().GetStallError()), &e) != nil {
		return ""
	}
	return e.stackText()
}

// failureStack returns the stack trace that a failed attempt has reported, or "".
func failureStack(t *apiv1.Task) string {
	var output struct{ Error reportedError }
	if t.Status == apiv1.Task_COMPLETED || json.Unmarshal([]byte(t.Output), &output) != nil {
		return ""
	}
	return output.Error.stackText()
}

// reportedError is the error object of docs/internals/protocol.md.
type reportedError struct {
	Type, Message, Stack string
	Cause                *reportedError
}

// stackText returns indented lines with the stack traces of an error and its causes.
func (e *reportedError) stackText() string {
	var b strings.Builder
	for ; e != nil; e = e.Cause {
		for line := range strings.Lines(e.Stack) {
			b.WriteString("    " + strings.TrimRight(line, "\r\n") + "\n")
		}
		if e.Cause != nil {
			b.WriteString("  caused by " + cli.InLine(e.Cause.Type+": "+e.Cause.Message) + "\n")
		}
	}
	return b.String()
}

// changedArgumentsText describes the calls whose results a replay has used for other arguments, or returns "".
func changedArgumentsText(refs ...string) string {
	if len(refs) == 0 {
		return ""
	}
	return "a replay passed other arguments to " + strings.Join(refs, ", ") + ", and received the recorded result"
}

// checkForceIsSupported refuses a forced cancellation in a cluster with older nodes, which would ignore the flag.
func checkForceIsSupported(ctx context.Context, c *pawl.Client) error {
	st, err := c.Cluster().Status(ctx, &apiv1.ClusterStatusRequest{})
	if err == nil && !st.Restricted && st.StateVersion < uint32(fsm.FunctionSagas) {
		return cli.Refusalf(string(fsm.Conflict), "force: is unavailable until all nodes are upgraded")
	}
	return err
}

// forceCancelEach sends one request for each execution, because Bulk cannot force a cancellation.
func forceCancelEach(ctx context.Context, g *cli.Globals, c *pawl.Client, batch []*apiv1.Execution, s *steering) bulkReply {
	return sendEach(ctx, g, batch, func(ctx context.Context, id string) (warning string, _ error) {
		res, err := c.Executions().Cancel(ctx, &apiv1.CancelExecutionRequest{ExecutionId: id, Reason: s.Reason, RequestId: requestIDFor(s.RequestId, id), Force: true})
		return res.GetWarning(), err
	})
}
