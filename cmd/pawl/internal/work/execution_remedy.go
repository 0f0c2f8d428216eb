package work

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/internal/adviceproto"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// maxCountedSteps limits the steps whose stalled executions one explanation counts, because each costs a search.
const maxCountedSteps = 5

// remedyFormatter formats the stalls and unknown outcomes of forward-only executions.
type remedyFormatter struct {
	cmd   *cobra.Command
	width int // of the terminal, or 0
}

// stalls formats the stalls among the reasons, and returns the reasons that remain to be printed. A batch can have
// hundreds of stalls at one step, so the later ones that a retry continues show only their error.
func (f remedyFormatter) stalls(ctx context.Context, c *pawl.Client, reasons []*apiv1.WaitReason) (blocks []string, others []*apiv1.WaitReason) {
	counted := map[string]bool{}
	for _, r := range reasons {
		if r.Remedy == nil || r.Kind != fsm.WhyStalled || r.Summary == "" { // A node of 0.6.0 sends only the text.
			others = append(others, r)
			continue
		}
		query := sameStallQuery(r.Remedy)
		if r.Remedy.Retry && counted[query] {
			blocks = append(blocks, f.paragraph(r.Summary)+fieldsText(executionField(r, r.Depth > 0), [2]string{"error", cli.CutLine(lastError(r), MaxCause)}))
			continue
		}
		block := f.details(r)
		if r.Remedy.Retry && len(counted) < maxCountedSteps {
			counted[query] = true
			block += f.sharedStall(ctx, c, r)
		}
		blocks = append(blocks, block)
	}
	if len(blocks) > 0 || slices.ContainsFunc(others, cli.IsForwardOnlyBackoff) {
		// The reason of a suspended function only lists its calls, which have their own reasons.
		others = slices.DeleteFunc(others, func(r *apiv1.WaitReason) bool { return r.Kind == fsm.WhyCalls && r.Ref == def.FunctionRef })
	}
	return blocks, others
}

// details formats one stall with its error, its stack trace and its commands.
func (f remedyFormatter) details(r *apiv1.WaitReason) string {
	var reported reportedError
	_ = json.Unmarshal([]byte(r.Remedy.Error), &reported) // A timeout has no error object.
	failures := ""
	if r.Count > 0 {
		failures = fmt.Sprint(r.Count)
	}
	return f.paragraph(r.Summary) + fieldsText(
		executionField(r, r.Depth > 0),
		[2]string{"failures", failures},
		[2]string{"next attempt", cli.TimeText(r.Until)},
		[2]string{"idempotency key", r.Remedy.IdempotencyKey},
		[2]string{"error", lastError(r)},
	) + reported.stackText() + "\n" + f.advice(r.Details, r.Advice)
}

// backoff formats the retry delay of a call that is not stalled yet.
func (f remedyFormatter) backoff(r *apiv1.WaitReason) string {
	return f.paragraph("Last error: "+lastError(r)) + f.paragraph(r.Summary+" To end the delay, run:") +
		f.command(advice.To("execution retry", cli.ExecutionOfTask(r.TaskId)))
}

// advice formats a text from the server. A command that ends a sentence gets its own line, so that it can be copied.
func (f remedyFormatter) advice(words string, list []*apiv1.Advice) (out string) {
	var parts []string // the words around the commands
	var commands []advice.Command
	for before, c := range adviceproto.Decode(words, list).Parts {
		if parts = append(parts, cli.KeepSelection(f.cmd, before)); c != nil {
			commands = append(commands, *c)
		}
	}
	sentences := parts[0]
	for i, c := range commands {
		if rest, endsSentence := strings.CutPrefix(parts[i+1], "."); endsSentence {
			out, sentences = out+f.wrap(strings.TrimSpace(sentences)+":")+f.command(c), rest
		} else {
			sentences += "`" + cli.AdvisedLine(f.cmd, c) + "`" + parts[i+1]
		}
	}
	return out + f.wrap(sentences)
}

// sharedStall counts the executions that are stalled at the same step, and names the command that retries them all.
// It returns "" if there are no others, or if the search fails.
func (f remedyFormatter) sharedStall(ctx context.Context, c *pawl.Client, r *apiv1.WaitReason) string {
	m := r.Remedy
	res, err := c.Executions().List(ctx, &apiv1.ListExecutionsRequest{Query: sameStallQuery(m), Limit: 1, Tally: true})
	if err != nil {
		return ""
	}
	var total int64
	for _, n := range res.Statuses {
		total += n
	}
	if total < 2 {
		return ""
	}
	place, count := fmt.Sprintf("at %q", m.Name), fmt.Sprint(total)
	if m.Name == def.FunctionRef {
		place = "in the function's own code"
	}
	if res.StatusesPartial {
		count = "At least " + count
	}
	text, retry := fmt.Sprintf("%s executions of %s are stalled %s.", count, m.Definition, place), f.command(advice.To("execution retry", "").With("query", sameStallQuery(m)))
	for _, move := range adviceproto.Decode("", r.Advice).Commands {
		if move.Operation == "execution upgrade" { // A retry alone would run the code of the pinned build again.
			move.Target = ""
			return f.paragraph(text+" If they need fixed code, first move them all:") + f.command(move.With("query", sameStallQuery(m))) +
				f.paragraph("To retry them all, run:") + retry
		}
	}
	return f.paragraph(text+" To retry them all, run:") + retry
}

func (f remedyFormatter) paragraph(text string) string { return f.wrap(cli.KeepSelection(f.cmd, text)) }

func (f remedyFormatter) wrap(text string) string {
	if cli.IsBlank(text) {
		return ""
	}
	return cli.Wrap(cli.InLine(text), 0, f.width) + "\n"
}

// command returns an indented command line for the cluster that the user has selected.
func (f remedyFormatter) command(c advice.Command) string {
	return "  " + cli.AdvisedLine(f.cmd, c) + "\n"
}

func lastError(r *apiv1.WaitReason) string { return explainLeaseExpiry(RootCause(r.GetLastError())) }

func executionField(r *apiv1.WaitReason, show bool) [2]string {
	if !show {
		return [2]string{}
	}
	// A retry also skips the calls of classic children, which have no remedy.
	return [2]string{"execution", strings.TrimSpace(cli.ExecutionOfTask(r.TaskId) + " " + r.Remedy.GetDefinition())}
}

// fieldsText returns an indented line for each name and value. It omits empty values.
func fieldsText(fields ...[2]string) (text string) {
	const column = len("  idempotency key  ")
	for _, field := range fields {
		if field[1] != "" {
			text += fmt.Sprintf("%-*s%s\n", column, "  "+field[0], cli.Indent(column, field[1]))
		}
	}
	return text
}

// sameStallQuery selects the executions of the same function that are stalled at the same step. Its values have
// double quotes, which stay readable inside the shell's single quotes.
func sameStallQuery(m *apiv1.Remedy) string {
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, `*`, `\*`).Replace
	return `def = "` + escape(m.Definition) + `" AND stalledAt = "` + escape(m.Name) + `"`
}

// printSkippedCalls lists the calls that a retry skips, with the commands that resolve them, on standard error.
func printSkippedCalls(cmd *cobra.Command, skipped []*apiv1.WaitReason) {
	out := cmd.ErrOrStderr()
	f := remedyFormatter{cmd, cli.TerminalWidth(out)}
	for _, r := range skipped {
		heading := fmt.Sprintf("The call %q needs a decision.", r.Ref)
		fmt.Fprint(out, "\n", f.paragraph(heading), fieldsText(executionField(r, true), [2]string{"error", lastError(r)}), f.advice(cmp.Or(r.Details, r.Text), r.Advice))
	}
	if len(skipped) > 0 {
		fmt.Fprintln(out)
	}
}

// noteHangingStep explains that a retry has changed nothing, if the only open work of an execution is a step that may be
// hanging. It ignores errors, because the retry has succeeded.
func noteHangingStep(ctx context.Context, cmd *cobra.Command, c *pawl.Client, id string) {
	res, _ := c.Executions().Explain(ctx, &apiv1.ExplainExecutionRequest{Id: id})
	waits := []string{fsm.WhyCalls, fsm.WhyChild, fsm.WhyTimer, fsm.WhySignal, fsm.WhyRequest, fsm.WhyCallbackURL}
	work := slices.DeleteFunc(res.GetReasons(), func(r *apiv1.WaitReason) bool {
		// A worker may keep the function leased while it waits for the step.
		return r.Ref == "" || slices.Contains(waits, r.Kind) || r.Ref == def.FunctionRef && r.Kind == fsm.WhyLeased
	})
	if len(work) == 0 || slices.ContainsFunc(work, func(r *apiv1.WaitReason) bool { return !cli.MayBeHanging(r) }) {
		return
	}
	out, m := cmd.ErrOrStderr(), work[0].Remedy
	f := remedyFormatter{cmd, cli.TerminalWidth(out)}
	fmt.Fprint(out, f.wrap(fmt.Sprintf("note: the step %q has been running for over a minute, and a retry does not interrupt it. If it hangs, run:", work[0].Ref)),
		f.command(advice.To("execution resolve", m.ExecutionId).With("call", m.CallId).WithSwitch("abandon")))
}

// skippedCallsOf returns the calls that a bulk retry has skipped in some executions. It reads them with dry runs,
// and ignores errors, because the warnings have already named the executions.
func skippedCallsOf(ctx context.Context, g *cli.Globals, c *pawl.Client, ids []string) (skipped []*apiv1.WaitReason) {
	ctx, cancel := context.WithTimeout(ctx, g.Timeout)
	defer cancel()
	seen := map[string]bool{}
	for _, id := range ids {
		res, _ := c.Executions().Retry(ctx, &apiv1.RetryExecutionRequest{ExecutionId: id, DryRun: true})
		for _, call := range res.GetSkipped() {
			if !seen[call.TaskId] { // A parent also reports the calls of its children.
				seen[call.TaskId], skipped = true, append(skipped, call)
			}
		}
	}
	return skipped
}
