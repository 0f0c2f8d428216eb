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

// planSum adds up any number of plans. Its size depends only on the number of distinct steps.
type planSum struct {
	first           *apiv1.RepairPlan
	count, risky    int
	incomplete      bool
	groups          []*apiv1.RepairGroup
	groupByKey      map[string]*apiv1.RepairGroup
	warnings, notes []string
}

func (s *planSum) add(p *apiv1.RepairPlan) {
	if s.count++; s.count == 1 {
		s.first, s.groupByKey = p, map[string]*apiv1.RepairGroup{}
	}
	if p.NeedsConfirmation || len(p.Warnings) > 0 {
		s.risky++
	}
	s.incomplete = s.incomplete || p.Incomplete
	s.warnings, s.notes = appendNotes(s.warnings, p.Warnings), appendNotes(s.notes, p.Notes)
	for _, g := range p.Groups {
		key := fmt.Sprintf("%d %q %q %t %t", g.Action, g.Definition, g.Name, g.NeedsConfirmation, g.Strict)
		sum := s.groupByKey[key]
		if sum == nil {
			sum = &apiv1.RepairGroup{Action: g.Action, Definition: g.Definition, Name: g.Name, NeedsConfirmation: g.NeedsConfirmation, Strict: g.Strict}
			s.groupByKey[key], s.groups = sum, append(s.groups, sum)
		}
		if sum.Count += g.Count; s.count == 1 {
			sum.Calls = append(sum.Calls, g.Calls...)
		}
	}
	if s.count == 2 { // Only a single plan lists its calls.
		for _, g := range s.groups {
			g.Calls = nil
		}
	}
}

// appendNotes appends the notes that are new, up to the number that is shown.
func appendNotes(notes, more []string) []string {
	for _, note := range more {
		if len(notes) < maxShownExecutions && !slices.Contains(notes, note) {
			notes = append(notes, note)
		}
	}
	return notes
}

// print prints one plan, or the sum of several. The noun describes their executions.
func (s *planSum) print(out io.Writer, noun string) {
	if s.count == 0 {
		return
	}
	subject := noun + " " + s.first.ExecutionId
	if s.count > 1 {
		subject = cli.Count(s.count, noun)
	}
	fmt.Fprintf(out, "Plan for %s:\n", subject)
	// Warnings come first, so that the limit omits them last.
	notes := appendNotes(slices.Clone(s.warnings), s.notes)
	if len(s.groups) == 0 { // no call is affected, or the caller may not read the calls
		fmt.Fprintln(out, "  "+cli.InLine(s.first.Summary))
		notes = slices.DeleteFunc(notes, func(note string) bool { return slices.Contains(s.first.Notes, note) }) // The summary includes them.
	}
	// Groups that need confirmation come last, next to the question.
	slices.SortStableFunc(s.groups, func(a, b *apiv1.RepairGroup) int { return cmp.Compare(planOrder(a), planOrder(b)) })
	printPlanGroups(out, s.groups)
	for _, note := range notes {
		mark, label := "  ", "Note: "
		if slices.Contains(s.warnings, note) {
			mark, label = "! ", "Warning: "
		}
		fmt.Fprintln(out, mark+cli.Wrap(label+cli.InLine(note), 2, cli.TerminalWidth(out)))
	}
	if s.incomplete {
		fmt.Fprintln(out, "  The repair affects more calls than this plan lists.")
	}
	if s.risky > 0 && s.risky < s.count {
		fmt.Fprintf(out, "Confirmation is needed for %d of these executions.\n", s.risky)
	}
	fmt.Fprintln(out)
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

// printConfirmCommands prints the command that accepts each plan.
func printConfirmCommands(cmd *cobra.Command, command string, plans firstFew[*apiv1.RepairPlan]) {
	if len(plans.items) == 0 {
		return
	}
	out := cmd.ErrOrStderr()
	fmt.Fprintln(out, "To confirm this plan, run:")
	for _, p := range plans.items {
		fmt.Fprintln(out, "  "+ConfirmCommand(cmd, command, p))
	}
	if plans.more > 0 {
		fmt.Fprintf(out, "  and %d more; --dry-run -o json prints every plan with its digest\n", plans.more)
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
	reason := "the plan needs confirmation"
	if e.changed {
		reason = "the plan differs from the one that was confirmed"
	}
	var plan planSum
	plan.add(e.Plan)
	plan.print(cmd.ErrOrStderr(), "execution")
	printConfirmCommands(cmd, e.Command, firstFew[*apiv1.RepairPlan]{items: []*apiv1.RepairPlan{e.Plan}})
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
