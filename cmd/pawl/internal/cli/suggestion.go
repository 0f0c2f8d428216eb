package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/internal/editdistance"
	"github.com/pawlhq/pawl/sdk"
)

// maxTypos is the largest edit distance at which a name is suggested.
const maxTypos = 2

// DidYouMean returns a question that suggests the closest of the names, or "" if none is close.
func DidYouMean(name string, names []string) string {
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
	if !errors.As(err, &remote) || remote.Code != "no_definition" && remote.Code != "not_found" || FlagText(cmd, "build") != "" ||
		!slices.Contains([]string{"execution start", "execution request", "definition get", "definition delete"}, PathOf(cmd)) {
		return err
	}
	if strings.Contains(remote.Message, "--effective") { // A build declares the step, and the error says how to read its options.
		return err
	}
	name, kind := cmd.Flags().Arg(0), "definition"
	if FlagText(cmd, "task-type") == "true" {
		kind = "task type"
	}
	names, listErr := RegisteredNames(ctx, c, kind)
	types, _ := RegisteredNames(ctx, c, "task type") // only for a hint
	explained := *remote
	explained.Message = fmt.Sprintf("no %s named %q is registered", kind, name)
	switch {
	case listErr != nil, slices.Contains(names, name) && FlagText(cmd, "version") == "0":
		return err
	case slices.Contains(names, name):
		explained.Message = fmt.Sprintf("definition %q has no version %s", name, FlagText(cmd, "version"))
	case slices.Contains(types, name) && cmd.Flag("task-type") != nil:
		explained.Message += "; it is a task type, so pass --task-type"
	default:
		explained.Message += DidYouMean(name, names)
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
