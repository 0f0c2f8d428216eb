package main

import (
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/doctor"
	pawl "github.com/pawlhq/pawl/sdk"
)

// The exit codes of "pawl doctor".
const (
	exitWarnings = 10
	exitBroken   = 11
)

func newDoctor(g *globals) *cobra.Command {
	var data string
	c := &cobra.Command{
		Use: "doctor", Short: "Diagnose a cluster or the data directory of a stopped node",
		Long: `Check the health of every node and list the problems, most severe first. Each
problem comes with a command or a manual page that explains the fix. With
--data, check the data directory of a stopped node instead; an encrypted one
needs --keys. The command changes nothing.

The exit code is 0 if there are no problems, 10 if there are only warnings, and
11 if something is broken. Advice does not affect the exit code.`,
		Example: "  pawl doctor --address 10.0.0.1:8080\n  pawl doctor --data /var/lib/pawl", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if data != "" {
				keys, err := offlineKeys(cmd)
				if err != nil {
					return err
				}
				return printDoctorReport(cmd, g, doctor.Folder(data, keys))
			}
			if g.unaddressed != nil {
				return g.unaddressed
			}
			client, err := g.nodeClient()
			if err != nil {
				return err
			}
			defer client.CloseIdleConnections()
			return printDoctorReport(cmd, g, doctor.Cluster(cmd.Context(), client, strings.Split(g.address, ","), g.discovery))
		},
	}
	c.Flags().StringVar(&data, "data", "", "data directory of a stopped node")
	c.AddCommand(newDoctorBundle(g))
	return withServerConfig(c)
}

// nodeClient returns a client that connects directly to the nodes, and ignores proxy settings in the environment.
func (g *globals) nodeClient() (*http.Client, error) {
	return g.credentials.httpClient(g.address, pawl.WithDialer(new(net.Dialer).DialContext))
}

// printDoctorReport prints a report, and returns an error that carries the matching exit code.
func printDoctorReport(cmd *cobra.Command, g *globals, r *doctor.Report) error {
	if g.json() {
		if err := printJSON(cmd, r); err != nil {
			return err
		}
	} else {
		out := cmd.OutOrStdout()
		indent, width := len("warning  "), terminalWidth(out)
		fmt.Fprintln(out, inLine(r.Of))
		if summary := r.CapacitySummary(); summary != "" {
			fmt.Fprintln(out, wrap(summary, 0, width))
		}
		for _, f := range slices.Concat(r.Findings, r.Advice) {
			where := ""
			if f.Node != "" {
				where = f.Node + ": "
			}
			fmt.Fprintf(out, "\n%s  %s\n         %s\n", padded(f.Level), wrap(inLine(where+f.What), indent, width), wrap("fix: "+inLine(f.Fix), indent, width))
		}
	}
	if !g.json() && len(r.Advice) > 0 {
		fmt.Fprintln(cmd.OutOrStdout())
	}
	switch r.Worst() {
	case doctor.Broken:
		return &codedError{exitBroken, fmt.Errorf("found %s", count(len(r.Findings), "problem"))}
	case doctor.Warning:
		return &codedError{exitWarnings, fmt.Errorf("found %s", count(len(r.Findings), "warning"))}
	}
	if !g.json() {
		fmt.Fprintln(cmd.OutOrStdout(), "no problems found")
	}
	return nil
}

func padded(l doctor.Level) string { return fmt.Sprintf("%-7s", l) }
