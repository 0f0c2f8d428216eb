package registry

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// NewPolicy returns the command "pawl policy".
func NewPolicy(g *cli.Globals) *cobra.Command {
	c := cli.NewGroup("policy", "Manage limits by key, fairness, circuit breakers and start rules",
		"  pawl definition apply policies.yaml\n  pawl policy keys tenants", nil,
		newPolicyList(g), newPolicyGet(g), newPolicyKeys(g), newPolicySet(g), newPolicyOpen(g), newPolicyClose(g),
		newHistory(g, def.ShapePolicy), newRollback(g, def.ShapePolicy), newPolicyDelete(g))
	c.Long = `A policy holds the concurrency and rate limits by key, the fairness, the circuit
breaker and the start rules of some task types or workflows. Register one with
"pawl definition apply". Every change applies to open work too.`
	return c
}

func newPolicyList(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List policies with their running and waiting work", Aliases: []string{"ls"},
		Example: "  pawl policy list -o json", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Policies().List(ctx, &apiv1.ListPoliciesRequest{})
				if err != nil {
					return err
				}
				if g.Answer = res; g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				rows := [][]string{{"POLICY", "REVISION", "RUNNING", "WAITING", "STATUS", "APPLIES TO", "RULES"}}
				for _, p := range res.Policies {
					rows = append(rows, []string{p.Name, fmt.Sprint(p.Revision), fmt.Sprint(p.Usage.GetRunning()), fmt.Sprint(p.Usage.GetWaiting()),
						policyStatus(ctx, c, p), cli.CutLine(strings.Join(slices.Concat(p.TaskTypes, p.Workflows), ", "), maxTargetsWidth), strings.Join(p.Rules, ", ")})
				}
				return cli.PrintFitted(cmd.OutOrStdout(), rows, "REVISION", "APPLIES TO")
			})
		},
	}
}

// maxTargetsWidth leaves space for the rules of a policy that has many task types.
const maxTargetsWidth = 40

func policyStatus(ctx context.Context, c *pawl.Client, p *apiv1.Policy) string {
	if p.Hold != nil {
		return "on hold"
	}
	held, err := heldKeys(ctx, c, p)
	switch open := int(p.Usage.GetOpenBreakers()); {
	case held != "" && open > 0:
		return held + ", " + cli.Count(open, "open breaker")
	case held != "":
		return held
	case open > 0:
		return cli.Count(open, "open breaker")
	case p.Recounting:
		return "recounting"
	case err != nil: // Listing keys needs another permission than listing policies.
		return "keys not checked"
	}
	return "active"
}

// heldKeys describes how many keys of a policy are on hold. It returns "" if there are none.
func heldKeys(ctx context.Context, c *pawl.Client, p *apiv1.Policy) (string, error) {
	if p.Usage.GetKeys() == 0 {
		return "", nil
	}
	// The server lists keys with a hold before keys that only have work.
	res, err := c.Policies().ListKeys(ctx, &apiv1.ListPolicyKeysRequest{Name: p.Name, Limit: fsm.MaxPolicyKeys})
	held := len(slices.DeleteFunc(res.GetKeys(), func(k *apiv1.PolicyKey) bool { return k.Blocked != fsm.WhyHold }))
	switch held {
	case 0:
		return "", err
	case fsm.MaxPolicyKeys:
		return "at least " + cli.Count(held, "key") + " on hold", nil
	}
	return cli.Count(held, "key") + " on hold", nil
}

func newPolicyGet(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "get NAME", Short: "Show a policy as it was registered",
		Example: "  pawl policy get tenants > tenants.json\n  pawl policy get tenants -o json", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Policies().Get(ctx, &apiv1.GetPolicyRequest{Name: args[0]})
				if err != nil {
					return err
				}
				return cli.PrintSource(g, cmd, res, res.Policy.Source)
			})
		},
	}
}

func newPolicyDelete(g *cli.Globals) *cobra.Command {
	var reason string
	c := &cobra.Command{
		Use: "delete NAME", Short: "Delete a policy and release the work that waits for it",
		Long: `Delete a policy and its holds, and release the work that waits for it. The
revisions are kept, so "pawl policy rollback" can restore the policy.`,
		Example: "  pawl policy delete tenants --dry-run\n  pawl policy delete tenants --reason 'replaced by plans'", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Policies().Delete(ctx, &apiv1.DeletePolicyRequest{Name: args[0], Reason: reason, DryRun: cli.IsDryRun(cmd)})
				if err != nil {
					return err
				}
				if cli.IsDryRun(cmd) {
					return printPreviews(g, cmd, previewOfDeletion(Document{Shape: def.ShapePolicy, Name: args[0]}, res.Revision, res.Preview))
				}
				return cli.PrintResult(g, cmd, res, "deleted")
			})
		},
	}
	c.Flags().StringVar(&reason, "reason", "", revisionReasonUsage)
	return cli.WithDryRun(c)
}

func newPolicyKeys(g *cli.Globals) *cobra.Command {
	var limit int32
	c := &cobra.Command{
		Use: "keys NAME", Short: "Show the running and waiting work of each key, and why it waits",
		Long: `Show the keys of a policy that have open work, a hold, or a recent lease or
result. Blocked keys come first, and then the busiest. Work whose key has no
value shares the empty key, which is shown as "". Select it with --key '""'.`,
		Example: "  pawl policy keys tenants\n  pawl policy keys tenants --key acme -o json", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Policies().ListKeys(ctx, &apiv1.ListPolicyKeysRequest{Name: args[0], Key: cli.KeyFlag(cmd), Limit: limit})
				if err != nil {
					return err
				}
				if g.Answer = res; g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				if res.More {
					defer fmt.Fprintln(cmd.ErrOrStderr(), "the policy has more keys; raise --limit, or select one with --key")
				}
				return printPolicyKeys(cmd.OutOrStdout(), res.Keys)
			})
		},
	}
	c.Flags().String("key", "", "show only this key, even if it is idle")
	c.Flags().Int32Var(&limit, "limit", 100, "maximum number of keys, at most 1000")
	return c
}

func printPolicyKeys(out io.Writer, keys []*apiv1.PolicyKey) error {
	rows := [][]string{{"KEY", "RUNNING", "WAITING", "OLDEST", "LIMITS", "STATUS"}}
	for _, k := range keys {
		oldest := (time.Duration(k.OldestWaitingMillis) * time.Millisecond).Truncate(time.Second)
		rows = append(rows, []string{cli.KeyText(k.Key), fmt.Sprint(k.Running), fmt.Sprint(k.Waiting), cli.TextOrDash(k.Waiting > 0, oldest.String()),
			keyLimitsText(k), keyStatus(k)})
	}
	return cli.PrintFitted(out, rows, "LIMITS", "OLDEST")
}

func keyLimitsText(k *apiv1.PolicyKey) string {
	var parts []string
	if k.Concurrency >= 0 {
		parts = append(parts, fmt.Sprint(k.Concurrency, " at a time"))
	}
	if k.Reserve > 0 {
		parts = append(parts, fmt.Sprintf("%d of %d units per %ds", k.UnitsUsed, k.Rate, k.RateSeconds))
	} else if k.Rate > 0 {
		parts = append(parts, fmt.Sprintf("%d per %ds", k.Rate, k.RateSeconds))
	}
	if k.Weight > 1 {
		parts = append(parts, fmt.Sprint("weight ", k.Weight))
	}
	return cli.TextOrDash(parts != nil, strings.Join(parts, ", "))
}

// keyStatus explains why a key is blocked, and describes its circuit breaker.
func keyStatus(k *apiv1.PolicyKey) string {
	remaining, failed := "", fmt.Sprintf("%d of %d failed", k.Failures, k.Results)
	if k.Until != nil {
		remaining = " for " + durationText(max(time.Second, time.Until(k.Until.AsTime()).Round(time.Second)))
	}
	switch {
	case k.Blocked == fsm.WhyHold:
		return "on hold" + remaining + holdText(k.Hold)
	case k.Breaker == apiv1.PolicyKey_OPEN:
		return "breaker open" + remaining + ", " + failed
	case k.Blocked == fsm.WhyRetryAfter:
		return "paused by Retry-After" + remaining
	case k.Breaker == apiv1.PolicyKey_HALF_OPEN:
		return "breaker half-open, probing"
	case k.Blocked == fsm.WhyLimit:
		return "at its concurrency limit"
	case k.Blocked == fsm.WhyRate:
		return "at its rate limit" + remaining
	case k.Blocked == fsm.WhyDebounce:
		return "debouncing" + remaining
	case k.Blocked != "":
		return k.Blocked + remaining
	case k.Failures > 0:
		return "breaker closed, " + failed
	}
	return "active"
}

// holdText names the author and the reason of a hold, which may be nil.
func holdText(h *apiv1.PolicyHold) (text string) {
	if h.GetReason() != "" {
		text = ": " + h.Reason
	}
	if h.GetBy() != "" {
		text += " (" + h.By + ")"
	}
	return text
}

// PolicyKeyOffers returns the blocked and the busiest keys of the policy on the command line.
func PolicyKeyOffers(ctx context.Context, c *pawl.Client, q *cli.CompletionRequest) []string {
	res, _ := c.Policies().ListKeys(ctx, &apiv1.ListPolicyKeysRequest{Name: strings.Join(q.Args, ""), Limit: cli.MaxOffers})
	return cli.Distinct(res.GetKeys(), func(k *apiv1.PolicyKey) string { return cli.InLine(k.Key) })
}
