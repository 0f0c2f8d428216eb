package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/pawlhq/pawl/cmd/pawl/internal/run"
	"github.com/pawlhq/pawl/internal/server"
)

const (
	settingsPath = "../../docs/settings.md"
	// settingsMade is the heading after which the page is generated from the code.
	settingsMade = "\n## Settings of a node\n"
)

// TestPageOfSettingsHasEverySetting generates docs/settings.md from the flags. All settings but one have a flag.
func TestPageOfSettingsHasEverySetting(t *testing.T) {
	for _, name := range []string{"PAWL_ADDR", "PAWL_OUTPUT", "PAWL_TIMEOUT", "PAWL_CONFIG"} {
		t.Setenv(name, "") // restores the variable after the test
		os.Unsetenv(name)
	}
	page, err := os.ReadFile(settingsPath)
	if err != nil {
		t.Fatal(err)
	}
	head, _, found := strings.Cut(string(page), settingsMade)
	if !found {
		t.Fatalf("%s has no heading %q", settingsPath, settingsMade)
	}
	var b strings.Builder
	b.WriteString(head + settingsMade + "\n| in the file | flag | variable | default | values | |\n|---|---|---|---|---|---|\n")
	flags := run.NewServer(version).Flags()
	for _, name := range server.Names() {
		variable := "PAWL_" + strings.ToUpper(name)
		f := flags.Lookup(run.FlagName(name))
		if f == nil {
			fmt.Fprintf(&b, "| `%s` | | `%s` | | | %s |\n", name, variable, withoutFlag[name])
			if withoutFlag[name] == "" {
				t.Errorf("%s has no flag, and nothing else says what it is", name)
			}
			continue
		}
		fmt.Fprintf(&b, "| `%s` | `--%s` | `%s` | %s | %s | %s |\n", name, f.Name, variable, byDefault(f), server.Values(name), meaning(f.Usage))
	}
	b.WriteString("\n## Settings of the other commands\n\n| flag | variable | default | |\n|---|---|---|---|\n")
	newRoot().PersistentFlags().VisitAll(func(f *pflag.Flag) {
		variable := f.Usage[strings.LastIndex(f.Usage, "(")+1 : len(f.Usage)-1]
		fmt.Fprintf(&b, "| `--%s` | `%s` | %s | %s |\n", f.Name, variable, byDefault(f), meaning(f.Usage))
	})
	switch {
	case b.String() == string(page):
	case *rewrite:
		if err := os.WriteFile(settingsPath, []byte(b.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("%s is not what the code says; go test ./cmd/pawl -run Settings -rewrite", settingsPath)
	}
}

// withoutFlag describes the settings that have no flag, because every user of the machine could read a flag.
var withoutFlag = map[string]string{
	"cluster_key": "the cluster keys themselves, comma separated; in place of the file `cluster.key`",
	"secret_key":  "the keys for secrets themselves, comma separated; in place of `secret_key_file`",
}

func byDefault(f *pflag.Flag) string {
	if f.DefValue == "" {
		return ""
	}
	return "`" + f.DefValue + "`"
}

// meaning returns a flag's usage without the trailing environment variable.
func meaning(usage string) string {
	text, _, _ := strings.Cut(usage, " (PAWL_")
	return text
}
