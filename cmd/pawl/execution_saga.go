package main

import (
	"context"
	"fmt"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// keptText is the result of a signal that the execution keeps.
func keptText(ref string) string { return fmt.Sprintf("kept until the execution waits for %q", ref) }

// keepsSignals reports whether an execution that has not ended has a step that keeps signals with a name.
func keepsSignals(ctx context.Context, c *pawl.Client, execution, ref string) bool {
	res, err := c.Executions().Inspect(ctx, &apiv1.InspectExecutionRequest{ExecutionId: execution})
	if err != nil || res.Execution.Status >= apiv1.Execution_COMPLETED || res.Execution.Compensating {
		return false
	}
	plan, _ := def.Recompile([]byte(res.Definition))
	if plan == nil {
		return false
	}
	number, ok := plan.ByRef[ref]
	return ok && plan.Nodes[number].KeepSignals
}

// compensationActivity describes the progress and the cause of an execution that is compensating, or returns "".
func compensationActivity(ctx context.Context, c *pawl.Client, e *apiv1.Execution) string {
	if !e.Compensating {
		return ""
	}
	res, _ := c.Executions().Explain(ctx, &apiv1.ExplainExecutionRequest{Id: e.Id}) // the status is useful without it
	for _, r := range res.GetReasons() {
		if r.Kind == fsm.WhyCompensating && r.Depth == 0 {
			return r.Text
		}
	}
	return ""
}
