package work

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// bulkReport prints the results of a bulk command as they arrive, as one table or one JSON document.
type bulkReport struct {
	g         *cli.Globals
	cmd       *cobra.Command
	operation verb
	// rejection completes the sentence "2 of 5 executions …".
	rejection string
	// onlyIDs is true for the dry run of a search. Scripts read the ids, so a rejection is not a failure.
	onlyIDs bool
	// results replaces the text of a success in the table, by execution.
	results map[string]string

	counts   bulkCounts
	unknown  []string
	ids      []string // of a dry run in JSON, which lists them after the results
	position string
	started  bool  // the heading of the table or the start of the document has been printed
	failed   error // the first error from printing
}

// bulkCounts is the summary of a bulk command. Each selected execution is in one of the counts.
type bulkCounts struct {
	Done            int `json:"done"`
	AlreadyFinished int `json:"alreadyFinished"`
	Rejected        int `json:"rejected"`
	Skipped         int `json:"-"` // Only a user at a terminal can skip executions.
	Unknown         int `json:"unknown"`
	Left            int `json:"left"`
	// LeftIs is "about" or "at least" if Left is not exact.
	LeftIs string `json:"leftIs,omitempty"`
}

// processed returns the number of executions that are not left.
func (r *bulkReport) processed() int {
	c := r.counts
	return c.Done + c.AlreadyFinished + c.Rejected + c.Skipped + c.Unknown
}

// add counts and prints the results of a batch.
func (r *bulkReport) add(reply bulkReply) {
	for _, result := range reply.results {
		switch {
		case isUnknown(result.Error):
			r.unknown = append(r.unknown, result.ExecutionId)
		case result.Error != nil:
			r.counts.Rejected++
		case result.Warning == finishedWarning:
			r.counts.AlreadyFinished++
		default:
			r.counts.Done++
		}
	}
	r.unknown, r.position = append(r.unknown, reply.unknown...), cmp.Or(reply.position, r.position)
	r.counts.Unknown = len(r.unknown)
	switch {
	case len(reply.results)+len(reply.unknown) == 0:
	case r.g.JSON():
		r.printJSON(reply.results)
	case r.onlyIDs:
		r.printIDs(reply.results)
	default:
		r.printRows(reply)
	}
}

// isUnknown reports whether the node lost the outcome for one execution. It retries busy executions separately.
func isUnknown(e *apiv1.ErrorDetail) bool {
	return e != nil && !e.Definite && slices.Contains([]string{"unknown_outcome", "deadline", "canceled"}, e.Code)
}

func (r *bulkReport) printRows(reply bulkReply) {
	lines := cli.TableLines(func(t *cli.Table) {
		for _, result := range reply.results {
			switch e := result.Error; {
			case e == nil:
				t.Row(result.ExecutionId, cmp.Or(r.results[result.ExecutionId], r.operation.result(result)))
			case e.Plan != nil:
				t.WideRow(result.ExecutionId, e.Code, "skipped; needs --confirm "+e.Plan.Digest)
			default:
				t.WideRow(result.ExecutionId, e.Code, e.Message)
			}
		}
		for _, id := range reply.unknown {
			t.Row(id, "unknown")
		}
	}, "EXECUTION", "RESULT", "")
	if r.started {
		lines = lines[1:]
	}
	r.write(strings.Join(lines, "\n") + "\n")
}

func (r *bulkReport) printIDs(results []*apiv1.BulkResult) {
	for _, result := range results {
		if r.write(result.ExecutionId + "\n"); result.Error != nil {
			fmt.Fprintf(r.cmd.ErrOrStderr(), "%s would be refused: %s: %s\n", result.ExecutionId, result.Error.Code, cli.InLine(result.Error.Message))
		}
	}
}

func (r *bulkReport) printJSON(results []*apiv1.BulkResult) {
	for _, result := range results {
		text, err := protojson.MarshalOptions{EmitDefaultValues: true}.Marshal(result)
		if err == nil {
			text, err = cli.PlainJSON(json.RawMessage(text)) // removes the spaces, which protojson varies
		}
		prefix := `{"results":[`
		if r.failed = cmp.Or(r.failed, err); r.started {
			prefix = ","
		}
		if r.write(prefix + string(text)); r.onlyIDs {
			r.ids = append(r.ids, result.ExecutionId)
		}
	}
}

// endJSON prints the fields that follow the results.
func (r *bulkReport) endJSON() {
	if !r.g.JSON() {
		return
	}
	if !r.started {
		r.write(`{"results":[`)
	}
	fields := map[string]any{"summary": r.counts, "unknownExecutionIds": append([]string{}, r.unknown...)}
	if r.onlyIDs {
		fields["executionIds"] = append([]string{}, r.ids...)
	} else {
		fields["position"] = r.position
	}
	if next := cli.NextCommands(r.cmd, nil); len(next) > 0 {
		fields["nextCommands"] = next
	}
	text, _ := cli.PlainJSON(fields) // Numbers and strings are always valid.
	r.write("]," + string(text[1:]) + "\n")
}

// write keeps an error for the end of the command, because the operation continues without its output.
func (r *bulkReport) write(text string) {
	r.started = true
	if _, err := io.WriteString(r.cmd.OutOrStdout(), text); !errors.Is(err, syscall.EPIPE) {
		r.failed = cmp.Or(r.failed, err)
	}
}

// finish completes the output of a command that has processed all executions. none is the message if there were none.
func (r *bulkReport) finish(none string) error {
	r.endJSON()
	c, total := r.counts, r.processed()
	switch {
	case total == 0:
		cli.PrintNote(r.g, r.cmd, none)
	case r.onlyIDs:
		cli.PrintNote(r.g, r.cmd, fmt.Sprintf("%d of %d executions %s", c.Done, total, r.operation.done))
	case total > maxShownExecutions || c.AlreadyFinished > 0:
		cli.PrintNote(r.g, r.cmd, r.summary())
	}
	switch {
	case r.failed != nil || r.onlyIDs:
	case c.Unknown > 0:
		return &cli.CodedError{Code: cli.ExitFailed, Err: fmt.Errorf("the outcome is unknown for %d of %d executions", c.Unknown, total-c.Skipped)}
	case c.Rejected > 0:
		return &cli.CodedError{Code: cli.ExitFailed, Err: fmt.Errorf("%d of %d executions %s", c.Rejected, total-c.Skipped, r.rejection)}
	}
	return r.failed
}

// finishEarly completes the output of a command that has stopped, and returns an error that says how to continue.
func (r *bulkReport) finishEarly(cause error, interrupted bool) error {
	r.endJSON()
	summary := fmt.Sprintf("%s, %s left", r.summary(), strings.TrimSpace(fmt.Sprint(r.counts.LeftIs, " ", r.counts.Left)))
	err := &cli.CodedError{Code: cli.ExitCode(cause)}
	switch {
	case errors.Is(cause, errDeclined):
		err.Err = errors.New("stopped: " + summary)
	case interrupted && !r.g.JSON(): // The cause would only repeat this, but scripts read its code.
		err.Err = fmt.Errorf("interrupted: %s\n%s", summary, r.advice(cause))
	default:
		err.Err = fmt.Errorf("stopped: %s\n%s\nCause: %w", summary, r.advice(cause), cause)
	}
	if interrupted && r.counts.Unknown == 0 {
		err.Code = cli.ExitFailed
	}
	return err
}

func (r *bulkReport) advice(cause error) string {
	text := "To continue, run the command again"
	if r.cmd.Flags().NArg() > 0 {
		text += " with the remaining ids"
	}
	if cli.FlagText(r.cmd, "once") == "false" && cli.FlagText(r.cmd, "force") == "false" && cli.FlagText(r.cmd, "final") == "false" {
		text += ", and add --once, so that it interrupts no clean-up"
	}
	if cli.FlagText(r.cmd, "confirm") != "" {
		text += " with a new digest from --dry-run"
	}
	if cli.FlagText(r.cmd, "request-id") != "" {
		text += ", and use a new --request-id"
	}
	if errors.Is(cause, context.DeadlineExceeded) && !strings.Contains(cause.Error(), "--timeout") {
		return text + ". A longer --timeout may help."
	}
	return text + "."
}

// summary returns the counts that are not 0, such as "998 retried, 2 already finished".
func (r *bulkReport) summary() string {
	c := r.counts
	text := fmt.Sprint(c.Done, " ", r.operation.participle())
	for _, part := range []struct {
		n    int
		name string
	}{{c.AlreadyFinished, "already finished"}, {c.Rejected, "rejected"}, {c.Skipped, "skipped"}, {c.Unknown, "unknown"}} {
		if part.n > 0 {
			text += fmt.Sprint(", ", part.n, " ", part.name)
		}
	}
	return text
}
