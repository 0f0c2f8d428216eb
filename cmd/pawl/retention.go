package main

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

func newRetention(g *globals) *cobra.Command {
	return group("retention", "Manage how long finished executions are kept",
		"  pawl retention set --age 90d\n  pawl retention set --definition order --status FAILED --age 1y --dry-run", nil,
		newRetentionList(g), newRetentionSet(g), newRetentionRemove(g), newRetentionMemory(g), newRetentionErase(g))
}

func newRetentionList(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the retention rules and the in-memory retention", Aliases: []string{"ls"}, Example: "  pawl retention list", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Retention().List(ctx, &apiv1.ListRetentionRequest{})
				if err != nil {
					return err
				}
				if g.json() {
					return printJSON(cmd, res)
				}
				t := newTable(cmd.OutOrStdout(), "DEFINITION", "STATUS", "AGE", "NUMBER", "BYTES")
				all := false
				for _, r := range res.Rules {
					all = all || r.Definition == "" && r.Status == 0
					t.row(orAll(r.Definition), statusOrAll(r.Status), ageText(r.AgeSeconds), limitText(r.Number, strconv.FormatUint(r.Number, 10)), limitText(r.Bytes, sizeText(r.Bytes)))
				}
				if !all {
					t.row(orAll(""), statusOrAll(0), "30d", "any", "any")
				}
				if err := t.flush(); err != nil {
					return err
				}
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "\nfinished executions stay in memory for %s\n", time.Duration(res.MemorySeconds)*time.Second)
				return err
			})
		},
	}
}

func orAll(name string) string {
	if name == "" {
		return "(all)"
	}
	return name
}

func statusOrAll(s apiv1.Execution_Status) string {
	if s == apiv1.Execution_STATUS_UNSPECIFIED {
		return "(all)"
	}
	return s.String()
}

func limitText(n uint64, text string) string {
	if n == 0 {
		return "any"
	}
	return text
}

// rule holds the flags that select a retention rule.
type rule struct {
	definition, status string
	dry                bool
}

func (r *rule) flags(c *cobra.Command) {
	c.Flags().StringVar(&r.definition, "definition", "", "apply the rule only to this definition")
	c.Flags().StringVar(&r.status, "status", "", "apply the rule only to this final status: COMPLETED, FAILED, TIMED_OUT or TERMINATED")
	c.Flags().BoolVar(&r.dry, "dry-run", false, "show how many executions would expire, without making the change")
}

func (r *rule) ended() (apiv1.Execution_Status, error) {
	if r.status == "" {
		return 0, nil
	}
	s := apiv1.Execution_Status(apiv1.Execution_Status_value[strings.ToUpper(r.status)])
	if s < apiv1.Execution_COMPLETED {
		return 0, usagef("status: %q is not a final status; use COMPLETED, FAILED, TIMED_OUT or TERMINATED", r.status)
	}
	return s, nil
}

// told describes the executions that a change expires, and whether the change was saved.
func (r *rule) told(executions, bytes uint64, incomplete bool) string {
	what := "expires no archived executions now"
	if executions > 0 {
		what = fmt.Sprintf("expires %s, about %s", count(int(executions), "execution"), sizeText(bytes))
	}
	if incomplete {
		what += ", not counting the history that this node is missing"
	}
	if r.dry {
		return "the change " + what
	}
	return "saved; the change " + what
}

func newRetentionSet(g *globals) *cobra.Command {
	var r rule
	var age, size string
	var number uint64
	c := &cobra.Command{
		Use: "set", Short: "Set a retention rule for finished executions",
		Long: `Limit finished executions by age, by number, and by disk space per node. An
omitted limit is unlimited. The most specific rule applies: definition and
status, then definition, then status, then the rule for all executions. Without
a rule, executions are kept for 30 days.

Expired executions are deleted permanently. Use --dry-run to see how many would
expire.`,
		Example: "  pawl retention set --age 90d\n  pawl retention set --definition order --status FAILED --age 0 --number 10000 --dry-run", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			status, err := r.ended()
			if err != nil {
				return err
			}
			if age == "" && size == "" && number == 0 {
				return usagef("pass at least one of --age, --number and --bytes; --age 0 keeps executions forever")
			}
			seconds, err := parseAge(age)
			if err != nil {
				return err
			}
			bytes, err := parseSize(size)
			if err != nil {
				return err
			}
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				warnOfUnknownDefinition(ctx, cmd, c, r.definition)
				res, err := c.Retention().Set(ctx, &apiv1.SetRetentionRequest{DryRun: r.dry,
					Rule: &apiv1.RetentionRule{Definition: r.definition, Status: status, AgeSeconds: seconds, Number: number, Bytes: bytes}})
				if err != nil {
					return err
				}
				return done(g, cmd, res, r.told(res.Executions, res.Bytes, res.Incomplete))
			})
		},
	}
	r.flags(c)
	c.Flags().StringVar(&age, "age", "", "maximum age, such as 12h, 30d or 1y; 0 means forever")
	c.Flags().Uint64Var(&number, "number", 0, "maximum number of executions; the newest are kept")
	c.Flags().StringVar(&size, "bytes", "", "maximum disk space per node, such as 10GiB; the newest executions are kept")
	return c
}

func newRetentionRemove(g *globals) *cobra.Command {
	var r rule
	c := &cobra.Command{
		Use: "remove", Short: "Remove a retention rule", Aliases: []string{"rm"}, Example: "  pawl retention remove --definition order", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			status, err := r.ended()
			if err != nil {
				return err
			}
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Retention().Remove(ctx, &apiv1.RemoveRetentionRequest{Definition: r.definition, Status: status, DryRun: r.dry})
				if err != nil {
					return err
				}
				return done(g, cmd, res, r.told(res.Executions, res.Bytes, res.Incomplete))
			})
		},
	}
	r.flags(c)
	return c
}

func newRetentionMemory(g *globals) *cobra.Command {
	return withDryRun(&cobra.Command{
		Use: "memory TIME", Short: "Set how long finished executions stay in memory",
		Long: `Set how long finished executions stay in memory before they are archived, from
1s to 24h. 0 restores the default of 5m. Executions in memory are read and
retried without disk access. When many executions wait to be archived, the
oldest are archived sooner; docs/retention.md has the thresholds.`,
		Example: "  pawl retention memory 1m", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			stay, err := time.ParseDuration(args[0])
			if err != nil || stay != 0 && (stay < time.Second || stay > 24*time.Hour) {
				return usagef("memory: %q is not allowed; use 1s to 24h, or 0 for the default of 5m", args[0])
			}
			req := &apiv1.SetMemoryRequest{Seconds: wholeSeconds(stay)}
			return g.change(cmd, effectOnCluster, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Retention().SetMemory(ctx, req)
				if err != nil {
					return err
				}
				return done(g, cmd, res, "set")
			})
		},
	})
}

// ages are the age units that are longer than those of time.ParseDuration.
var ages = []struct {
	unit    string
	seconds int64
}{{"y", 365 * 86_400}, {"w", 7 * 86_400}, {"d", 86_400}}

// parseAge returns an age in seconds. An empty text or 0 means no limit.
func parseAge(text string) (int64, error) {
	if text == "" || text == "0" {
		return 0, nil
	}
	for _, u := range ages {
		if n, err := strconv.ParseInt(strings.TrimSuffix(text, u.unit), 10, 64); strings.HasSuffix(text, u.unit) && err == nil && n > 0 && n <= math.MaxInt32/366 {
			return n * u.seconds, nil
		}
	}
	if d, err := time.ParseDuration(text); err == nil && d > 0 {
		return wholeSeconds(d), nil
	}
	return 0, usagef("age: %q is not a duration; use a value such as 90m, 12h, 30d, 8w or 1y, or 0 for forever", text)
}

func ageText(seconds int64) string {
	switch {
	case seconds == 0:
		return "any"
	case seconds%86_400 == 0:
		return strconv.FormatInt(seconds/86_400, 10) + "d"
	}
	return (time.Duration(seconds) * time.Second).String()
}

// sizes are the units of bytes, the largest first.
var sizes = []struct {
	unit  string
	bytes float64
}{{"TiB", 1 << 40}, {"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}, {"TB", 1e12}, {"GB", 1e9}, {"MB", 1e6}, {"KB", 1e3}, {"kB", 1e3}, {"B", 1}}

func parseSize(text string) (uint64, error) {
	if text == "" {
		return 0, nil
	}
	number, unit := text, 1.0
	for _, u := range sizes {
		if rest, ok := strings.CutSuffix(text, u.unit); ok {
			number, unit = rest, u.bytes
			break
		}
	}
	n, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if err != nil || !(n*unit >= 1) || n*unit >= 1<<63 {
		return 0, usagef("bytes: %q is not a size; use a value such as 500MB, 10GiB or 1.5TiB", text)
	}
	return uint64(n * unit), nil
}

func sizeText(bytes uint64) string {
	for _, u := range sizes[:4] {
		if float64(bytes) >= u.bytes {
			return strconv.FormatFloat(math.Round(float64(bytes)/u.bytes*10)/10, 'f', -1, 64) + " " + u.unit
		}
	}
	return strconv.FormatUint(bytes, 10) + " B"
}
