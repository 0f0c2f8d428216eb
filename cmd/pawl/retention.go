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
	return group("retention", "How long executions that have ended are kept",
		"  pawl retention set --age 90d\n  pawl retention set --definition order --status FAILED --age 1y --dry-run", nil,
		newRetentionList(g), newRetentionSet(g), newRetentionRemove(g), newRetentionMemory(g), newRetentionErase(g))
}

func newRetentionList(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the rules, and how long executions stay in memory", Aliases: []string{"ls"}, Example: "  pawl retention list", Args: noArgs,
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
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "\nin memory for %s after their end\n", time.Duration(res.MemorySeconds)*time.Second)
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

// rule has the flags that say what a rule is for.
type rule struct {
	definition, status string
	dry                bool
}

func (r *rule) flags(c *cobra.Command) {
	c.Flags().StringVar(&r.definition, "definition", "", "only executions of this definition")
	c.Flags().StringVar(&r.status, "status", "", "only those that ended so: COMPLETED, FAILED, TIMED_OUT or TERMINATED")
	c.Flags().BoolVar(&r.dry, "dry-run", false, "only tell what would be let go")
}

func (r *rule) ended() (apiv1.Execution_Status, error) {
	if r.status == "" {
		return 0, nil
	}
	s := apiv1.Execution_Status(apiv1.Execution_Status_value[strings.ToUpper(r.status)])
	if s < apiv1.Execution_COMPLETED {
		return 0, usagef("status: %q is none with which executions end; COMPLETED, FAILED, TIMED_OUT and TERMINATED are", r.status)
	}
	return s, nil
}

// told says what a change lets go of, and what has become of it.
func (r *rule) told(executions, bytes uint64, position string, incomplete bool) string {
	what := "lets go of nothing now"
	if executions > 0 {
		what = fmt.Sprintf("lets go of %s, about %s", count(int(executions), "execution"), sizeText(bytes))
	}
	if incomplete {
		what += ", not counting the history that this node lacks"
	}
	if r.dry {
		return "it " + what
	}
	return "set at " + position + "; it " + what
}

func newRetentionSet(g *globals) *cobra.Command {
	var r rule
	var age, size string
	var number uint64
	c := &cobra.Command{
		Use: "set", Short: "Say how long executions are kept once they have left memory",
		Long: `Say how long executions are kept after they have finished: by age, by number, and by what they take
on the disk of a node. What is not given has no limit. Of several rules the closest counts: that of a
definition and status, of a definition, of a status, of all. Without any, executions are kept for 30 days.

What a rule lets go of is gone for good. --dry-run says how much that is.`,
		Example: "  pawl retention set --age 90d\n  pawl retention set --definition order --status FAILED --age 0 --number 10000 --dry-run", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			status, err := r.ended()
			if err != nil {
				return err
			}
			if age == "" && size == "" && number == 0 {
				return usagef("age, number or bytes: one is needed; --age 0 keeps them for ever")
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
				return done(g, cmd, res, r.told(res.Executions, res.Bytes, res.Position, res.Incomplete))
			})
		},
	}
	r.flags(c)
	c.Flags().StringVar(&age, "age", "", "keep them for so long, such as 12h, 30d or 1y; 0 is for ever")
	c.Flags().Uint64Var(&number, "number", 0, "keep only so many, the newest")
	c.Flags().StringVar(&size, "bytes", "", "keep only the newest that take so much on the disk of a node, such as 10GiB")
	return c
}

func newRetentionRemove(g *globals) *cobra.Command {
	var r rule
	c := &cobra.Command{
		Use: "remove", Short: "Take a rule away", Aliases: []string{"rm"}, Example: "  pawl retention remove --definition order", Args: noArgs,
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
				return done(g, cmd, res, r.told(res.Executions, res.Bytes, res.Position, res.Incomplete))
			})
		},
	}
	r.flags(c)
	return c
}

func newRetentionMemory(g *globals) *cobra.Command {
	return withDryRun(&cobra.Command{
		Use: "memory TIME", Short: "Say how long executions stay in memory after their end",
		Long: `Say how long executions stay in memory after their end, from 1s to 24h; 0 is the usual 5m. There they
are read and tried again without going to the disk. When many executions wait to be archived, the oldest
are archived sooner; docs/retention.md has the thresholds.`,
		Example: "  pawl retention memory 1m", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			stay, err := time.ParseDuration(args[0])
			if err != nil || stay != 0 && (stay < time.Second || stay > 24*time.Hour) {
				return usagef("memory: %q is not allowed; 1s to 24h are, and 0 for the usual 5m", args[0])
			}
			req := &apiv1.SetMemoryRequest{Seconds: wholeSeconds(stay)}
			return g.change(cmd, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Retention().SetMemory(ctx, req)
				if err != nil {
					return err
				}
				return done(g, cmd, res, "set at "+res.Position)
			})
		},
	})
}

// ages are the units of an age that are longer than those of time.ParseDuration.
var ages = []struct {
	unit    string
	seconds int64
}{{"y", 365 * 86_400}, {"w", 7 * 86_400}, {"d", 86_400}}

// parseAge gives an age in seconds; none and 0 are for ever.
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
	return 0, usagef("age: %q is none; 90m, 12h, 30d, 8w and 1y are, and 0 is for ever", text)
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
		return 0, usagef("bytes: %q is no size; 500MB, 10GiB and 1.5TiB are", text)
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
