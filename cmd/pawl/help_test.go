package main

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
)

// helpOutput runs a command line that must succeed without a cluster, and returns its output.
func helpOutput(t *testing.T, line string, more ...string) string {
	t.Helper()
	r := inProcess(t.Context(), append(strings.Fields(line)[1:], more...)...)
	if r.code != 0 {
		t.Fatalf("%s: got %+v, want success", line, r)
	}
	return r.out
}

func TestGroupedHelpFitsOnOneScreen(t *testing.T) {
	const maxLines = 50
	for _, command := range []string{"pawl", "pawl --help", "pawl help", "pawl execution --help", "pawl help execution", "pawl wf"} {
		help := helpOutput(t, command)
		if n := strings.Count(help, "\n"); n > maxLines || !strings.Contains(help, "pawl help exit-codes") {
			t.Errorf("%s: got %d lines, want at most %d that refer to the exit codes:\n%s", command, n, maxLines, help)
		}
		for line := range strings.SplitSeq(help, "\n") {
			if len(line) > cli.HelpWidth {
				t.Errorf("%s: got %d columns, want at most %d: %s", command, len(line), cli.HelpWidth, line)
			}
		}
	}
}

func TestHelpAndCompletionListTheSameCommands(t *testing.T) {
	for path, sections := range helpSections {
		var listed, completed []string
		for _, section := range sections {
			listed = append(listed, strings.Fields(section.common+" "+section.other)...)
		}
		words := strings.Fields(strings.ReplaceAll(helpOutput(t, path+" --help"), ",", ""))
		described := helpOutput(t, path+" --help") + helpOutput(t, "pawl help commands")
		for line := range strings.Lines(helpOutput(t, strings.Replace(path, "pawl", "pawl __complete", 1), "")) {
			if name, _, ok := strings.Cut(line, "\t"); ok {
				completed = append(completed, name)
				if !slices.Contains(words, name) || !strings.Contains(described, "\n  "+name+" ") {
					t.Errorf("the help omits %s %s; add it to helpSections", path, name)
				}
			}
		}
		if slices.Sort(listed); !slices.Equal(listed, completed) {
			t.Errorf("%s: helpSections has %v, want %v", path, listed, completed)
		}
	}
}

func TestExecutionHelpLeadsWithTheCommandsOfForwardOnlyFunctions(t *testing.T) {
	first, later, _ := strings.Cut(helpOutput(t, "pawl execution --help"), "JSON workflows and classic functions:")
	for name := range strings.FieldsSeq("start list get why retry resolve cancel terminate signal") {
		if !strings.Contains(first, "\n  "+name+" ") {
			t.Errorf("got\n%s\nwant a description of %s", first, name)
		}
	}
	for name := range strings.FieldsSeq("rerun restart compensate set-variables skip jump") {
		if strings.Contains(first, " "+name) || !strings.Contains(later, " "+name) {
			t.Errorf("got\n%s%s\nwant %s only in the last section", first, later, name)
		}
	}
}

func TestHelpTopicsArePrintedAndCompleted(t *testing.T) {
	for line, want := range map[string]string{
		"pawl help exit-codes":             "13  permission denied",
		"pawl help flags":                  "--token-file",
		"pawl __complete help ex":          "exit-codes\t",
		"pawl __complete help exe":         "execution\t",
		"pawl execution start --help":      "--on-conflict",
		"pawl execution end-delays --help": "pawl execution reset-callbacks ID",
	} {
		if got := helpOutput(t, line); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func TestReleasedCommandsKeepTheirAliasesAndFlags(t *testing.T) {
	recorded, err := os.ReadFile("testdata/released-commands.txt")
	if err != nil {
		t.Fatal(err)
	}
	root := newRoot()
	root.InitDefaultCompletionCmd()
	root.InitDefaultVersionFlag()
	for line := range strings.Lines(string(recorded)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		path, names, _ := strings.Cut(line, ":")
		c, _, err := root.Find(strings.Fields(path)[1:])
		if err != nil || c.CommandPath() != path || c.Hidden || !c.Runnable() && !c.HasAvailableSubCommands() {
			t.Errorf("%s: got %q and %v, want the released command", path, c.CommandPath(), err)
			continue
		}
		for name := range strings.FieldsSeq(names) {
			exists := c.HasAlias(name)
			if flag, ok := strings.CutPrefix(name, "--"); ok {
				exists = c.Flag(flag) != nil
			} else if letter, ok := strings.CutPrefix(name, "-"); ok {
				exists = c.LocalFlags().ShorthandLookup(letter) != nil
			}
			if !exists {
				t.Errorf("%s no longer accepts %s", path, name)
			}
		}
	}
}
