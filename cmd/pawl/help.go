package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
)

// helpSection is a group of commands with one purpose. Both lists contain names that are separated by spaces.
type helpSection struct {
	title string
	// common lists the commands that the help describes.
	common string
	// other lists the commands that the help only names, so that it fits on one screen.
	other string
}

// helpSections maps the path of a command to the sections of its help, in the order in which a new user needs them.
// Each subcommand must be in exactly one section.
var helpSections = map[string][]helpSection{
	"pawl": {
		{"Develop", "new dev demo", "sandbox mcp import"},
		{"Run", "execution worker build schedule", "task queue entity human"},
		{"Configure", "definition policy secret", "env schema integration handler listener"},
		{"Operate", "server cluster doctor backup", "namespace top ready retention node bench chaos"},
		{"Secure", "init login", "logout whoami can access account token role grant ungrant provider keys audit"},
		{"Set up the CLI", "context", "completion version help"},
	},
	"pawl execution": {
		{"Start and inspect", "start list get why watch history", "stream trace"},
		{"Continue or stop", "retry resolve cancel terminate", "pause resume upgrade"},
		{"Send messages", "signal request", ""},
		{"Export or delete", "record export delete", ""},
		{"Mainly for JSON workflows and classic functions", "rerun restart", "compensate retry-now reset-callbacks set-variables skip jump decide message"},
	},
}

const exitCodeHelp = `Exit codes:
  0   success
  1   failure
  2   usage error
  3   not found
  4   request rejected
  5   cluster unreachable, or no leader
  6   timeout with an unknown outcome
  7   the execution itself failed
  8   pawl chaos: a guarantee was violated
  9   pawl chaos: the run was inconclusive
  10  pawl doctor: warnings
  11  pawl doctor: something is broken
  12  the credential is missing, invalid, expired or revoked
  13  permission denied
For the codes 64 to 74, see "pawl server --help".
`

// helpTopic is a page that "pawl help NAME" prints.
type helpTopic struct {
	name, summary string
	text          func(root *cobra.Command) string
}

var helpTopics = []helpTopic{
	{"commands", "All commands, with descriptions", func(root *cobra.Command) string {
		return "Usage: pawl COMMAND [flags]\n" + commandSections(root, true) +
			"\nUsage: pawl execution COMMAND [flags]\n" + commandSections(subcommand(root, "execution"), true)
	}},
	{"flags", "Global flags, such as --address and --output", func(root *cobra.Command) string {
		return "Global flags:\n" + root.PersistentFlags().FlagUsagesWrapped(cli.TerminalWidth(root.OutOrStdout()))
	}},
	{"exit-codes", "Exit codes", func(*cobra.Command) string { return exitCodeHelp }},
}

// attachHelp adds the help topics, and replaces the help of the commands in helpSections.
func attachHelp(root *cobra.Command) {
	standard := root.HelpFunc()
	root.SetHelpFunc(func(c *cobra.Command, args []string) {
		if helpSections[c.CommandPath()] == nil {
			standard(c, args)
			return
		}
		fmt.Fprint(c.OutOrStdout(), groupedHelp(c))
	})
	for _, topic := range helpTopics {
		c := &cobra.Command{Use: topic.name, Short: topic.summary, Hidden: true}
		c.SetHelpFunc(func(*cobra.Command, []string) { fmt.Fprint(root.OutOrStdout(), topic.text(root)) })
		root.AddCommand(c)
	}
	root.InitDefaultHelpCmd()
	help := subcommand(root, "help")
	help.Short, help.Example = "Show the help of a command or a topic", "  pawl help execution start\n  pawl help exit-codes"
	completeCommands := help.ValidArgsFunction
	help.ValidArgsFunction = func(c *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		found, directive := completeCommands(c, args, prefix)
		for _, topic := range helpTopics {
			if len(args) == 0 && strings.HasPrefix(topic.name, prefix) {
				found = append(found, topic.name+"\t"+topic.summary)
			}
		}
		return found, directive
	}
}

func groupedHelp(c *cobra.Command) string {
	if c.HasParent() {
		return fmt.Sprintf("%s\n\nUsage: %s COMMAND [flags]   (aliases: %s)\n%s\n%s\n"+
			"See \"%[2]s COMMAND --help\", \"pawl help commands\",\n\"pawl help flags\" and \"pawl help exit-codes\".\n",
			c.Short, c.CommandPath(), strings.Join(c.Aliases, ", "), c.Example, commandSections(c, false))
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n\nGet started:\n%s\n%s\nLearn more:\n", c.Long, c.Example, commandSections(c, false))
	b.WriteString("  pawl COMMAND --help   Usage, flags and examples of a command\n")
	for _, topic := range helpTopics {
		fmt.Fprintf(&b, "  pawl help %-11s %s\n", topic.name, topic.summary)
	}
	return b.String()
}

// commandSections lists the subcommands of c by section. An empty line precedes each section.
func commandSections(c *cobra.Command, describeAll bool) string {
	var b strings.Builder
	width := c.Commands()[0].NamePadding()
	line := func(name, text string) {
		label := fmt.Sprintf("  %-*s ", width, name)
		b.WriteString(label + cli.Wrap(text, len(label), cli.HelpWidth) + "\n")
	}
	for _, section := range helpSections[c.CommandPath()] {
		fmt.Fprintf(&b, "\n%s:\n", section.title)
		described, named := strings.Fields(section.common), strings.Fields(section.other)
		if describeAll {
			described, named = append(described, named...), nil
		}
		for _, name := range described {
			line(name, subcommand(c, name).Short)
		}
		if len(named) > 0 {
			line("Also:", strings.Join(named, ", "))
		}
	}
	return b.String()
}

// subcommand returns a subcommand that is known to exist.
func subcommand(c *cobra.Command, name string) *cobra.Command {
	found, _, _ := c.Find([]string{name})
	return found
}
