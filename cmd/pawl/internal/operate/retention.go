package operate

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/work"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// NewRetention returns the command "pawl retention".
func NewRetention(g *cli.Globals) *cobra.Command {
	return cli.NewGroup("retention", "Manage how long finished executions are kept",
		"  pawl retention set --age 90d\n  pawl retention set --definition order --status FAILED --age 1y --dry-run", nil,
		newRetentionList(g), newRetentionSet(g), newRetentionRemove(g), newRetentionMemory(g), newRetentionErase(g))
}

func newRetentionList(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the retention rules and the in-memory retention", Aliases: []string{"ls"}, Example: "  pawl retention list", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Retention().List(ctx, &apiv1.ListRetentionRequest{})
				if err != nil {
					return err
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				t := cli.NewTable(cmd.OutOrStdout(), "DEFINITION", "STATUS", "AGE", "NUMBER", "BYTES")
				all := false
				for _, r := range res.Rules {
					all = all || r.Definition == "" && r.Status == 0
					t.Row(orAll(r.Definition), statusOrAll(r.Status), cli.AgeText(r.AgeSeconds), limitText(r.Number, strconv.FormatUint(r.Number, 10)), limitText(r.Bytes, cli.SizeText(r.Bytes)))
				}
				if !all {
					t.Row(orAll(""), statusOrAll(0), "30d", "any", "any")
				}
				if err := t.Flush(); err != nil {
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
		return 0, cli.Usagef("status: %q is not a final status; use COMPLETED, FAILED, TIMED_OUT or TERMINATED", r.status)
	}
	return s, nil
}

// told describes the executions that a change expires, and whether the change was saved.
func (r *rule) told(executions, bytes uint64, incomplete bool) string {
	what := "expires no archived executions now"
	if executions > 0 {
		what = fmt.Sprintf("expires %s, about %s", cli.Count(int(executions), "execution"), cli.SizeText(bytes))
	}
	if incomplete {
		what += ", not counting the history that this node is missing"
	}
	if r.dry {
		return "the change " + what
	}
	return "saved; the change " + what
}

func newRetentionSet(g *cli.Globals) *cobra.Command {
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
		Example: "  pawl retention set --age 90d\n  pawl retention set --definition order --status FAILED --age 0 --number 10000 --dry-run", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			status, err := r.ended()
			if err != nil {
				return err
			}
			if age == "" && size == "" && number == 0 {
				return cli.Usagef("pass at least one of --age, --number and --bytes; --age 0 keeps executions forever")
			}
			seconds, err := cli.ParseAge(age)
			if err != nil {
				return err
			}
			bytes, err := cli.ParseSize(size)
			if err != nil {
				return err
			}
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				work.WarnOfUnknownDefinition(ctx, cmd, c, r.definition)
				res, err := c.Retention().Set(ctx, &apiv1.SetRetentionRequest{DryRun: r.dry,
					Rule: &apiv1.RetentionRule{Definition: r.definition, Status: status, AgeSeconds: seconds, Number: number, Bytes: bytes}})
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, r.told(res.Executions, res.Bytes, res.Incomplete))
			})
		},
	}
	r.flags(c)
	c.Flags().StringVar(&age, "age", "", "maximum age, such as 12h, 30d or 1y; 0 means forever")
	c.Flags().Uint64Var(&number, "number", 0, "maximum number of executions; the newest are kept")
	c.Flags().StringVar(&size, "bytes", "", "maximum disk space per node, such as 10GiB; the newest executions are kept")
	return c
}

func newRetentionRemove(g *cli.Globals) *cobra.Command {
	var r rule
	c := &cobra.Command{
		Use: "remove", Short: "Remove a retention rule", Aliases: []string{"rm"}, Example: "  pawl retention remove --definition order", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			status, err := r.ended()
			if err != nil {
				return err
			}
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Retention().Remove(ctx, &apiv1.RemoveRetentionRequest{Definition: r.definition, Status: status, DryRun: r.dry})
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, r.told(res.Executions, res.Bytes, res.Incomplete))
			})
		},
	}
	r.flags(c)
	return c
}

func newRetentionMemory(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "memory TIME", Short: "Set how long finished executions stay in memory",
		Long: `Set how long finished executions stay in memory before they are archived, from
1s to 24h. 0 restores the default of 5m. Executions in memory are read and
retried without disk access. When many executions wait to be archived, the
oldest are archived sooner; docs/retention.md has the thresholds.`,
		Example: "  pawl retention memory 1m", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			stay, err := time.ParseDuration(args[0])
			if err != nil || stay != 0 && (stay < time.Second || stay > 24*time.Hour) {
				return cli.Usagef("memory: %q is not allowed; use 1s to 24h, or 0 for the default of 5m", args[0])
			}
			req := &apiv1.SetMemoryRequest{Seconds: cli.WholeSeconds(stay)}
			return g.Change(cmd, effectOnCluster, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Retention().SetMemory(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, "set")
			})
		},
	})
}
