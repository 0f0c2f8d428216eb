// Command pawl contains the server, the development cluster and the CLI. This package has the command tree and the parts
// that cover all commands: help, aliases, shell completion, error output and the version.
//
// The commands are in the packages below internal. Each package imports only earlier rows:
//
//	cli       global flags, connections, input, output, errors, hints and dry runs
//	security  contexts, login, accounts, tokens, roles, identity providers, cluster keys and the audit log
//	work      executions, entities, tasks, queues, workers and the MCP bridge
//	registry  definitions, builds, policies, schedules, handlers, other registered resources, and imports
//	operate   cluster membership, namespaces, backups, retention, doctor, ready and top
//	run       server, dev, demo, sandbox, chaos, bench and new
//
// Most tests are in this directory, because they run whole commands and share one test binary.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
	_ "golang.org/x/crypto/x509roots/fallback" // Public CA roots for systems without any, such as the container image.

	"github.com/pawlhq/pawl/builtin"
	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/operate"
	"github.com/pawlhq/pawl/cmd/pawl/internal/registry"
	"github.com/pawlhq/pawl/cmd/pawl/internal/run"
	"github.com/pawlhq/pawl/cmd/pawl/internal/security"
	"github.com/pawlhq/pawl/cmd/pawl/internal/work"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	cmd := newRoot()
	err := cli.CheckEncoding(os.Args[1:])
	if err == nil {
		cli.LimitOfflineCommand(cmd, os.Args[1:])
		err = cmd.ExecuteContext(ctx)
	}
	if err != nil {
		os.Exit(fail(cmd, err, os.Args[1:]))
	}
}

// newRoot is the command tree.
func newRoot() *cobra.Command {
	g := &cli.Globals{Version: version, FullVersion: fullVersion()}
	root := &cobra.Command{
		Use:   "pawl",
		Short: "Durable execution in one binary",
		Long: `Pawl runs workflows that survive crashes. Run 1, 3 or 5 nodes and connect your
workers; Pawl drives every execution to completion.`,
		Example: `  pawl dev                 # run a local cluster with an example and the console
  pawl new python orders   # create a project; also typescript or go
  pawl execution list      # see the executions`,
		SilenceUsage:  true,
		SilenceErrors: true,
		Version:       fullVersion(),
		Args:          cli.RejectUnknownCommand,
		RunE:          cli.ShowCommands,
	}
	root.SetOut(&cli.Screen{To: os.Stdout})
	root.SetErr(&cli.Screen{To: os.Stderr})
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return &cli.UsageError{Err: err} })
	g.AddFlags(root)
	root.AddCommand(
		security.NewContext(g), security.NewInit(g), security.NewKeys(g), security.NewWhoAmI(g), security.NewCan(g),
		security.NewAccount(g), security.NewToken(g), security.NewRole(g), security.NewGrant(g), security.NewUngrant(g),
		security.NewAccess(g), security.NewAudit(g), security.NewLogin(g), security.NewLogout(g), security.NewProvider(g),
	)
	root.AddCommand(
		work.NewExecution(g), work.NewEntity(g), work.NewTask(g), work.NewHuman(g),
		work.NewWorker(g), work.NewQueue(g), work.NewMCP(g),
	)
	root.AddCommand(
		registry.NewDefinition(g), registry.NewPolicy(g), registry.NewSchedule(g), registry.NewHandler(g),
		registry.NewListener(g), registry.NewIntegration(g), registry.NewSchema(g), registry.NewSecret(g),
		registry.NewEnv(g), registry.NewImport(g), registry.NewBuild(g),
	)
	root.AddCommand(
		operate.NewTop(g), operate.NewCluster(g), operate.NewNode(g), operate.NewRetention(g),
		operate.NewBackup(g), operate.NewDoctor(g), operate.NewReady(g), operate.NewNamespace(g),
	)
	root.AddCommand(
		run.NewDev(g), run.NewServer(version), run.NewDemo(g), run.NewSandbox(),
		run.NewChaos(g), run.NewBench(g), run.NewProject(g),
	)
	root.AddCommand(newVersion(g), newEvalWorker())
	cli.AttachHints(g, root)
	work.AttachLookups(g, root)
	cli.AttachPayloadKeys(root)
	cli.AttachNamespaceNotes(g, root)
	cli.IgnoreNamespaceIn(root, "demo", "sandbox", "bench", "chaos run", "chaos doctor")
	attachAliases(root)
	attachCompletion(g, root)
	cli.WrapFlagHelp(root)
	attachHelp(root)
	return root
}

// newEvalWorker is what a server starts to evaluate scripts in.
func newEvalWorker() *cobra.Command {
	return &cobra.Command{
		Use: builtin.ChildArgument, Short: "Evaluate scripts for a server (internal)", Hidden: true, Args: cli.NoArgs,
		Run: func(*cobra.Command, []string) { os.Exit(builtin.ServeChild(os.Stdin, os.Stdout)) },
	}
}
