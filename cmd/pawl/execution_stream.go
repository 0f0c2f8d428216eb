package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	pawl "github.com/pawlhq/pawl/sdk"
)

func newExecutionStream(g *globals) *cobra.Command {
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
		Args:    wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.following(cmd, func(ctx context.Context, c *pawl.Client) error {
				p := &chunkPrinter{cmd: cmd, json: g.json(), text: text}
				err := p.follow(ctx, pawl.Definition[any, any]{}.Execution(c, args[0]), after)
				var ended *pawl.ExecutionError
				switch {
				case errors.As(err, &ended):
					return &codedError{exitExecution, fmt.Errorf("execution %s is %s", args[0], ended.Status)}
				case errors.Is(ctx.Err(), context.Canceled):
					return errInterrupted
				case err != nil && ctx.Err() != nil:
					return &codedError{exitUnknown, fmt.Errorf("execution %s did not finish within %s", args[0], g.timeout)}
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
		return printJSON(p.cmd, chunkLine{c.Cursor, c.Task, c.Ref, c.Attempt, c.First, c.Missed, c.Time, c.Data})
	}
	if c.Missed > 0 {
		p.endLine()
		fmt.Fprintf(p.cmd.ErrOrStderr(), "The chunks %d to %d were deleted, because the stream exceeded 16 MiB.\n", c.Cursor-c.Missed, c.Cursor-1)
	}
	if c.First && c.Attempt > 1 {
		p.endLine()
		fmt.Fprintf(p.cmd.ErrOrStderr(), "Attempt %d of %s starts here.\n", c.Attempt, oneLine(c.Ref))
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, c.Data); err != nil {
		return err
	}
	out, text := p.cmd.OutOrStdout(), ""
	switch {
	case !p.text:
		_, err = fmt.Fprintf(out, "%-6d %-16s %s\n", c.Cursor, oneLine(c.Ref), &compact)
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
