package work

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

func newExecutionWatch(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "watch ID", Short: "Follow an execution until it finishes",
		Long: `Print the current status of an execution and its tasks, and then each change
until the execution finishes. There is no time limit unless you pass --timeout.
The exit code is 7 if the execution does not complete successfully, and 1 after
Ctrl-C.`,
		Example: "  pawl execution watch 3f-05c2-a71\n  pawl execution watch 3f-05c2-a71 -o json", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.Follow(cmd, func(ctx context.Context, c *pawl.Client) error { return watch(ctx, g, cmd, c, args[0]) })
		},
	}
}

// WatchEvent is one line of "pawl execution watch -o json".
type WatchEvent struct {
	Kind       string     `json:"kind"`
	Position   string     `json:"position"`
	Time       *time.Time `json:"time,omitempty"`
	Status     string     `json:"status,omitempty"`
	Task       string     `json:"task,omitempty"`
	Ref        string     `json:"ref,omitempty"`
	TaskStatus string     `json:"taskStatus,omitempty"`
	Retry      int        `json:"retry,omitempty"`
	Reason     string     `json:"reason,omitempty"`
}

func watch(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client, id string) error {
	var last pawl.Status
	anything := pawl.Definition[any, any]{}.Execution(c, id)
	for change, err := range anything.Watch(ctx) {
		if errors.Is(err, context.DeadlineExceeded) {
			return &cli.CodedError{Code: cli.ExitUnknown, Err: fmt.Errorf("execution %s did not finish within %s", id, g.Timeout)}
		}
		if errors.Is(ctx.Err(), context.Canceled) {
			return cli.ErrInterrupted
		}
		if err != nil {
			return err
		}
		if err := printChange(g, cmd, change); err != nil {
			return err
		}
		if change.Status != "" {
			last = change.Status
		}
		if change.Kind == "execution_deleted" {
			return &cli.CodedError{Code: cli.ExitExecution, Err: fmt.Errorf("execution %s was deleted", id)}
		}
	}
	if last != pawl.Completed {
		return &cli.CodedError{Code: cli.ExitExecution, Err: errors.New("execution " + id + " is " + string(last))}
	}
	return nil
}

func printChange(g *cli.Globals, cmd *cobra.Command, c pawl.Change) error {
	at := "-"
	if !c.Time.IsZero() {
		at = c.Time.UTC().Format("15:04:05.000")
	}
	if g.JSON() {
		t := WatchEvent{Kind: c.Kind, Position: string(c.At), Status: string(c.Status), Task: c.Task, Ref: c.Ref,
			TaskStatus: c.TaskStatus, Retry: c.Retry, Reason: c.Reason}
		if !c.Time.IsZero() {
			t.Time = &c.Time
		}
		return cli.PrintJSON(cmd, t)
	}
	what, status := c.Ref, c.TaskStatus
	if c.Task == "" {
		what, status = "execution", string(c.Status)
	}
	if status == apiv1.Task_STATUS_UNSPECIFIED.String() { // a change that leaves it as it is
		status = ""
	}
	line := strings.TrimSpace(fmt.Sprintf("%-12s  %-22s  %-20s  %s", at, c.Kind, cli.OneLine(what), status))
	if c.Kind == pawl.StateChange && c.Task == "" {
		line = "execution is " + status
	} else if c.Kind == pawl.StateChange {
		line = "task " + cli.OneLine(what) + " is " + status
	}
	if c.Reason != "" {
		line += "  " + cli.CutLine(explainLeaseExpiry(RootCause(c.Reason)), MaxCause)
	}
	_, err := fmt.Fprintln(cmd.OutOrStdout(), line)
	return err
}

// leaseExpiry matches the reason of an expired lease. State stores Conductor's wording, which clients may parse.
var leaseExpiry = regexp.MustCompile(`^responseTimeout: (\d+) exceeded for the taskId: .*`)

func explainLeaseExpiry(reason string) string {
	return leaseExpiry.ReplaceAllString(reason, "the lease expired, because the worker did not respond for ${1}s (responseTimeout)")
}

func newExecutionStream(g *cli.Globals) *cobra.Command {
	var after uint64
	var text bool
	cmd := &cobra.Command{
		Use: "stream ID", Short: "Print the chunks that an execution's tasks emit",
		Long: `Print the stream of an execution: one line for each chunk, with its cursor, its
step and its JSON value. The command waits for new chunks until the execution
finishes, and continues across failovers. Notes about new attempts and deleted
chunks go to standard error.

There is no time limit unless you pass --timeout. The exit code is 7 if the
execution does not complete successfully, and 1 after Ctrl-C.`,
		Example: "  pawl execution stream 3f-05c2-a71\n  pawl execution stream 3f-05c2-a71 --text\n  pawl execution stream 3f-05c2-a71 --after 120 -o json",
		Args:    cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.Follow(cmd, func(ctx context.Context, c *pawl.Client) error {
				p := &chunkPrinter{cmd: cmd, json: g.JSON(), text: text}
				err := p.follow(ctx, pawl.Definition[any, any]{}.Execution(c, args[0]), after)
				var ended *pawl.ExecutionError
				switch {
				case errors.As(err, &ended):
					return &cli.CodedError{Code: cli.ExitExecution, Err: fmt.Errorf("execution %s is %s", args[0], ended.Status)}
				case errors.Is(ctx.Err(), context.Canceled):
					return cli.ErrInterrupted
				case err != nil && ctx.Err() != nil:
					return &cli.CodedError{Code: cli.ExitUnknown, Err: fmt.Errorf("execution %s did not finish within %s", args[0], g.Timeout)}
				}
				return err
			})
		},
	}
	cmd.Flags().Uint64Var(&after, "after", 0, "start after the chunk with this `cursor`")
	cmd.Flags().BoolVar(&text, "text", false, "print only the values, and join strings into one text")
	return cmd
}

// chunkLine is a chunk as it is printed with -o json. Server-sent events have the same fields.
type chunkLine struct {
	Cursor  uint64          `json:"cursor"`
	Task    string          `json:"taskId"`
	Ref     string          `json:"ref"`
	Attempt int             `json:"attempt"`
	First   bool            `json:"first,omitempty"`
	Missed  uint64          `json:"missed,omitempty"`
	Time    time.Time       `json:"time"`
	Data    json.RawMessage `json:"data"`
}

type chunkPrinter struct {
	cmd        *cobra.Command
	json, text bool
	midLine    bool // the text so far does not end with a line break
}

// follow prints the stream, and returns a *pawl.ExecutionError if the execution did not complete.
func (p *chunkPrinter) follow(ctx context.Context, e *pawl.Execution[any], after uint64) error {
	defer p.endLine()
	for c, err := range e.Stream(ctx, after) {
		if err == nil {
			err = p.print(c)
		}
		if err != nil {
			return err
		}
	}
	_, err := e.Wait(ctx)
	return err
}

func (p *chunkPrinter) print(c pawl.Chunk) (err error) {
	if p.json {
		return cli.PrintJSON(p.cmd, chunkLine{c.Cursor, c.Task, c.Ref, c.Attempt, c.First, c.Missed, c.Time, c.Data})
	}
	if c.Missed > 0 {
		p.endLine()
		fmt.Fprintf(p.cmd.ErrOrStderr(), "The chunks %d to %d were deleted, because the stream exceeded 16 MiB.\n", c.Cursor-c.Missed, c.Cursor-1)
	}
	if c.First && c.Attempt > 1 {
		p.endLine()
		fmt.Fprintf(p.cmd.ErrOrStderr(), "Attempt %d of %s starts here.\n", c.Attempt, cli.OneLine(c.Ref))
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, c.Data); err != nil {
		return err
	}
	out, text := p.cmd.OutOrStdout(), ""
	switch {
	case !p.text:
		_, err = fmt.Fprintf(out, "%-6d %-16s %s\n", c.Cursor, cli.OneLine(c.Ref), &compact)
	case compact.Bytes()[0] != '"' || c.Decode(&text) != nil:
		p.endLine()
		_, err = fmt.Fprintln(out, &compact)
	case text != "":
		p.midLine = text[len(text)-1] != '\n'
		_, err = fmt.Fprint(out, text)
	}
	return err
}

func (p *chunkPrinter) endLine() {
	if p.midLine {
		p.midLine = false
		fmt.Fprintln(p.cmd.OutOrStdout())
	}
}
