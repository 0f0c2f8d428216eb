package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/jepsen/chaos"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/nemesis"
)

// chaosFolder is how the names of the folders of runs begin, in that of temporary files.
const chaosFolder = "pawl-chaos-"

// doctorWithin bounds the try of all faults.
const doctorWithin = 5 * time.Minute

func newChaosDoctor(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "doctor", Short: "Try which faults work on this machine",
		Long: `Start three servers, let one of them have each fault for a moment, and look whether a probe
sees it. Exit code 1 when one does not that this program can bring about.`,
		Example: "  pawl chaos doctor", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			dir, err := os.MkdirTemp("", chaosFolder)
			if err != nil {
				return err
			}
			defer os.RemoveAll(dir)
			servers, err := fleet.New(dir, 3, "fast")
			if err != nil {
				return err
			}
			defer servers.Stop()
			net := nemesis.New()
			defer net.Close()
			ctx, cancel := context.WithTimeout(cmd.Context(), doctorWithin)
			defer cancel()
			fmt.Fprintln(bare(cmd.ErrOrStderr()), "starting 3 servers")
			tried, err := (&chaos.Run{Fleet: servers, Net: net}).Try(ctx, canBreak)
			if err != nil {
				return err
			}
			return tellTried(cmd, g, tried)
		},
	}
}

func tellTried(cmd *cobra.Command, g *globals, tried []chaos.Tried) error {
	if g.json() {
		if err := printJSON(cmd, tried); err != nil {
			return err
		}
	} else {
		t := newTable(cmd.OutOrStdout(), "FAULT", "WORKS", "WHY NOT")
		for _, x := range tried {
			t.row(x.Kind, yesNo(x.Works), x.Why)
		}
		if err := t.flush(); err != nil {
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

func newChaosClean(g *globals) *cobra.Command {
	return withDryRun(&cobra.Command{
		Use: "clean", Short: "Remove what runs have left that were broken off",
		Long: `End the servers and remove the folders of runs that are over, also of those that failed: their
data and logs go. It goes by what each run has written down of its own processes, and ends
none that is another program by now.`,
		Example: "  pawl chaos clean", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			dirs, err := filepath.Glob(filepath.Join(os.TempDir(), chaosFolder+"*"))
			if err != nil {
				return err
			}
			if isDryRun(cmd) {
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
					fmt.Fprintf(bare(cmd.ErrOrStderr()), "%s stays: %v\n", dir, err)
					continue
				}
				all = append(all, removed{dir, ended})
			}
			if g.json() {
				return printJSON(cmd, all)
			}
			for _, x := range all {
				fmt.Fprintf(cmd.OutOrStdout(), "removed %s, %d servers ended\n", x.Folder, x.Ended)
			}
			return nil
		},
	})
}

func rehearseClean(g *globals, cmd *cobra.Command, dirs []string) error {
	var effects []string
	for _, dir := range dirs {
		if pids, err := fleet.Orphans(dir); err != nil {
			effects = append(effects, fmt.Sprintf("leave %s: %v", dir, err))
		} else {
			effects = append(effects, fmt.Sprintf("remove %s and end %s", dir, count(len(pids), "server")))
		}
	}
	return printDryRun(g, cmd, effects...)
}
