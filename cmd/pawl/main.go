// Command pawl is the whole product in one program: the server, the cluster for
// development, and everything a user or an operator asks of them.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
	_ "golang.org/x/crypto/x509roots/fallback" // Public CA roots for systems without any, such as the container image.

	"github.com/pawlhq/pawl/builtin"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	cmd := newRoot()
	err := checkEncoding(os.Args[1:])
	if err == nil {
		limitOfflineCommand(cmd, os.Args[1:])
		err = cmd.ExecuteContext(ctx)
	}
	if err != nil {
		os.Exit(fail(cmd, err, os.Args[1:]))
	}
}

// newRoot is the command tree.
func newRoot() *cobra.Command {
	g := &globals{version: version, fullVersion: fullVersion()}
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
		Args:          unknownCommand,
		RunE:          showCommands,
	}
	root.SetOut(&screen{to: os.Stdout})
	root.SetErr(&screen{to: os.Stderr})
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return &usageError{err} })
	g.flags(root)
	root.AddCommand(
		newDev(g), newServer(version), newDemo(g), newSandbox(), newChaos(g), newBench(g), newTop(g),
		newDefinition(g), newExecution(g), newEntity(g), newTask(g), newHuman(g), newWorker(g), newQueue(g), newPolicy(g), newSchedule(g), newHandler(g), newListener(g),
		newIntegration(g), newSchema(g), newSecret(g), newEnv(g), newImport(g), newCluster(g), newNode(g), newRetention(g), newBackup(g), newDoctor(g), newVersion(g), newEvalWorker(),
	)
	root.AddCommand(newContext(g), newReady(g), newNew(g), newMCP(g), newBuild(g))
	root.AddCommand(newInit(g), newKeys(g))
	root.AddCommand(newWhoAmI(g), newCan(g), newAccount(g), newToken(g), newRole(g), newGrant(g), newUngrant(g), newAccess(g), newAudit(g))
	root.AddCommand(newLogin(g), newLogout(g), newProvider(g))
	attachHints(g, root)
	attachLookups(g, root)
	attachPayloadKeys(root)
	attachAliases(root)
	attachCompletion(g, root)
	wrapFlagHelp(root)
	attachHelp(root)
	return root
}

// newEvalWorker is what a server starts to evaluate scripts in.
func newEvalWorker() *cobra.Command {
	return &cobra.Command{
		Use: builtin.ChildArgument, Short: "Evaluate scripts for a server (internal)", Hidden: true, Args: noArgs,
		Run: func(*cobra.Command, []string) { os.Exit(builtin.ServeChild(os.Stdin, os.Stdout)) },
	}
}
