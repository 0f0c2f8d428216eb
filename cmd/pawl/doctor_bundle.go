package main

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/backup"
	"github.com/pawlhq/pawl/cmd/pawl/doctor"
	"github.com/pawlhq/pawl/internal/server"
)

func newDoctorBundle(g *globals) *cobra.Command {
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
		Example: "  pawl doctor bundle\n  kubectl exec pawl-0 -- pawl doctor bundle - > bundle.zip", Args: wantArgs(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cpuProfile < 0 || cpuProfile > server.MaxCPUProfile || cpuProfile%time.Second != 0 {
				return &codedError{exitUsage, fmt.Errorf("--cpu-profile: %s is not a whole number of seconds from 0s to %s", cpuProfile, server.MaxCPUProfile)}
			}
			name := "pawl-bundle-" + time.Now().UTC().Format("20060102-150405") + ".zip"
			if len(args) > 0 {
				name = args[0]
			}
			return writeBundle(cmd, g, name, doctor.BundleOptions{
				Addresses: strings.Split(g.address, ","), Discovery: g.discovery, CPUProfile: cpuProfile, Version: g.fullVersion,
			})
		},
	}
	c.Flags().DurationVar(&cpuProfile, "cpu-profile", 10*time.Second, "duration of the CPU profiles; 0 omits them")
	return c
}

func writeBundle(cmd *cobra.Command, g *globals, name string, options doctor.BundleOptions) error {
	if g.unaddressed != nil {
		return g.unaddressed
	}
	client, err := g.nodeClient()
	if err != nil {
		return err
	}
	defer client.CloseIdleConnections()
	var summary doctor.BundleSummary
	write := func(w io.Writer) (err error) {
		summary, err = doctor.Bundle(cmd.Context(), client, w, options)
		return err
	}
	if name == standardInput {
		err = write(bare(cmd.OutOrStdout()))
	} else {
		err = backup.CreateFile(name, write)
	}
	switch {
	case errors.Is(err, doctor.ErrUnauthenticated):
		return &codedError{exitUnauthenticated, err}
	case errors.Is(err, doctor.ErrPermissionDenied):
		return &codedError{exitPermissionDenied, err}
	case errors.Is(err, doctor.ErrNoNode):
		return &codedError{exitUnreachable, err}
	case err != nil:
		return err
	}
	for _, line := range summary.Missing {
		fmt.Fprintln(cmd.ErrOrStderr(), "not collected:", inLine(line))
	}
	if name == standardInput {
		return nil
	}
	return done(g, cmd, struct {
		File string `json:"file"`
		doctor.BundleSummary
	}{name, summary}, fmt.Sprintf("wrote %s: %s from %s", name, count(summary.Files, "file"), count(summary.Nodes, "node")))
}
