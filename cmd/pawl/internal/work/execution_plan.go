package work

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// MaxShownRefs is the number of reference names that fit on one line of a plan.
	MaxShownRefs = 3
	// maxShownExecutions limits the warnings, notes and confirmation commands of a bulk operation.
	maxShownExecutions = 10
)

// planHeadings describes each action of a repair plan.
var planHeadings = map[apiv1.RepairGroup_Action]string{
	apiv1.RepairGroup_KEEP:          "Kept, and not run again",
	apiv1.RepairGroup_SAME_KEY:      "Run again with the recorded arguments and the same idempotency key",
	apiv1.RepairGroup_NEW_KEY:       "Run again with a new idempotency key",
	apiv1.RepairGroup_AFTER_FAILURE: "Called after the failure; not undone",
	apiv1.RepairGroup_REDELIVER:     "Messages that are delivered again",
	apiv1.RepairGroup_DISCARD:       "Messages that are discarded",
}

// planRisks explains why an action needs confirmation.
var planRisks = map[apiv1.RepairGroup_Action]string{
	apiv1.RepairGroup_KEEP:          " (other work may repeat it, or its key may change)",
	apiv1.RepairGroup_NEW_KEY:       " (may repeat an effect)",
	apiv1.RepairGroup_AFTER_FAILURE: " (may be an error handler)",
	apiv1.RepairGroup_SAME_KEY:      " (the input or the key may change)",
	apiv1.RepairGroup_REDELIVER:     " (may approve other work; see --discard-messages)",
}

// planOutcomes describes the outcome of a call before the repair.
var planOutcomes = map[apiv1.PlannedCall_Outcome]string{
	apiv1.PlannedCall_COMPLETED:   "completed",
	apiv1.PlannedCall_FAILED:      "failed",
	apiv1.PlannedCall_UNKNOWN:     "outcome unknown",
	apiv1.PlannedCall_NOT_STARTED: "not started",
}

// printRepairPreview prints the plans and the other warnings of a dry run, and returns the plans.
func printRepairPreview(cmd *cobra.Command, results []*apiv1.BulkResult) (plans []*apiv1.RepairPlan) {
	for _, r := range results {
		if r.Plan != nil {
			plans = append(plans, r.Plan)
		}
	}
	printPlans(cmd.ErrOrStderr(), plans, "execution")
	printResultWarnings(cmd, results, func(r *apiv1.BulkResult) string {
		return strings.TrimLeft(strings.TrimRight(strings.Replace(r.Warning, r.Plan.GetSummary(), "", 1), "; "), ".; ")
	})
	return plans
}

// printPlans prints one plan, or the sum of several. The noun describes their executions.
func printPlans(out io.Writer, plans []*apiv1.RepairPlan, noun string) {
	if len(plans) == 0 {
		return
	}
	subject := noun + " " + plans[0].ExecutionId
	if len(plans) > 1 {
		subject = cli.Count(len(plans), noun)
	}
	fmt.Fprintf(out, "Plan for %s:\n", subject)
	groups, notes := mergePlans(plans), mergeNotes(plans)
	if len(groups) == 0 { // no call is affected, or the caller may not read the calls
		fmt.Fprintln(out, "  "+cli.InLine(plans[0].Summary))
		notes = slices.DeleteFunc(notes, func(note string) bool { return slices.Contains(plans[0].Notes, note) }) // The summary includes them.
	}
	printPlanGroups(out, groups)
	for _, note := range notes {
		mark, label := "  ", "Note: "
		if slices.ContainsFunc(plans, func(p *apiv1.RepairPlan) bool { return slices.Contains(p.Warnings, note) }) {
			mark, label = "! ", "Warning: "
		}
		fmt.Fprintln(out, mark+cli.Wrap(label+cli.InLine(note), 2, cli.TerminalWidth(out)))
	}
	if slices.ContainsFunc(plans, (*apiv1.RepairPlan).GetIncomplete) {
		fmt.Fprintln(out, "  The repair affects more calls than this plan lists.")
	}
	risky := len(slices.DeleteFunc(slices.Clone(plans), func(p *apiv1.RepairPlan) bool { return !p.NeedsConfirmation && len(p.Warnings) == 0 }))
	if risky > 0 && risky < len(plans) {
		fmt.Fprintf(out, "Confirmation is needed for %d of these executions.\n", risky)
	}
	fmt.Fprintln(out)
}

// mergeNotes returns the distinct notes of the plans. Warnings come first, so that the limit omits them last.
func mergeNotes(plans []*apiv1.RepairPlan) (notes []string) {
	for _, notesOf := range []func(*apiv1.RepairPlan) []string{(*apiv1.RepairPlan).GetWarnings, (*apiv1.RepairPlan).GetNotes} {
		for _, p := range plans {
			for _, note := range notesOf(p) {
				if !slices.Contains(notes, note) && len(notes) < maxShownExecutions {
					notes = append(notes, note)
				}
			}
		}
	}
	return notes
}

// mergePlans adds up the equal groups of the plans. Groups that need confirmation come last, next to the question.
func mergePlans(plans []*apiv1.RepairPlan) (groups []*apiv1.RepairGroup) {
	known := map[string]*apiv1.RepairGroup{}
	for _, p := range plans {
		for _, g := range p.Groups {
			key := fmt.Sprintf("%d %q %q %t %t", g.Action, g.Definition, g.Name, g.NeedsConfirmation, g.Strict)
			sum := known[key]
			if sum == nil {
				sum = &apiv1.RepairGroup{Action: g.Action, Definition: g.Definition, Name: g.Name, NeedsConfirmation: g.NeedsConfirmation, Strict: g.Strict}
				known[key], groups = sum, append(groups, sum)
			}
			if sum.Count += g.Count; len(plans) == 1 {
				sum.Calls = append(sum.Calls, g.Calls...)
			}
		}
	}
	slices.SortStableFunc(groups, func(a, b *apiv1.RepairGroup) int { return cmp.Compare(planOrder(a), planOrder(b)) })
	return groups
}

func planOrder(g *apiv1.RepairGroup) int {
	if g.NeedsConfirmation {
		return int(g.Action) + len(apiv1.RepairGroup_Action_name)
	}
	return int(g.Action)
}

func printPlanGroups(out io.Writer, groups []*apiv1.RepairGroup) {
	severalDefinitions := slices.ContainsFunc(groups, func(g *apiv1.RepairGroup) bool { return g.Definition != groups[0].Definition })
	for i, g := range groups {
		mark, heading := " ", cmp.Or(planHeadings[g.Action], g.Action.String())
		if g.NeedsConfirmation {
			mark, heading = "!", heading+planRisks[g.Action]
		} else if g.Action == apiv1.RepairGroup_NEW_KEY {
			heading += " (these calls have left no effect)"
		}
		if i == 0 || planOrder(g) != planOrder(groups[i-1]) {
			fmt.Fprintf(out, "%s %s:\n", mark, heading)
		}
		name := g.Name
		if severalDefinitions {
			name += " in " + g.Definition
		}
		if g.Strict {
			name += " (strict)"
		}
		fmt.Fprintf(out, "%s %6d × %s\n", mark, g.Count, cli.InLine(name+plannedRefs(g)))
	}
}

// plannedRefs lists some calls of a group with their outcomes, unknown outcomes first. It omits kept calls that have completed.
func plannedRefs(g *apiv1.RepairGroup) string {
	var unknown, others []string
	for _, c := range g.Calls {
		text := c.Ref
		switch outcome := planOutcomes[c.Outcome]; {
		case g.Action == apiv1.RepairGroup_KEEP && (outcome == "" || c.Outcome == apiv1.PlannedCall_COMPLETED), c.Ref == "":
			continue
		case g.Count == 1 && c.Ref == g.Name:
			return strings.TrimSuffix(": "+outcome, ": ")
		case outcome != "":
			text += " (" + outcome + ")"
		}
		if c.Outcome == apiv1.PlannedCall_UNKNOWN {
			unknown = append(unknown, text)
		} else {
			others = append(others, text)
		}
	}
	refs := slices.Concat(unknown, others)
	if refs = refs[:min(len(refs), MaxShownRefs)]; len(refs) == 0 {
		return ""
	}
	text := ": " + strings.Join(refs, ", ")
	if more := int(g.Count) - len(refs); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// printResultWarnings prints the warning that text returns for each result, if it is not empty.
func printResultWarnings(cmd *cobra.Command, results []*apiv1.BulkResult, text func(*apiv1.BulkResult) string) {
	warned := slices.DeleteFunc(slices.Clone(results), func(r *apiv1.BulkResult) bool { return text(r) == "" })
	for _, r := range warned[:min(len(warned), maxShownExecutions)] {
		warning := text(r)
		if len(results) > 1 && !strings.Contains(warning, r.ExecutionId) {
			warning += " (execution " + r.ExecutionId + ")"
		}
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: "+cli.InLine(warning))
	}
	if more := len(warned) - maxShownExecutions; more > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: there are also warnings for %s\n", cli.Count(more, "more execution"))
	}
}

// printConfirmCommands prints the command that accepts each plan.
func printConfirmCommands(cmd *cobra.Command, command string, plans []*apiv1.RepairPlan) {
	if len(plans) == 0 {
		return
	}
	out := cmd.ErrOrStderr()
	fmt.Fprintln(out, "To confirm this plan, run:")
	for _, p := range plans[:min(len(plans), maxShownExecutions)] {
		fmt.Fprintln(out, "  "+ConfirmCommand(cmd, command, p))
	}
	if more := len(plans) - maxShownExecutions; more > 0 {
		fmt.Fprintf(out, "  and %d more; --dry-run -o json prints every plan with its digest\n", more)
	}
	fmt.Fprintln(out)
}

// ConfirmCommand returns the command line that confirms a repair plan.
func ConfirmCommand(cmd *cobra.Command, command string, p *apiv1.RepairPlan) string {
	h := &cli.Hints{Cmd: cmd}
	h.Add(command, p.ExecutionId)
	return h.Lines[0] + " --confirm " + cli.ShellWord(p.Digest)
}

// UnconfirmedError is the rejection of a repair whose current plan was not confirmed.
type UnconfirmedError struct {
	error
	Plan    *apiv1.RepairPlan
	Command string // as in repairOptions
	changed bool   // the request had another digest
}

func (e *UnconfirmedError) Unwrap() error { return e.error }

// Print replaces the server's message, because the server does not know the flags of the command.
func (e *UnconfirmedError) Print(cmd *cobra.Command) {
	plans, reason := []*apiv1.RepairPlan{e.Plan}, "the plan needs confirmation"
	if e.changed {
		reason = "the plan differs from the one that was confirmed"
	}
	printPlans(cmd.ErrOrStderr(), plans, "execution")
	printConfirmCommands(cmd, e.Command, plans)
	fmt.Fprintf(cmd.ErrOrStderr(), "pawl: %s, so nothing was changed (conflict)\n", reason)
}

// explainUnconfirmed converts a rejection with a plan to an UnconfirmedError, and returns other errors unchanged.
func (s *steering) explainUnconfirmed(err error) error {
	if rejection, ok := errors.AsType[*connect.Error](err); ok {
		for _, d := range rejection.Details() {
			value, _ := d.Value() // an unknown detail has no plan
			if detail, _ := value.(*apiv1.ErrorDetail); detail.GetPlan() != nil {
				return &UnconfirmedError{err, detail.Plan, s.command, s.digest != ""}
			}
		}
	}
	return err
}
