package work

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// resultNotes collects the plans and warnings of any number of results for standard error. It keeps sums and a few
// examples.
type resultNotes struct {
	preview bool // print all plans, and not only those of skipped executions
	json    bool // the output has the plans, so print none

	results          int
	plans            planSum
	unreportedNotes  []string // Neither a preview nor a warning has shown them.
	unconfirmed      firstFew[*apiv1.RepairPlan]
	warnings         firstFew[*apiv1.BulkResult]
	withSkippedCalls firstFew[string]
}

// firstFew keeps the first maxShownExecutions items, and counts the others.
type firstFew[T any] struct {
	items []T
	more  int
}

func (f *firstFew[T]) add(item T) {
	if len(f.items) == maxShownExecutions {
		f.more++
		return
	}
	f.items = append(f.items, item)
}

func (n *resultNotes) add(s *steering, results ...*apiv1.BulkResult) {
	for _, r := range results {
		if r.SkippedCalls {
			n.withSkippedCalls.add(r.ExecutionId)
		}
		if n.preview {
			n.addPreview(r)
			continue
		}
		if n.results++; !s.warned {
			n.addWarning(r.ExecutionId, r.Warning)
		}
		if p := r.Plan; p != nil && !p.NeedsConfirmation && len(p.Warnings) == 0 && !s.previewed {
			n.unreportedNotes = appendNotes(n.unreportedNotes, p.Notes)
		}
		if p := r.Error.GetPlan(); p != nil && !n.json {
			n.plans.add(p)
			n.unconfirmed.add(p)
		}
	}
}

// addPreview adds the plan of a dry run, and the part of the warning that the plan does not cover.
func (n *resultNotes) addPreview(r *apiv1.BulkResult) {
	if n.results++; r.Plan != nil {
		n.plans.add(r.Plan)
	}
	if r.Plan.GetNeedsConfirmation() {
		n.unconfirmed.add(r.Plan)
	}
	n.addWarning(r.ExecutionId, strings.TrimLeft(strings.TrimRight(strings.Replace(r.Warning, r.Plan.GetSummary(), "", 1), "; "), ".; "))
}

func (n *resultNotes) addWarning(id, text string) {
	if text != "" && text != finishedWarning {
		n.warnings.add(&apiv1.BulkResult{ExecutionId: id, Warning: text})
	}
}

// print prints the plans of a dry run, or the warnings and skipped plans of a change. command is as in repairOptions.
func (n *resultNotes) print(cmd *cobra.Command, command string) {
	if n.preview {
		n.printPlansAndWarnings(cmd)
	} else {
		n.printWarnings(cmd)
		for _, note := range n.unreportedNotes {
			fmt.Fprintln(cmd.ErrOrStderr(), "note: "+cli.InLine(note))
		}
		n.plans.print(cmd.ErrOrStderr(), "skipped execution")
	}
	printConfirmCommands(cmd, command, n.unconfirmed)
}

func (n *resultNotes) printPlansAndWarnings(cmd *cobra.Command) {
	n.plans.print(cmd.ErrOrStderr(), "execution")
	n.printWarnings(cmd)
}

func (n *resultNotes) printWarnings(cmd *cobra.Command) {
	for _, r := range n.warnings.items {
		warning := r.Warning
		if n.results > 1 && !strings.Contains(warning, r.ExecutionId) {
			warning += " (execution " + r.ExecutionId + ")"
		}
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: "+cli.InLine(warning))
	}
	if n.warnings.more > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: there are also warnings for %s\n", cli.Count(n.warnings.more, "more execution"))
	}
}
