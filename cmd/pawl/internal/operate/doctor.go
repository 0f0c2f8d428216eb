package operate

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/backup"
	"github.com/pawlhq/pawl/cmd/pawl/doctor"
	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/internal/server"
)

// The exit codes of "pawl doctor".
const (
	ExitWarnings = 10
	ExitBroken   = 11
)

// NewDoctor returns the command "pawl doctor".
func NewDoctor(g *cli.Globals) *cobra.Command {
	var data string
	c := &cobra.Command{
		Use: "doctor", Short: "Diagnose a cluster or the data directory of a stopped node",
		Long: `Check the health of every node and list the problems, most severe first. Each
problem comes with a command or a manual page that explains the fix. With
--data, check the data directory of a stopped node instead; an encrypted one
needs --keys. The command changes nothing.

The checks of queues, workers, builds, executions and the quota cover only the
selected namespace.

The exit code is 0 if there are no problems, 10 if there are only warnings, and
11 if something is broken. Advice does not affect the exit code.`,
		Example: "  pawl doctor --address 10.0.0.1:8080\n  pawl doctor --data /var/lib/pawl", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if data != "" {
				keys, err := offlineKeys(cmd)
				if err != nil {
					return err
				}
				return printDoctorReport(cmd, g, doctor.Folder(data, keys))
			}
			if g.Unaddressed != nil {
				return g.Unaddressed
			}
			client, err := g.NodeClient()
			if err != nil {
				return err
			}
			defer client.CloseIdleConnections()
			return printDoctorReport(cmd, g, doctor.Cluster(cmd.Context(), client, strings.Split(g.Address, ","), g.Discovery, g.Namespace()))
		},
	}
	c.Flags().StringVar(&data, "data", "", "data directory of a stopped node")
	c.AddCommand(newDoctorBundle(g))
	return withServerConfig(c)
}

// printDoctorReport prints a report, and returns an error that carries the matching exit code.
func printDoctorReport(cmd *cobra.Command, g *cli.Globals, r *doctor.Report) error {
	g.ReportedNamespace = func() string { return r.Namespace }
	for _, findings := range [][]doctor.Finding{r.Findings, r.Advice} {
		for i := range findings {
			findings[i].Fix = cli.KeepSelection(cmd, findings[i].Fix)
		}
	}
	if g.JSON() {
		if err := cli.PrintJSON(cmd, r); err != nil {
			return err
		}
	} else {
		out := cmd.OutOrStdout()
		indent, width := len("warning  "), cli.TerminalWidth(out)
		fmt.Fprintln(out, cli.InLine(r.Of))
		if summary := r.CapacitySummary(); summary != "" {
			fmt.Fprintln(out, cli.Wrap(summary, 0, width))
		}
		for _, f := range slices.Concat(r.Findings, r.Advice) {
			where := ""
			if f.Node != "" {
				where = f.Node + ": "
			}
			fmt.Fprintf(out, "\n%s  %s\n         %s\n", padded(f.Level), cli.Wrap(cli.InLine(where+f.What), indent, width), cli.Wrap("fix: "+cli.InLine(r.LinkPages(f.Fix)), indent, width))
		}
		if r.CitesFiles() {
			fmt.Fprintf(out, "\n%s\n", cli.Wrap("Every running node serves the manual at /docs. If none is running, start `pawl dev --listen 127.0.0.1:0`, and open /docs at the address that it prints.", 0, width))
		}
	}
	if !g.JSON() && len(r.Advice) > 0 {
		fmt.Fprintln(cmd.OutOrStdout())
	}
	switch r.Worst() {
	case doctor.Broken:
		return &cli.CodedError{Code: ExitBroken, Err: fmt.Errorf("found %s", cli.Count(len(r.Findings), "problem"))}
	case doctor.Warning:
		return &cli.CodedError{Code: ExitWarnings, Err: fmt.Errorf("found %s", cli.Count(len(r.Findings), "warning"))}
	}
	if !g.JSON() {
		fmt.Fprintln(cmd.OutOrStdout(), "no problems found")
	}
	return nil
}

func padded(l doctor.Level) string { return fmt.Sprintf("%-7s", l) }

func newDoctorBundle(g *cli.Globals) *cobra.Command {
	var cpuProfile time.Duration
	c := &cobra.Command{
		Use: "bundle [FILE]", Short: "Collect settings, status, metrics and profiles for a bug report",
		Long: `Write a ZIP archive with the findings of "pawl doctor" and, for each node, its
version, settings, health checks, status, metrics and profiles. The archive
contains no payloads, secrets, keys, tokens or logs. FILE defaults to
pawl-bundle-TIME.zip, and - is standard output.

The cluster needs no leader. The command lists the nodes and files that it could
not read, and fails only if it can read no node. Settings and profiles need the
permission cluster.admin.`,
		Example: "  pawl doctor bundle\n  kubectl exec pawl-0 -- pawl doctor bundle - > bundle.zip", Args: cli.WantArgs(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cpuProfile < 0 || cpuProfile > server.MaxCPUProfile || cpuProfile%time.Second != 0 {
				return &cli.CodedError{Code: cli.ExitUsage, Err: fmt.Errorf("--cpu-profile: %s is not a whole number of seconds from 0s to %s", cpuProfile, server.MaxCPUProfile)}
			}
			name := "pawl-bundle-" + time.Now().UTC().Format("20060102-150405") + ".zip"
			if len(args) > 0 {
				name = args[0]
			}
			return writeBundle(cmd, g, name, doctor.BundleOptions{
				Addresses: strings.Split(g.Address, ","), Discovery: g.Discovery, CPUProfile: cpuProfile, Version: g.FullVersion, Namespace: g.Namespace(),
			})
		},
	}
	c.Flags().DurationVar(&cpuProfile, "cpu-profile", 10*time.Second, "duration of the CPU profiles; 0 omits them")
	return c
}

func writeBundle(cmd *cobra.Command, g *cli.Globals, name string, options doctor.BundleOptions) error {
	if g.Unaddressed != nil {
		return g.Unaddressed
	}
	client, err := g.NodeClient()
	if err != nil {
		return err
	}
	defer client.CloseIdleConnections()
	var summary doctor.BundleSummary
	write := func(w io.Writer) (err error) {
		summary, err = doctor.Bundle(cmd.Context(), client, w, options)
		return err
	}
	if name == cli.StandardInput {
		err = write(cli.Unfiltered(cmd.OutOrStdout()))
	} else {
		err = backup.CreateFile(name, write)
	}
	switch {
	case errors.Is(err, doctor.ErrUnauthenticated):
		return &cli.CodedError{Code: cli.ExitUnauthenticated, Err: err}
	case errors.Is(err, doctor.ErrPermissionDenied):
		return &cli.CodedError{Code: cli.ExitPermissionDenied, Err: err}
	case errors.Is(err, doctor.ErrNoNode):
		return &cli.CodedError{Code: cli.ExitUnreachable, Err: err}
	case err != nil:
		return err
	}
	for _, line := range summary.Missing {
		fmt.Fprintln(cmd.ErrOrStderr(), "not collected:", cli.InLine(line))
	}
	if name == cli.StandardInput {
		return nil
	}
	return cli.PrintResult(g, cmd, struct {
		File string `json:"file"`
		doctor.BundleSummary
	}{name, summary}, fmt.Sprintf("wrote %s: %s from %s", name, cli.Count(summary.Files, "file"), cli.Count(summary.Nodes, "node")))
}
