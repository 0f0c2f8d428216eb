package work

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1client"
	"github.com/pawlhq/pawl/sdk"
)

// resolveTask returns the id of a task that is given by its id or by its reference name. An empty text stays empty.
func resolveTask(ctx context.Context, x apiv1client.ExecutionServiceClient, execution, text string) (string, error) {
	if text == "" || cli.IsExecutionID(text) {
		return text, nil
	}
	res, err := x.Explain(ctx, &apiv1.ExplainExecutionRequest{Id: execution, Ref: text})
	if errors.Is(err, pawl.ErrNotFound) { // A bad --from is a refusal, as it was when the flag accepted only ids.
		return "", cli.Refusalf("malformed", "taskId: not the id of a task, and execution %s has no task with the reference name %q", execution, text)
	}
	if err != nil {
		return "", err
	}
	return res.Reasons[0].TaskId, nil // the server returns not_found instead of an empty list
}

// wouldSignalFunction describes the effect of a signal on a function with these wait reasons.
func wouldSignalFunction(r *apiv1.SignalExecutionRequest, reasons []*apiv1.WaitReason) (string, error) {
	switch {
	case r.Ref == "":
		return "", cli.Refusalf("malformed", "ref: is required, because a function receives signals by name")
	case r.Status != apiv1.Task_COMPLETED:
		return "", cli.Refusalf("malformed", "status: must be COMPLETED for a function; put the outcome into the signal's payload")
	}
	for _, w := range reasons {
		if w.Depth == 0 && (w.Kind == fsm.WhySignal || w.Kind == fsm.WhyCallbackURL) && slices.Contains(w.Names, r.Ref) {
			return fmt.Sprintf("end %s (task %s) with the signal", w.Ref, w.TaskId), nil
		}
	}
	return fmt.Sprintf("keep the signal until the function waits for %q", r.Ref), nil
}

// functionActivity describes the state of a running function that its status does not show, or returns "".
func functionActivity(ctx context.Context, c *pawl.Client, e *apiv1.Execution) string {
	if e.Stalled {
		return "The function is " + listedReason(e)
	}
	if !e.Function || e.Status != apiv1.Execution_RUNNING {
		return ""
	}
	res, _ := c.Executions().Explain(ctx, &apiv1.ExplainExecutionRequest{Id: e.Id, Ref: def.FunctionRef}) // the status is useful without it
	for _, r := range res.GetReasons() {
		if r.Kind == fsm.WhyCalls || r.Kind == fsm.WhyEntity || r.Kind == fsm.WhyStalled {
			first, _, _ := strings.Cut(r.Text, "\n") // "why" prints the stack trace
			return first
		}
	}
	return ""
}

// functionNotes returns the fields of "pawl execution get" that summarize reasons which the status does not show. The
// first reason of each kind stands for the others, which "pawl execution why" lists.
func functionNotes(ctx context.Context, c *pawl.Client, e *apiv1.Execution) (fields [][2]string) {
	if !e.ForwardOnly && (!e.Function || !e.Canceling && !e.Canceled) {
		return nil
	}
	res, _ := c.Executions().Explain(ctx, &apiv1.ExplainExecutionRequest{Id: e.Id}) // the execution is useful without it
	own := slices.DeleteFunc(res.GetReasons(), func(r *apiv1.WaitReason) bool { return noteOf(e, r) == "" })
	for _, reasons := range GroupBy(own, (*apiv1.WaitReason).GetKind) {
		text := noteOf(e, reasons[0])
		if len(reasons) > 1 {
			text += fmt.Sprintf(" (and %d more)", len(reasons)-1)
		}
		fields = append(fields, [2]string{"note", text})
	}
	return fields
}

// noteOf returns a summary of a reason for functionNotes, or "".
func noteOf(e *apiv1.Execution, r *apiv1.WaitReason) string {
	names := strings.Join(r.Names, ", ")
	switch {
	case r.Depth > 0:
	case cli.MayBeHanging(r):
		return r.Ref + " has been running for over a minute"
	case r.Kind == cli.WhyEarlierError && len(r.Of) > 0:
		return names + " got the old error of execution " + r.Of[0] + ", and was not tried again"
	case r.Kind == cli.WhyBlockingStep && isKeyedChild(e):
		return "a new call with this key gets the old error, because " + names + " has completed"
	case r.Kind == cli.WhyPreventedCalls:
		return "the final cancellation has prevented " + cli.Count(int(r.Count), "call") + ": " + names
	}
	return ""
}

// callOffers completes --ref for a function: the names of the signals that it waits for, or else its open calls.
func callOffers(ctx context.Context, c *pawl.Client, q *cli.CompletionRequest, id string) (out []string) {
	res, _ := c.Executions().Explain(ctx, &apiv1.ExplainExecutionRequest{Id: id})
	for _, r := range res.GetReasons() {
		switch {
		case r.Depth > 0 || r.Ref == "":
		case q.Cmd.Name() != "signal":
			out = append(out, r.Ref)
		case r.Kind == fsm.WhySignal, r.Kind == fsm.WhyCallbackURL:
			out = append(out, r.Names...)
		}
	}
	return cli.Distinct(out, func(name string) string { return name })
}

// taskStatusText returns the status of a task, and shows a suspended function and a registered compensation as such.
func taskStatusText(k *apiv1.Task) string {
	if k.Suspended {
		return "SUSPENDED"
	}
	if k.Kind == def.CompensationType { // COMPLETED would suggest that the compensation has run
		return "REGISTERED"
	}
	return k.Status.String()
}
