package work

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// PrintExecution prints the details of an execution. The table format shows reason as its failure reason.
func PrintExecution(g *cli.Globals, cmd *cobra.Command, e *apiv1.Execution, reason string) error {
	if g.Answer = e; g.JSON() {
		return cli.PrintJSON(cmd, e)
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
		status += ", " + cli.Count(int(e.ParkedCalls), "parked call")
	}
	definition := fmt.Sprintf("%s %d", e.Definition, e.Version)
	if e.ForwardOnly {
		definition += ", forward-only"
	}
	fmt.Fprintf(out, "id          %s\n%-12s%s\nstatus      %s\n", e.Id, kind, definition, status)
	failed := ""
	if cli.HasFailed(e) { // otherwise the failed attempts were retried or optional
		failed = strings.Join(e.FailedRefs, ", ")
	}
	stoppedBy := ""
	if e.Canceled {
		stoppedBy = "a cancellation"
	}
	caught := ""
	if e.CaughtCancellations > 0 {
		caught = cli.Count(int(e.CaughtCancellations), "cancellation") + ", after which the function continued"
	}
	unread := ""
	if e.UnreadMessageCount > 0 {
		unread = fmt.Sprintf("%d unread", e.UnreadMessageCount)
	}
	cli.PrintFields(out, [][2]string{
		{"application", e.Application}, {"build", e.Build},
		{"reason", reason}, {"created", cli.TimeText(e.Created)}, {"begins", cli.TimeText(e.DelayedUntil)}, {"ended", cli.TimeText(e.Ended)},
		{"stopped by", stoppedBy}, {"caught", caught}, {"key", e.Key}, {"correlation", e.Correlation},
		{"started by", e.StartedBy}, {"parent", e.ParentTaskId}, {"failed", failed}, {"on failure", compensationText(e)}, {"compensates", e.FailedExecutionId},
		{"target", e.RequestTargetId}, {"not undone", notUndoneText(e)}, {"not undone", missingCompensationsText(e)},
		{"context", requestContextText(e.Context)},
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
	return e.Policy + ", key " + cli.KeyText(e.PolicyKey)
}

// failedTaskOf returns the attempt that failed an execution, or nil if there is none or it cannot be read.
func failedTaskOf(ctx context.Context, c *pawl.Client, e *apiv1.Execution) *apiv1.Task {
	if !cli.HasFailed(e) || e.FailedTaskId == "" {
		return nil
	}
	res, _ := c.Tasks().Get(ctx, &apiv1.GetTaskRequest{TaskId: e.FailedTaskId}) // the reason is useful without the task
	return res.GetTask()
}

// FailureText formats the failure reason of an execution as the console does. The failed task may be nil.
func FailureText(e *apiv1.Execution, failed *apiv1.Task) string {
	cause := RootCause(e.GetReason())
	switch {
	case failed == nil || cause == "" || failed.Kind == def.FunctionType || failed.Kind == def.RequestType:
		return cause
	case e.ForwardOnly && strings.HasPrefix(cause, failed.Ref+" failed: "):
		return "Step " + cause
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
	payload = cli.Decrypted(cmd, payload)
	if len(payload) <= maxShownPayload || cli.FlagText(cmd, "full") == "true" {
		return upright(payload)
	}
	how := "-o json"
	if cmd.Flag("full") != nil {
		how = "--full or -o json"
	}
	return fmt.Sprintf("%s…\n(%s in total; use %s to print it all)", strings.ToValidUTF8(payload[:payloadPreview], ""), cli.SizeText(uint64(len(payload))), how)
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

// MaxCause is the maximum length of a failure reason in a list.
const MaxCause = 200

// failedTask is how Conductor's words for a failure begin, which fill a column before they come to the reason.
var failedTask = regexp.MustCompile(`Task [0-9a-f-]{36} failed with status: \w+ and reason: '`)

// failedChild is what a parent puts before the reason of its child.
var failedChild = regexp.MustCompile(`Sub workflow (.+?)\.\d+/[0-9a-f-]{36} failure reason: `)

// RootCause returns the worker's message from a failure reason, without the names of the child executions that passed
// it on.
func RootCause(reason string) string {
	cause := reason
	for range failedTask.FindAllStringIndex(reason, -1) {
		cause = strings.TrimSuffix(cause, "'")
	}
	return cmp.Or(failedChild.ReplaceAllString(failedTask.ReplaceAllString(cause, ""), "$1: "), reason)
}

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

// compensationText describes the failure workflow of an execution, or returns "".
func compensationText(e *apiv1.Execution) string {
	switch {
	case e.FailureWorkflowError != "":
		return "the failure workflow did not start: " + e.FailureWorkflowError
	case e.FailureWorkflowId != "":
		return "started failure workflow " + e.FailureWorkflowId
	}
	return ""
}

// maxShownUncertain keeps the uncertain calls of a large batch from hiding the rest of the execution.
const maxShownUncertain = 10

var uncertaintyTexts = map[apiv1.UncertainCall_Kind]string{
	apiv1.UncertainCall_UNKNOWN_OUTCOME:  "may have had its effect, but the function did not receive its result",
	apiv1.UncertainCall_ASSUMED_RETRY:    "was treated as a retry of an earlier, equal call",
	apiv1.UncertainCall_DIFFERENT_INPUT:  "used a key that belongs to another input",
	apiv1.UncertainCall_IGNORED_REPEAT:   "was sent again with another body, which was ignored",
	apiv1.UncertainCall_REFUSED_REPEAT:   "was sent again with another body, which was refused",
	apiv1.UncertainCall_UNREAD_CALLBACK:  "received a body that the function did not read",
	apiv1.UncertainCall_REMAINING_EFFECT: "was called by a method that did not commit its state",
	apiv1.UncertainCall_UNDELIVERED:      "had no effect, because its target was unavailable or its key was already used",
	apiv1.UncertainCall_DISCARDED:        "was never delivered, because the method did not complete",
}

var effectOutcomeTexts = map[apiv1.UncertainCall_Outcome]string{
	apiv1.UncertainCall_COMPLETED:       "; its effect remains",
	apiv1.UncertainCall_UNKNOWN:         "; it may have had its effect",
	apiv1.UncertainCall_POSSIBLY_UNDONE: "; a registered compensation may have undone it",
}

// uncertainCallsText describes the newest uncertain calls of an execution, one on each line, or returns "".
func uncertainCallsText(e *apiv1.Execution) string {
	var lines []string
	for _, c := range e.UncertainCalls[max(0, len(e.UncertainCalls)-maxShownUncertain):] {
		line := cmp.Or(c.Ref, c.Name, "a signal") + " " + uncertaintyTexts[c.Kind] + effectOutcomeTexts[c.Outcome]
		if c.IdempotencyKey != "" {
			line += " (key " + cli.KeyText(c.IdempotencyKey) + ")"
		}
		lines = append(lines, line)
	}
	if int(e.UnknownOutcomes+e.AssumedRetries+e.DifferentInputs+e.RemainingEffects+e.UndeliveredCalls) > len(lines) {
		lines = append(lines, fmt.Sprintf("in total: unknown outcomes %d, assumed retries %d, different inputs %d, remaining effects %d, undelivered calls %d; --json lists up to 100 calls",
			e.UnknownOutcomes, e.AssumedRetries, e.DifferentInputs, e.RemainingEffects, e.UndeliveredCalls))
	}
	return strings.Join(lines, "\n")
}
