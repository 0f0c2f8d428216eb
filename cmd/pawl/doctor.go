package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/doctor"
)

// The exit codes of "pawl doctor".
const (
	exitWarnings = 10
	exitBroken   = 11
)

func newDoctor(g *globals) *cobra.Command {
	var data string
	c := &cobra.Command{
		Use: "doctor", Short: "Look at a cluster, or at the folder of a stopped node, and say what to mend",
		Long: `Ask every node of the cluster how it is, and say what a person should mend, the worst first,
with a command or a page of the manual for each. With --data, look at the data folder of a node
that does not run instead. Nothing is changed.

Exit codes: 0 there is nothing to mend, 10 it works and should be looked at, 11 something is
broken.`,
		Example: "  pawl doctor --address 10.0.0.1:8080\n  pawl doctor --data /var/lib/pawl", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if data != "" {
				return tellReport(cmd, g, doctor.Folder(data))
			}
			if g.unaddressed != nil {
				return g.unaddressed
			}
			return tellReport(cmd, g, doctor.Cluster(cmd.Context(), strings.Split(g.address, ","), g.discovery))
		},
	}
	c.Flags().StringVar(&data, "data", "", "data folder of a node that does not run")
	return c
}

// tellReport prints a report, and gives the error that ends the program with its code.
func tellReport(cmd *cobra.Command, g *globals, r *doctor.Report) error {
	if g.json() {
		if err := printJSON(cmd, r); err != nil {
			return err
		}
	} else {
		out := cmd.OutOrStdout()
		fmt.Fprintln(out, inLine(r.Of))
		for _, f := range r.Findings {
			where := ""
			if f.Node != "" {
				where = f.Node + ": "
			}
			fmt.Fprintf(out, "\n%s  %s\n         %s\n", padded(f.Level), inLine(where+f.What), inLine(f.Mend))
		}
	}
	switch r.Worst() {
	case doctor.Broken:
		return &codedError{exitBroken, errors.New("something is broken")}
	case doctor.Warning:
		return &codedError{exitWarnings, errors.New("there is something to look at")}
	}
	if !g.json() {
		fmt.Fprintln(cmd.OutOrStdout(), "nothing to mend")
	}
	return nil
}

func padded(l doctor.Level) string { return fmt.Sprintf("%-7s", l) }
