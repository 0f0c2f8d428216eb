package main

import (
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/pawlhq/pawl/cmd/pawl/scaffold"
)

const (
	// completionLimit is how long tab completion waits for a cluster, unless --timeout is given.
	completionLimit = time.Second
	// maxOffers limits the suggested executions and tasks to the newest ones.
	maxOffers = 50
)

// offers returns the completions for an argument or flag. Each may be followed by a tab and a description.
type offers func(q *completing) []string

// completing is one tab completion request.
type completing struct {
	cmd    *cobra.Command
	args   []string
	prefix string
	limit  time.Duration
}

// attachCompletion adds completion to the arguments and flags of a command and its subcommands, based on
// their names. It does not replace a completion that a command defines itself.
func attachCompletion(g *globals, c *cobra.Command) {
	for _, child := range c.Commands() {
		attachCompletion(g, child)
	}
	register := func(f *pflag.Flag) {
		if f.NoOptDefVal != "" || slices.Contains(fileFlags, f.Name) || slices.Contains(credentialFileFlags, f.Name) || strings.HasSuffix(f.Name, "-file") {
			return
		}
		// An error means that the flag already has one.
		_ = c.RegisterFlagCompletionFunc(f.Name, g.completer(flagOffers(c, f.Name)))
	}
	c.Flags().VisitAll(register)
	c.PersistentFlags().VisitAll(register)
	if c.ValidArgsFunction != nil || c.HasAvailableSubCommands() {
		return
	}
	c.ValidArgsFunction = func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		word := placeholder(cmd, len(args))
		if slices.Contains([]string{"FILE", "DIR", "STORE"}, word) || cmd.Name() == "sandbox" || cmd.Name() == "dev" {
			return nil, cobra.ShellCompDirectiveDefault
		}
		found, how := g.completer(argumentOffers(cmd, word))(cmd, args, prefix)
		return slices.DeleteFunc(found, func(offer string) bool { return slices.Contains(args, strings.Split(offer, "\t")[0]) }), how
	}
}

// fileFlags are the flags for which the shell completes file names.
var fileFlags = []string{"backup", "config", "data", "exec", "file", "mocks", "profiles", "recording", "report", "sdk", "secret-key-file", "watch"}

// placeholder returns the name of argument i in a command's usage line, such as ID, or "" after the last argument.
func placeholder(cmd *cobra.Command, i int) string {
	words := strings.Fields(cmd.Use)[1:]
	if strings.Contains(cmd.Use, "...") {
		i = min(i, len(words)-1)
	}
	if i >= len(words) {
		return ""
	}
	word, _, _ := strings.Cut(strings.Trim(words[i], "[]."), "|")
	return word
}

// pathOf returns a command's path without the leading "pawl". nounOf returns the path of its group.
func pathOf(cmd *cobra.Command) string { return strings.TrimPrefix(cmd.CommandPath(), "pawl ") }
func nounOf(cmd *cobra.Command) string { return strings.TrimSuffix(pathOf(cmd), " "+cmd.Name()) }

// flagText returns the value of a flag, or "" if the command has no such flag.
func flagText(cmd *cobra.Command, name string) string {
	if f := cmd.Flag(name); f != nil {
		return f.Value.String()
	}
	return ""
}

func argumentOffers(cmd *cobra.Command, word string) offers {
	switch word {
	case "ID":
		return fromCluster(executionOffers)
	case "TASK":
		return fromCluster(taskOffers)
	case "TYPE":
		return fromCluster(entityTypeOffers)
	case "KEY":
		if nounOf(cmd) == "entity" {
			return fromCluster(entityKeyOffers)
		}
	case "METHOD":
		return fromCluster(entityMethodOffers)
	case "LANGUAGE":
		return fixedOffers(scaffold.Languages()...)
	case "REF":
		return fromCluster(refOffers)
	case "BUILD":
		return fromCluster(buildOffers)
	case "NODE":
		return fromCluster(nodeOffers)
	case "QUEUE", "EVENT", "SINK", "ACCOUNT", "ROLE", "TOKEN":
		return registryOffers(strings.ToLower(word))
	case "SUBJECT":
		return fromCluster(subjectOffers)
	case "PERMISSION":
		return fixedOffers(permissionNames()...)
	case "NAME":
		switch noun := nounOf(cmd); {
		case noun == "context":
			return contextOffers
		case flagText(cmd, "task-type") == "true", pathOf(cmd) == "definition history", pathOf(cmd) == "definition rollback":
			return registryOffers("task type")
		case noun == "execution":
			return registryOffers("definition")
		default:
			return registryOffers(noun)
		}
	}
	return fixedOffers()
}

// flagOffers returns the completions of a flag, or nil if the flag takes a file in this command.
func flagOffers(cmd *cobra.Command, name string) offers {
	switch pathOf(cmd) + " --" + name {
	case "chaos run --definition", "chaos run --worker":
		return nil
	case "execution list --status":
		return fixedOffers(executionStatuses...)
	case "retention set --status", "retention remove --status":
		return fixedOffers(executionStatuses[2:]...)
	case "execution signal --status":
		return fixedOffers("COMPLETED", "FAILED", "FAILED_WITH_TERMINAL_ERROR")
	case "task update --status":
		return fixedOffers("COMPLETED", "FAILED", "FAILED_WITH_TERMINAL_ERROR", "IN_PROGRESS")
	case "execution rerun --from":
		return fromCluster(taskOffers)
	case "handler events --name":
		return registryOffers("handler")
	case "policy keys --key", "policy set --key", "policy open --key", "policy close --key":
		return fromCluster(policyKeyOffers)
	case "policy set --unset":
		return fixedOffers(limitFields...)
	case "policy rollback --to", "definition rollback --to":
		return fromCluster(revisionOffers)
	case "import conductor --only":
		return fixedOffers(listingWords()...)
	}
	switch name {
	case "build":
		return fromCluster(buildOffers)
	case "key":
		if cmd.Annotations[lookupAnnotation] != "" {
			return fromCluster(keyOffers)
		}
	case "output":
		return fixedOffers("table", "json")
	case "context":
		return contextOffers
	case "on-conflict":
		return fixedOffers("FAIL", "RETURN_EXISTING", "FAIL_ON_RUNNING")
	case "profile":
		return fixedOffers("lan", "fast", "wan")
	case "log-level":
		return fixedOffers("debug", "info", "warn", "error")
	case "nodes", "expect":
		return fixedOffers("1", "3", "5")
	case "definition", "queue", "event", "role", "provider":
		return registryOffers(name)
	case "subject", "as":
		return fromCluster(subjectOffers)
	case "chain":
		return fixedOffers("access", "work", "denied")
	case "type":
		return fromCluster(typeOffers)
	case "execution":
		return fromCluster(executionOffers)
	case "ref", "wait-for":
		return fromCluster(refOffers)
	case "replaces":
		return fromCluster(nodeOffers)
	}
	return fixedOffers()
}

func (g *globals) completer(source offers) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) (found []string, _ cobra.ShellCompDirective) {
		if source == nil {
			return nil, cobra.ShellCompDirectiveDefault
		}
		q := &completing{cmd: cmd, args: args, prefix: prefix, limit: completionLimit}
		if cmd.Flag("timeout").Changed {
			q.limit = g.timeout
		}
		for _, offer := range source(q) {
			// Other users chose these names, and some shells expand the completions that they receive.
			if name, _, _ := strings.Cut(offer, "\t"); strings.HasPrefix(name, prefix) && plainWord.MatchString(strings.ReplaceAll(name, " ", "_")) {
				found = append(found, offer)
			}
		}
		return found, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveKeepOrder
	}
}
