package work

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// maxShownMissing keeps the calls of a large batch from hiding the rest of the output.
const maxShownMissing = 10

// missingCompensationsText describes the remote calls of an execution that lack their compensation, one on each line,
// or returns "".
func missingCompensationsText(e *apiv1.Execution) string {
	var lines []string
	for _, m := range e.MissingCompensations[:min(len(e.MissingCompensations), maxShownMissing)] {
		call := "remote call " + m.Ref
		if m.Ref != m.Step {
			call += " of step " + m.Step
		}
		lines = append(lines, cli.InLine(call+" lacks the compensation "+m.Compensation))
	}
	if more := len(e.MissingCompensations) - len(lines); more > 0 {
		lines = append(lines, fmt.Sprintf(`and %d more; "pawl execution get -o json" lists up to 100 calls`, more))
	}
	return strings.Join(lines, "\n")
}

// incompleteCancellations collects the canceled executions that have remote calls without a compensation.
type incompleteCancellations struct{ firstFew[*apiv1.Execution] }

// check reads executions that have just been canceled. It ignores errors, because the cancellation has succeeded.
func (x *incompleteCancellations) check(ctx context.Context, c *pawl.Client, ids ...string) {
	ctx, cancel := context.WithTimeout(ctx, warnWithin)
	defer cancel()
	executions, _ := readByIDs(ctx, c, ids)
	for _, e := range executions {
		if len(e.MissingCompensations) > 0 {
			x.add(e)
		}
	}
}

// canceledFunctions returns the ids of the successful results of a batch, without the known JSON workflows.
func canceledFunctions(batch []*apiv1.Execution, results []*apiv1.BulkResult) (ids []string) {
	isWorkflow := map[string]bool{}
	for _, e := range batch {
		isWorkflow[e.Id] = e.Created != nil && !e.Function
	}
	for _, r := range results {
		if r.Error == nil && !isWorkflow[r.ExecutionId] {
			ids = append(ids, r.ExecutionId)
		}
	}
	return ids
}

// print prints the missing compensations on standard error, also with JSON output.
func (x *incompleteCancellations) print(cmd *cobra.Command) {
	if len(x.items) == 0 {
		return
	}
	out := cmd.ErrOrStderr()
	for _, e := range x.items {
		subject := "execution " + e.Id
		if e.Application != "" {
			subject += " of application " + e.Application
		}
		fmt.Fprintf(out, "warning: %s does not undo these calls:\n  %s\n", subject, cli.Indent(2, missingCompensationsText(e)))
	}
	if x.more > 0 {
		fmt.Fprintf(out, "warning: this also affects %s; \"pawl execution get\" lists the calls of each\n", cli.Count(x.more, "more execution"))
	}
	fmt.Fprintln(out, cli.Wrap("Undo the calls manually, and add each compensation to the remote declaration of its step.", 0, cli.TerminalWidth(out)))
}
