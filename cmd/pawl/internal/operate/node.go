package operate

import (
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/backup"
	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/internal/server"
)

// NewNode returns the command "pawl node".
func NewNode(g *cli.Globals) *cobra.Command {
	return cli.NewGroup("node", "Repair or recover the data directory of a stopped node", "  pawl node rebuild --data /var/lib/pawl", nil, newNodeRebuild(g), newNodeRecover(g))
}

func newNodeRebuild(g *cli.Globals) *cobra.Command {
	var data string
	c := &cobra.Command{
		Use: "rebuild", Short: "Rebuild a node from the other nodes",
		Long: `Empty the data directory of a node whose data is damaged, incomplete or no
longer wanted. Then start the server as before. It joins the cluster as a new
node, copies all data from the other nodes, and replaces its old identity. The
old contents are moved to a subdirectory, which you can delete later. Files that
do not belong to the node stay in place.

No join token is needed if the directory still contains the node's key. The
command needs no cluster key, because it decrypts nothing.`,
		Example: "  pawl node rebuild --data /var/lib/pawl", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if data == "" {
				return cli.Usagef("data: pass the node's data directory with --data")
			}
			rebuild := server.RebuildNode
			if cli.IsDryRun(cmd) {
				rebuild = server.DryRunRebuild
			}
			r, err := rebuild(data, time.Now())
			if err != nil {
				return err
			}
			next := "start the server as before, and it rejoins the cluster"
			switch {
			case !r.Proof && r.Was.IsZero():
				next = "the node id is unreadable: start the server with a --token from `pawl cluster token`, and with --replaces and the id that `pawl cluster members` shows"
			case !r.Proof:
				next = "the node's key is lost: start the server with a --token from `pawl cluster token`, and --replaces " + r.Was.String()
			}
			if len(r.Peers) == 0 {
				next += "; --join must name another node"
			} else {
				next += "; it will contact its peers at " + strings.Join(r.Peers, ", ")
			}
			if cli.IsDryRun(cmd) {
				return cli.PrintDryRun(g, cmd, fmt.Sprintf("move the contents of %s to %s; then %s", data, filepath.Join(data, r.Kept), next))
			}
			return cli.PrintResult(g, cmd, r, fmt.Sprintf("%s is now empty; its old contents are in %s\n%s", data, filepath.Join(data, r.Kept), next))
		},
	}
	c.Flags().StringVar(&data, "data", "", "data directory of the node")
	return cli.WithDryRun(c)
}

func newNodeRecover(g *cli.Globals) *cobra.Command {
	var data string
	var index uint64
	c := &cobra.Command{
		Use: "recover [FILE]", Short: "Back up a stopped node after a loss of quorum or a crash loop",
		Long: `Show the last log entry of a stopped node. With FILE, also write all of its data
to a backup, from which "pawl backup restore" can start a new cluster. The data
directory is not modified.

If several nodes survive, choose the one with the highest term, and then the
highest index. Acknowledged writes are stored on a majority of the nodes, so a
single survivor may lack the newest ones. It may also contain writes that were
never acknowledged.

If every node panics at the same log entry, pass the index before that entry as
--index. The backup then omits that entry and all later ones.

If the node's history is incomplete, the command still writes FILE, lists the
gaps, and exits with 1.

An encrypted data directory needs --keys. FILE is then encrypted as well.`,
		Example: "  pawl node recover --data /var/lib/pawl\n  pawl node recover --data /var/lib/pawl survivor.pawl", Args: cli.WantArgs(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if data == "" {
				return cli.Usagef("data: pass the node's data directory with --data")
			}
			if cmd.Flags().Changed("index") && index == 0 {
				return cli.Usagef("index: must be 1 or more")
			}
			log := slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), &slog.HandlerOptions{Level: slog.LevelError}))
			keys, encryptor, err := recoveryKeys(cmd)
			if err != nil {
				return err
			}
			x, err := backup.Recover(data, g.Version, index, keys, log)
			if err != nil {
				return err
			}
			defer x.Close()
			name := data
			if len(args) == 1 {
				name = args[0]
				if err := backup.CreateFile(name, func(w io.Writer) error { return x.Save(w, encryptor) }); err != nil {
					return err
				}
			}
			if !g.JSON() {
				fmt.Fprintf(cmd.OutOrStdout(), "node %s, one of %d members: the last log entry has index %d and term %d\n", x.Node, x.Members, x.Last, x.Term)
			}
			summary := summarize(name, x.Backup)
			if len(x.Omitted) > 0 {
				summary.Promotions = x.Promotions()
				summary.Promotions.Undone = x.Omitted
				warnAboutUndone(cmd.ErrOrStderr(), "recovery", x.Omitted, x.Cluster)
				fmt.Fprintln(cmd.ErrOrStderr(), "pawl: warning: "+promotionAdvice)
			}
			if err := summary.print(cmd, g); err != nil || x.Incomplete() == nil {
				return err
			}
			return fmt.Errorf("%s: %w; try another node, or restore with --allow-incomplete-history", name, x.Incomplete())
		},
	}
	c.Flags().StringVar(&data, "data", "", "data directory of the node")
	c.Flags().Uint64Var(&index, "index", 0, "recover up to and including this log index; by default the whole log")
	return withServerConfig(c)
}
