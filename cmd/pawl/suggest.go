package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/internal/editdistance"
	pawl "github.com/pawlhq/pawl/sdk"
)

// maxTypos is the largest edit distance at which a name is suggested.
const maxTypos = 2

// didYouMean returns a question that suggests the closest of the names, or "" if none is close.
func didYouMean(name string, names []string) string {
	best, least := "", min(maxTypos, len(name)/2)+1
	for _, candidate := range names {
		if d := editdistance.Levenshtein(strings.ToLower(name), strings.ToLower(candidate)); d < least {
			best, least = candidate, d
		}
	}
	if best == "" {
		return ""
	}
	return fmt.Sprintf("; did you mean %q?", best)
}

// explainMissingDefinition rewrites the error of a command whose argument names an unknown definition.
// It returns any other error unchanged.
func explainMissingDefinition(ctx context.Context, cmd *cobra.Command, c *pawl.Client, err error) error {
	var remote *pawl.Error
	if !errors.As(err, &remote) || remote.Code != "no_definition" && remote.Code != "not_found" || flagText(cmd, "build") != "" ||
		!slices.Contains([]string{"execution start", "execution request", "definition get", "definition delete"}, pathOf(cmd)) {
		return err
	}
	name, kind := cmd.Flags().Arg(0), "definition"
	if flagText(cmd, "task-type") == "true" {
		kind = "task type"
	}
	names, listErr := registeredNames(ctx, c, kind)
	types, _ := registeredNames(ctx, c, "task type") // only for a hint
	explained := *remote
	explained.Message = fmt.Sprintf("no %s named %q is registered", kind, name)
	switch {
	case listErr != nil, slices.Contains(names, name) && flagText(cmd, "version") == "0":
		return err
	case slices.Contains(names, name):
		explained.Message = fmt.Sprintf("definition %q has no version %s", name, flagText(cmd, "version"))
	case slices.Contains(types, name) && cmd.Flag("task-type") != nil:
		explained.Message += "; it is a task type, so pass --task-type"
	default:
		explained.Message += didYouMean(name, names)
	}
	return &explained
}

// similarCommands returns the commands that the user may have meant by an unknown subcommand.
func similarCommands(cmd *cobra.Command, typed string) (paths []string) {
	for _, c := range cmd.Commands() {
		if slices.Contains(synonyms[c.Name()], typed) {
			return []string{c.CommandPath()}
		}
	}
	for _, child := range cmd.Commands() { // the group was left out, as in "pawl start"
		if c, _, _ := child.Find([]string{typed}); c != child && c.IsAvailableCommand() {
			if child.Name() == "execution" {
				return []string{c.CommandPath()}
			}
			paths = append(paths, c.CommandPath())
		}
	}
	if len(paths) == 0 {
		cmd.SuggestionsMinimumDistance = maxTypos
		for _, name := range cmd.SuggestionsFor(typed) {
			paths = append(paths, cmd.CommandPath()+" "+name)
		}
	}
	return paths[:min(len(paths), maxHints)]
}
