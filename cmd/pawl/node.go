package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/backup"
	"github.com/pawlhq/pawl/cmd/pawl/server"
)

func newNode(g *globals) *cobra.Command {
	return group("node", "Mend the data folder of a node that is stopped", "  pawl node rebuild --data /var/lib/pawl", nil, newNodeRebuild(g), newNodeRecover(g))
}

func newNodeRebuild(g *globals) *cobra.Command {
	var data string
	c := &cobra.Command{
		Use: "rebuild", Short: "Make a node new from the others",
		Long: `Empty the data folder of a node whose data is damaged, lost in part, or not wanted any more. Then
start the server as before: it joins the cluster as a new node, gets all from the others, and takes
the place of the one that it was. The old data is kept in a subdirectory, and can be deleted
later. Files that do not belong to the node stay in place.

No token is needed while the folder still has the key of its node.`,
		Example: "  pawl node rebuild --data /var/lib/pawl", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if data == "" {
				return usagef("data: name the folder of the node")
			}
			renew := server.Renew
			if isDryRun(cmd) {
				renew = server.WouldRenew
			}
			r, err := renew(data, time.Now())
			if err != nil {
				return err
			}
			next := "start the server as before, and it takes its place again"
			switch {
			case !r.Proof && r.Was.IsZero():
				next = "its id cannot be read: start the server with --token of `pawl cluster token`, and --replaces with the id that `pawl cluster members` shows for it"
			case !r.Proof:
				next = "its key is lost: start the server with --token of `pawl cluster token`, and --replaces " + r.Was.String()
			}
			if len(r.Peers) == 0 {
				next += "; --join has to name another node"
			} else {
				next += "; it looks for the others at " + strings.Join(r.Peers, ", ")
			}
			if isDryRun(cmd) {
				return printDryRun(g, cmd, fmt.Sprintf("move what is in %s to %s; then %s", data, filepath.Join(data, r.Kept), next))
			}
			return done(g, cmd, r, fmt.Sprintf("%s is empty, and what was there is in %s\n%s", data, filepath.Join(data, r.Kept), next))
		},
	}
	c.Flags().StringVar(&data, "data", "", "the node's folder")
	return withDryRun(c)
}

func newNodeRecover(g *globals) *cobra.Command {
	var data string
	c := &cobra.Command{
		Use: "recover [FILE]", Short: "Save what a survivor has, when a majority of the nodes is lost for good",
		Long: `Say how far a stopped node has come, and with FILE write all that it has as a backup, with which a
new cluster can begin: see pawl backup restore. Nothing in the data folder changes.

Of several survivors, take the one with the newest entry: the highest term, then the highest index.
What was acknowledged is on a majority of the nodes, so that a survivor may lack the newest of it;
and what was not acknowledged may be in it.

If the node's history is incomplete, the command still writes FILE, names the gaps, and exits with 1.`,
		Example: "  pawl node recover --data /var/lib/pawl\n  pawl node recover --data /var/lib/pawl survivor.pawl", Args: wantArgs(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if data == "" {
				return usagef("data: name the folder of the node")
			}
			log, err := newLog(cmd, "error")
			if err != nil {
				return err
			}
			x, err := backup.Recover(data, version, log)
			if err != nil {
				return err
			}
			defer x.Close()
			name := data
			if len(args) == 1 {
				name = args[0]
				if err := backup.CreateFile(name, x.Save); err != nil {
					return err
				}
			}
			if !g.json() {
				fmt.Fprintf(cmd.OutOrStdout(), "node %s, of %d: its newest entry is %d, of term %d\n", x.Node, x.Members, x.Last, x.Term)
			}
			if err := summarize(name, x.Backup).print(cmd, g); err != nil || x.Incomplete() == nil {
				return err
			}
			return fmt.Errorf("%s: %w; try another node, or restore with --allow-incomplete-history", name, x.Incomplete())
		},
	}
	c.Flags().StringVar(&data, "data", "", "the node's folder")
	return c
}
