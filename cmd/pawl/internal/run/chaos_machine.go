package run

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/internal/server"
	"github.com/pawlhq/pawl/jepsen/chaos"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/nemesis"
)

// chaosDirPrefix is the name prefix of the temporary directories of chaos runs.
const chaosDirPrefix = "pawl-chaos-"

// doctorWithin is the timeout for trying all faults.
const doctorWithin = 5 * time.Minute

func newChaosDoctor(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "doctor", Short: "Check which faults work on this machine",
		Long: `Start three servers, inject each fault briefly into one of them, and check that a probe
detects it. The exit code is 1 if a fault that this binary supports has no effect.`,
		Example: "  pawl chaos doctor", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			dir, err := os.MkdirTemp("", chaosDirPrefix)
			if err != nil {
				return err
			}
			defer os.RemoveAll(dir)
			servers, err := fleet.New(dir, 3, server.Defaults().Profile)
			if err != nil {
				return err
			}
			defer servers.Stop()
			net := nemesis.New()
			defer net.Close()
			ctx, cancel := context.WithTimeout(cmd.Context(), doctorWithin)
			defer cancel()
			fmt.Fprintln(cli.Unfiltered(cmd.ErrOrStderr()), "starting 3 servers")
			tried, err := (&chaos.Run{Fleet: servers, Net: net}).Try(ctx, canBreak)
			if err != nil {
				return err
			}
			return tellTried(cmd, g, tried)
		},
	}
}

func tellTried(cmd *cobra.Command, g *cli.Globals, tried []chaos.Tried) error {
	if g.JSON() {
		if err := cli.PrintJSON(cmd, tried); err != nil {
			return err
		}
	} else {
		t := cli.NewTable(cmd.OutOrStdout(), "FAULT", "WORKS", "REASON")
		for _, x := range tried {
			t.Row(x.Kind, cli.YesNo(x.Works), x.Why)
		}
		if err := t.Flush(); err != nil {
			return err
		}
	}
	for _, x := range tried {
		if !x.Works && slices.Contains(chaos.Kinds(canBreak), x.Kind) {
			return fmt.Errorf("%s does not work here: %s", x.Kind, x.Why)
		}
	}
	return nil
}

func newChaosClean(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "clean", Short: "Remove the leftovers of interrupted runs",
		Long: `Stop the servers and delete the directories of runs that have ended, including the data and
logs of failed runs. Only processes that a run recorded are stopped. A process is skipped if
another program now has its id.`,
		Example: "  pawl chaos clean", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			dirs, err := filepath.Glob(filepath.Join(os.TempDir(), chaosDirPrefix+"*"))
			if err != nil {
				return err
			}
			if cli.IsDryRun(cmd) {
				return rehearseClean(g, cmd, dirs)
			}
			type removed struct {
				Folder string `json:"folder"`
				Ended  int    `json:"servers_ended"`
			}
			all := []removed{}
			for _, dir := range dirs {
				ended, err := fleet.Clean(dir)
				if err != nil {
					fmt.Fprintf(cli.Unfiltered(cmd.ErrOrStderr()), "%s was not removed: %v\n", dir, err)
					continue
				}
				all = append(all, removed{dir, ended})
			}
			if g.JSON() {
				return cli.PrintJSON(cmd, all)
			}
			for _, x := range all {
				fmt.Fprintf(cmd.OutOrStdout(), "removed %s, %d servers stopped\n", x.Folder, x.Ended)
			}
			return nil
		},
	})
}

func rehearseClean(g *cli.Globals, cmd *cobra.Command, dirs []string) error {
	var effects []string
	for _, dir := range dirs {
		if pids, err := fleet.Orphans(dir); err != nil {
			effects = append(effects, fmt.Sprintf("leave %s: %v", dir, err))
		} else {
			effects = append(effects, fmt.Sprintf("remove %s and stop %s", dir, cli.Count(len(pids), "server")))
		}
	}
	return cli.PrintDryRun(g, cmd, effects...)
}
