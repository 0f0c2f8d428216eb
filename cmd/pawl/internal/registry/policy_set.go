package registry

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// LimitFields are the members of a policy or an override that "pawl policy set" changes. Each has a flag of that name.
var LimitFields = []string{"concurrency", "rate", "weight"}

func newPolicySet(g *cli.Globals) *cobra.Command {
	var reason string
	var unset []string
	c := &cobra.Command{
		Use: "set NAME", Short: "Change the limits of a policy, or override them for one key",
		Long: `Change the concurrency or the rate of a policy. With --key, override them or the
weight for that key only. The change creates a revision, and applies to waiting
work immediately. Running work is never interrupted. If the rate has a cost,
--rate sets its limit in units, and keeps the cost and the reserve.

The command fails if somebody else changes the policy at the same time. A later
"pawl definition apply" replaces the whole policy, including its overrides.`,
		Example: `  pawl policy set tenants --key acme --concurrency 200 --reason 'launch day' --dry-run
  pawl policy set tenants --rate 600/1m
  pawl policy set tenants --key acme --unset concurrency`,
		Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			values, err := limitValues(cmd, unset)
			if err != nil {
				return err
			}
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				current, err := c.Policies().Get(ctx, &apiv1.GetPolicyRequest{Name: args[0]})
				if err != nil {
					return err
				}
				source := withLimits([]byte(current.Policy.Source), cli.KeyFlag(cmd), values)
				res, err := c.Definitions().Apply(ctx, &apiv1.ApplyDefinitionRequest{
					Source: string(source), IfRevision: current.Policy.Revision, Reason: reason, DryRun: cli.IsDryRun(cmd),
				})
				if err != nil {
					return err
				}
				d := newDoc(def.ShapePolicy, source)
				if cli.IsDryRun(cmd) {
					return printPreviews(g, cmd, previewOfApply(d, "change "+d.title(), res))
				}
				return cli.PrintResult(g, cmd, res, revisionText(d, res.Revision, res.Unchanged))
			})
		},
	}
	c.Flags().String("key", "", "key to override; without it, the limits of all keys that have no override")
	c.Flags().Int32("concurrency", 0, "maximum number of tasks or executions at a time; 0 holds all of them")
	c.Flags().String("rate", "", "maximum number in a time window, such as 10/s, 600/1m or 5/30s")
	c.Flags().Int32("weight", 0, "share of the key in a fair policy, 1 to 1000; needs --key")
	c.Flags().StringSliceVar(&unset, "unset", nil, "remove these settings: "+strings.Join(LimitFields, ", "))
	c.Flags().StringVar(&reason, "reason", "", revisionReasonUsage)
	return cli.WithDryRun(c)
}

// limitValues returns the JSON value of each member that the flags change. The value nil removes the member.
func limitValues(cmd *cobra.Command, unset []string) (map[string][]byte, error) {
	values := map[string][]byte{}
	for _, name := range unset {
		if !slices.Contains(LimitFields, name) {
			return nil, cli.Usagef("unset: %q is not valid; use %s", name, strings.Join(LimitFields, ", "))
		}
		if values[name] = nil; cmd.Flags().Changed(name) {
			return nil, cli.Usagef("unset: %s cannot be combined with --%s", name, name)
		}
	}
	for _, name := range LimitFields {
		if cmd.Flags().Changed(name) {
			values[name] = []byte(cli.FlagText(cmd, name))
		}
	}
	if text := values["rate"]; text != nil {
		rate, ok := parseRate(string(text))
		if !ok {
			return nil, cli.Usagef("rate: %q is not valid; use a number and a window of whole seconds, such as 10/s, 600/1m or 5/30s", text)
		}
		values["rate"] = fmt.Appendf(nil, `{"limit":%d,"seconds":%d}`, rate.Limit, rate.Seconds)
	}
	if _, weight := values["weight"]; weight && cli.KeyFlag(cmd) == nil {
		return nil, cli.Usagef("weight: needs --key, because a weight compares one key with the others")
	}
	if len(values) == 0 {
		return nil, cli.Usagef("pass at least one of --concurrency, --rate, --weight and --unset")
	}
	return values, nil
}

// parseRate reads LIMIT/WINDOW. The window is a duration, a unit such as s, or a number of seconds.
func parseRate(text string) (rate def.Rate, ok bool) {
	number, window, found := strings.Cut(text, "/")
	limit, err := strconv.ParseInt(number, 10, 32)
	if err != nil || !found || window == "" {
		return rate, false
	}
	if window == "d" || window == "1d" {
		window = "24h"
	}
	for _, spelling := range []string{window, window + "s", "1" + window} {
		if d, err := time.ParseDuration(spelling); err == nil {
			return def.Rate{Limit: int32(limit), Seconds: int32(min(d/time.Second, 1<<31-1))}, d > 0 && d%time.Second == 0
		}
	}
	return rate, false
}

// withLimits returns a policy with changed limits. If key is not nil, it changes the override of that key.
func withLimits(policy []byte, key *string, values map[string][]byte) []byte {
	change := func(object []byte) []byte {
		for _, name := range LimitFields {
			if value, ok := values[name]; ok {
				if old, _ := expr.Get(object, name); value != nil && expr.KindOf(old) == expr.Map { // a rate keeps its cost and its reserve
					value = expr.Merge(old, value)
				}
				object = withMember(object, name, value)
			}
		}
		return object
	}
	if key == nil {
		return change(policy)
	}
	overrides, _ := expr.Get(policy, "overrides")
	override, _ := expr.Get(overrides, *key)
	return withMember(policy, "overrides", withMember(overrides, *key, change(override)))
}

// withMember sets or, if value is nil, removes a member of a JSON object, and keeps the order of the others.
// An object without members is nil.
func withMember(object []byte, name string, value []byte) (out []byte) {
	add := func(name string, value []byte) {
		if value != nil {
			out = append(append(expr.AppendString(append(out, ','), name), ':'), value...)
		}
	}
	for other, old := range expr.Members(object) {
		if other == name {
			old, value = value, nil
		}
		add(other, old)
	}
	if add(name, value); out == nil {
		return nil
	}
	out[0] = '{'
	return append(out, '}')
}
