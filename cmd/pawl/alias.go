package main

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
)

// flagAliases maps the conventional name of a flag to its released name.
var flagAliases = map[string]string{
	"bootstrap-expect": "expect",
	"correlation-id":   "correlation",
	"data-dir":         "data",
	"failover-after":   "take-over",
	"faults":           "nemesis",
	"idempotency-key":  "key",
	"max-age":          "age",
	"max-count":        "number",
	"max-memory":       "footprint",
	"max-size":         "bytes",
	"max-wait":         "patience",
}

// commandAliases maps the path of a command to its conventional name.
var commandAliases = map[string]string{
	"cluster transfer":          "transfer-leadership",
	"execution reset-callbacks": "end-delays",
	"execution trace":           "interventions",
	"execution why":             "explain",
	"listener drop":             "discard",
	"retention remove":          "delete",
}

// attachAliases adds the aliases to a command and its subcommands, and names them in the help.
func attachAliases(c *cobra.Command) {
	for _, child := range c.Commands() {
		attachAliases(child)
	}
	if alias, ok := commandAliases[cli.PathOf(c)]; ok {
		c.Aliases = append(c.Aliases, alias)
	}
	own := map[string]string{}
	for alias, name := range flagAliases {
		if f := c.Flags().Lookup(name); f != nil && c.Flags().Lookup(alias) == nil && cli.NounOf(c) != "policy" { // its --key is no idempotency key
			own[alias] = name
			text, _, _ := strings.Cut(f.Usage, " (PAWL_")
			f.Usage = text + "; alias --" + alias + f.Usage[len(text):]
		}
	}
	c.Flags().SetNormalizeFunc(func(_ *pflag.FlagSet, typed string) pflag.NormalizedName {
		if name, ok := own[typed]; ok {
			return pflag.NormalizedName(name)
		}
		return pflag.NormalizedName(typed)
	})
}
