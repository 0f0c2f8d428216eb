package main

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/run"
	"github.com/pawlhq/pawl/cmd/pawl/internal/work"
)

// fail tells an error on standard error and gives the exit code.
func fail(cmd *cobra.Command, err error, args []string) int {
	out, p := cmd.ErrOrStderr(), cli.DescribeError(err)
	if errors.Is(err, cli.ErrInterrupted) {
		return p.Exit
	}
	failed, _, _ := cmd.Find(args)
	if run.LogsJSON(failed, args) {
		run.LogExit(run.NewJSONLog(out, slog.LevelError), p.Exit, p.Error)
		return p.Exit
	} else if failed != nil {
		p.Next = cli.NextAfterError(failed, err, p)
	}
	if p.Exit != cli.ExitUsage { // A usage error names the command that has failed, and suggests none.
		p.Error = cli.KeepSelection(cmd, p.Error)
	}
	if e, ok := errors.AsType[*work.UnconfirmedError](err); ok {
		if !cli.AsksForJSON(cmd, args) {
			e.Print(failed)
			return p.Exit
		}
		p.Next = append(p.Next, work.ConfirmCommand(failed, e.Command, e.Plan))
		p.Plan, _ = protojson.MarshalOptions{EmitDefaultValues: true}.Marshal(e.Plan) // a decoded message is valid
	}
	if cli.AsksForJSON(cmd, args) {
		line, encodeErr := cli.PlainJSON(p)
		if encodeErr == nil {
			fmt.Fprintln(out, string(line))
			return p.Exit
		}
	}
	text := p.Error
	if p.Code != "" {
		text += " (" + p.Code + ")"
	}
	fmt.Fprintln(out, "pawl: "+cli.Indent(2, text))
	for _, x := range p.Problems {
		fmt.Fprintln(out, "  "+cli.Indent(4, x.Text()))
	}
	cli.PrintHints(cmd, p.Next)
	return p.Exit
}
