package cli

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// NewGroup returns a command that only has subcommands.
func NewGroup(use, short, example string, aliases []string, children ...*cobra.Command) *cobra.Command {
	c := &cobra.Command{Use: use, Short: short, Example: example, Aliases: aliases, Args: RejectUnknownCommand, RunE: ShowCommands}
	c.AddCommand(children...)
	return c
}

// ShowCommands runs a group without a subcommand. It prints the help, or the list of subcommands with -o json.
func ShowCommands(cmd *cobra.Command, _ []string) error {
	if FlagText(cmd, "output") != "json" {
		return cmd.Help()
	}
	var all []map[string]any
	for _, c := range cmd.Commands() {
		if !c.IsAvailableCommand() {
			continue
		}
		flags := map[string]string{}
		c.LocalFlags().VisitAll(func(f *pflag.Flag) { flags["--"+f.Name] = f.Usage })
		all = append(all, map[string]any{"usage": cmd.CommandPath() + " " + c.Use, "summary": c.Short, "flags": flags})
	}
	return PrintJSON(cmd, map[string]any{"commands": all})
}

// synonyms are what other tools call our verbs. They go before verbs that are only spelt alike: who
// types "stop" does not mean "skip".
var synonyms = map[string][]string{
	"get":       {"describe", "show", "status", "inspect", "info"},
	"terminate": {"cancel", "stop", "kill", "abort"},
	"delete":    {"rm", "remove"},
	"start":     {"create", "run", "execute"},
	"apply":     {"create", "put", "register", "add"},
	"put":       {"create", "apply", "set", "add"},
	"set":       {"create", "put", "add"},
}

// RejectUnknownCommand returns a usage error for any argument, and suggests similar commands.
func RejectUnknownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	suggestion := ""
	if paths := similarCommands(cmd, args[0]); len(paths) > 0 {
		suggestion = ` Did you mean "` + strings.Join(paths, `" or "`) + `"?`
	}
	return Usagef(`unknown command %q.%s See "%s --help".`, args[0], suggestion, cmd.CommandPath())
}

// NoArgs returns a usage error if the command has arguments.
func NoArgs(cmd *cobra.Command, args []string) error { return WantArgs(0, 0)(cmd, args) }

// WantArgs returns a validator for the number of arguments. A wrong number is a usage error.
func WantArgs(least, most int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) < least || len(args) > most {
			return Usagef("%s takes %s; see %s --help", cmd.CommandPath(), argCount(least, most), cmd.CommandPath())
		}
		return nil
	}
}

func argCount(least, most int) string {
	switch {
	case most == 0:
		return "no arguments"
	case least == most && least == 1:
		return "one argument"
	case least == most:
		return fmt.Sprintf("%d arguments", least)
	}
	return fmt.Sprintf("%d to %d arguments", least, most)
}

// Placeholder returns the name of argument i in a command's usage line, such as ID, or "" after the last argument.
func Placeholder(cmd *cobra.Command, i int) string {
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

// PathOf returns a command's path without the leading "pawl".
func PathOf(cmd *cobra.Command) string { return strings.TrimPrefix(cmd.CommandPath(), "pawl ") }

// NounOf returns the path of the group that a command belongs to.
func NounOf(cmd *cobra.Command) string { return strings.TrimSuffix(PathOf(cmd), " "+cmd.Name()) }

// FlagText returns the value of a flag, or "" if the command has no such flag.
func FlagText(cmd *cobra.Command, name string) string {
	if f := cmd.Flag(name); f != nil {
		return f.Value.String()
	}
	return ""
}

// KeyFlag returns the value of --key, or nil without the flag. It accepts the quoted form of KeyText, which is
// the only way to name the empty key.
func KeyFlag(cmd *cobra.Command) *string {
	if !cmd.Flags().Changed("key") {
		return nil
	}
	key := FlagText(cmd, "key")
	if unquoted, err := strconv.Unquote(key); err == nil && key[0] == '"' {
		key = unquoted
	}
	return &key
}

// KeyText spells a key so that the empty key and surrounding spaces are visible.
func KeyText(key string) string {
	if plainWord.MatchString(key) {
		return key
	}
	return strconv.Quote(key)
}

// RequestIDUsage is the help text of --request-id.
const RequestIDUsage = "id that makes the request safe to retry; a repeated id returns the first response"

// LookupAnnotation marks a command whose --key and --definition flags select an execution.
const LookupAnnotation = "lookup"

// selectorFlags narrow the executions, tasks, rules or backups that a command acts on. Omitting one
// selects more, so an empty value, usually from an unset shell variable, must not count as omitted.
var selectorFlags = []string{
	"assignee", "cluster", "correlation", "dedup-key", "definition", "event", "execution", "from", "id", "idempotency-key", "key", "name",
	"only", "query", "ref", "status", "text", "time", "type",
	"action", "as", "chain", "head", "subject", "target",
	"call", "confirm", "step",
}

// valueFlags lists the commands in which one of those names sets a value instead of selecting.
var valueFlags = map[string][]string{
	"execution start": {"correlation", "key"},
	"execution rerun": {"correlation"},
	"handler publish": {"id"},
	"task update":     {"status"},
	"worker run":      {"name"},
}

// refuseEmptySelectors returns a usage error for a selector that is given but is empty or white space.
// An optional first argument counts as a selector.
func refuseEmptySelectors(cmd *cobra.Command, args []string) (err error) {
	values := valueFlags[strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")]
	cmd.Flags().Visit(func(f *pflag.Flag) {
		given := []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			given = list.GetSlice()
		}
		if slices.Contains(selectorFlags, f.Name) && !slices.Contains(values, f.Name) && (len(given) == 0 || slices.ContainsFunc(given, IsBlank)) {
			err = Usagef("%s: is empty; give a value, or omit --%s", f.Name, f.Name)
		}
	})
	if use := strings.Fields(cmd.Use); len(args) > 0 && IsBlank(args[0]) && len(use) == 2 && strings.HasPrefix(use[1], "[") {
		return Usagef("%s: is empty; give a value, or omit the argument", strings.ToLower(strings.Trim(use[1], "[]")))
	}
	return err
}

// IsBlank reports whether text is empty or contains only white space.
func IsBlank(text string) bool { return strings.TrimSpace(text) == "" }
