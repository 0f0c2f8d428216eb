package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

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
		if slices.Contains(selectorFlags, f.Name) && !slices.Contains(values, f.Name) && (len(given) == 0 || slices.ContainsFunc(given, isBlank)) {
			err = usagef("%s: is empty; give a value, or omit --%s", f.Name, f.Name)
		}
	})
	if use := strings.Fields(cmd.Use); len(args) > 0 && isBlank(args[0]) && len(use) == 2 && strings.HasPrefix(use[1], "[") {
		return usagef("%s: is empty; give a value, or omit the argument", strings.ToLower(strings.Trim(use[1], "[]")))
	}
	return err
}

func isBlank(text string) bool { return strings.TrimSpace(text) == "" }
