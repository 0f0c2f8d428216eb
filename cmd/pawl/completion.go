package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/operate"
	"github.com/pawlhq/pawl/cmd/pawl/internal/registry"
	"github.com/pawlhq/pawl/cmd/pawl/internal/security"
	"github.com/pawlhq/pawl/cmd/pawl/internal/work"
	"github.com/pawlhq/pawl/cmd/pawl/scaffold"
)

// attachCompletion adds completion to the arguments and flags of a command and its subcommands, based on
// their names. It does not replace a completion that a command defines itself.
func attachCompletion(g *cli.Globals, c *cobra.Command) {
	for _, child := range c.Commands() {
		attachCompletion(g, child)
	}
	register := func(f *pflag.Flag) {
		if f.NoOptDefVal != "" || slices.Contains(fileFlags, f.Name) || slices.Contains(cli.CredentialFileFlags, f.Name) || strings.HasSuffix(f.Name, "-file") {
			return
		}
		// An error means that the flag already has one.
		_ = c.RegisterFlagCompletionFunc(f.Name, g.Completer(flagOffers(c, f.Name)))
	}
	c.Flags().VisitAll(register)
	c.PersistentFlags().VisitAll(register)
	if c.ValidArgsFunction != nil || c.HasAvailableSubCommands() {
		return
	}
	c.ValidArgsFunction = func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		word := cli.Placeholder(cmd, len(args))
		if slices.Contains([]string{"FILE", "DIR", "STORE"}, word) || cmd.Name() == "sandbox" || cmd.Name() == "dev" {
			return nil, cobra.ShellCompDirectiveDefault
		}
		found, how := g.Completer(argumentOffers(cmd, word))(cmd, args, prefix)
		return slices.DeleteFunc(found, func(offer string) bool { return slices.Contains(args, strings.Split(offer, "\t")[0]) }), how
	}
}

// fileFlags are the flags for which the shell completes file names.
var fileFlags = []string{"backup", "config", "data", "exec", "file", "mocks", "profiles", "recording", "report", "sdk", "secret-key-file", "watch"}

func argumentOffers(cmd *cobra.Command, word string) cli.Offers {
	switch word {
	case "ID":
		return cli.FromCluster(work.ExecutionOffers)
	case "TASK":
		return cli.FromCluster(work.TaskOffers)
	case "TYPE":
		return cli.FromCluster(work.EntityTypeOffers)
	case "KEY":
		if cli.NounOf(cmd) == "entity" {
			return cli.FromCluster(work.EntityKeyOffers)
		}
	case "METHOD":
		return cli.FromCluster(work.EntityMethodOffers)
	case "LANGUAGE":
		return cli.FixedOffers(scaffold.Languages()...)
	case "REF":
		return cli.FromCluster(work.RefOffers)
	case "BUILD":
		return cli.FromCluster(registry.BuildOffers)
	case "NODE":
		return cli.FromCluster(operate.NodeOffers)
	case "QUEUE", "EVENT", "SINK", "ACCOUNT", "ROLE", "TOKEN":
		return cli.RegistryOffers(strings.ToLower(word))
	case "SUBJECT":
		return cli.FromCluster(security.SubjectOffers)
	case "PERMISSION":
		return cli.FixedOffers(security.PermissionNames()...)
	case "NAME":
		switch noun := cli.NounOf(cmd); {
		case cli.PathOf(cmd) == "namespace create": // The name must be new.
		case noun == "context":
			return cli.ContextOffers
		case cli.FlagText(cmd, "task-type") == "true", cli.PathOf(cmd) == "definition history", cli.PathOf(cmd) == "definition rollback":
			return cli.RegistryOffers("task type")
		case noun == "execution":
			return cli.RegistryOffers("definition")
		default:
			return cli.RegistryOffers(noun)
		}
	}
	return cli.FixedOffers()
}

// flagOffers returns the completions of a flag, or nil if the flag takes a file in this command.
func flagOffers(cmd *cobra.Command, name string) cli.Offers {
	switch cli.PathOf(cmd) + " --" + name {
	case "chaos run --definition", "chaos run --worker":
		return nil
	case "execution list --status":
		return cli.FixedOffers(work.ExecutionStatuses...)
	case "retention set --status", "retention remove --status":
		return cli.FixedOffers(work.ExecutionStatuses[2:]...)
	case "execution signal --status":
		return cli.FixedOffers("COMPLETED", "FAILED", "FAILED_WITH_TERMINAL_ERROR")
	case "task update --status":
		return cli.FixedOffers("COMPLETED", "FAILED", "FAILED_WITH_TERMINAL_ERROR", "IN_PROGRESS")
	case "execution rerun --from":
		return cli.FromCluster(work.TaskOffers)
	case "execution resolve --call", "execution retry --call":
		return cli.FromCluster(work.CallOffers)
	case "task parked list --call", "task parked resume --call", "task parked fail --call", "task parked complete --call":
		return cli.FromCluster(work.ParkedCallOffers)
	case "handler events --name":
		return cli.RegistryOffers("handler")
	case "policy keys --key", "policy set --key", "policy open --key", "policy close --key":
		return cli.FromCluster(registry.PolicyKeyOffers)
	case "policy set --unset":
		return cli.FixedOffers(registry.LimitFields...)
	case "policy rollback --to", "definition rollback --to":
		return cli.FromCluster(registry.RevisionOffers)
	case "build promote --release":
		return cli.FromCluster(registry.DeclaredNameOffers)
	case "import conductor --only":
		return cli.FixedOffers(registry.ImportKinds()...)
	}
	switch name {
	case "build":
		return cli.FromCluster(registry.BuildOffers)
	case "key":
		if cmd.Annotations[cli.LookupAnnotation] != "" {
			return cli.FromCluster(work.KeyOffers)
		}
	case "output":
		return cli.FixedOffers("table", "json")
	case "context":
		return cli.ContextOffers
	case "on-conflict":
		return cli.FixedOffers("FAIL", "RETURN_EXISTING", "FAIL_ON_RUNNING")
	case "profile":
		return cli.FixedOffers("lan", "fast", "wan")
	case "log-level":
		return cli.FixedOffers("debug", "info", "warn", "error")
	case "nodes", "expect":
		return cli.FixedOffers("1", "3", "5")
	case "definition", "queue", "event", "role", "provider", "namespace":
		return cli.RegistryOffers(name)
	case "subject", "as":
		return cli.FromCluster(security.SubjectOffers)
	case "chain":
		return cli.FixedOffers("access", "work", "denied")
	case "type":
		return cli.FromCluster(work.TypeOffers)
	case "execution":
		return cli.FromCluster(work.ExecutionOffers)
	case "ref", "wait-for":
		return cli.FromCluster(work.RefOffers)
	case "replaces":
		return cli.FromCluster(operate.NodeOffers)
	}
	return cli.FixedOffers()
}
