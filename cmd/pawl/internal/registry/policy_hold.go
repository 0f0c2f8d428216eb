package registry

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// maxHoldSeconds is the longest hold that a cluster accepts.
const maxHoldSeconds = 366 * 86_400

// keepKeysFeature must be checked before a request with keep_keys, which an older node would ignore.
const keepKeysFeature = "keep_keys"

func newPolicyOpen(g *cli.Globals) *cobra.Command {
	var duration, reason string
	c := &cobra.Command{
		Use: "open NAME", Short: "Open a circuit breaker manually: put one key or all keys on hold",
		Long: `Put one key or all keys of a policy on hold. A hold works like an open circuit
breaker that never probes: running work continues, and other work waits without
using attempts. With "whileOpen: FAIL", tasks fail instead of waiting.

A hold works on every policy, and survives changes of the policy. It lasts until
"pawl policy close", or for the time given with --for.`,
		Example: "  pawl policy open mail_provider --key eu --for 2h --reason 'provider maintenance'", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			seconds, err := cli.ParseAge(duration)
			if err != nil || seconds == 0 && cmd.Flags().Changed("for") || seconds > maxHoldSeconds {
				return cli.Usagef("for: %q is not valid; use a duration of up to 366 days, such as 90s, 30m, 2h or 1d", duration)
			}
			req := &apiv1.OpenPolicyRequest{Name: args[0], Key: cli.KeyFlag(cmd), HoldMillis: seconds * 1000, Reason: reason}
			return g.Change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Policies().Open(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, holdEffect(req))
			})
		},
	}
	c.Flags().String("key", "", "key to put on hold; without it, all keys")
	c.Flags().StringVar(&duration, "for", "", "end the hold after this time, such as 30m or 2h")
	c.Flags().StringVar(&reason, "reason", "", "reason for the hold, shown to everyone who asks why work is waiting")
	return cli.WithDryRun(c)
}

func newPolicyClose(g *cli.Globals) *cobra.Command {
	var reason string
	var keepKeys bool
	c := &cobra.Command{
		Use: "close NAME", Short: "Close a circuit breaker manually, and end a hold or a Retry-After pause",
		Example: "  pawl policy close mail_provider --key eu\n  pawl policy close mail_provider --keep-keys", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.ClosePolicyRequest{Name: args[0], Key: cli.KeyFlag(cmd), Reason: reason, KeepKeys: keepKeys}
			if keepKeys && req.Key != nil {
				return cli.Usagef("keep-keys: cannot be combined with --key")
			}
			return g.Change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				if err := cli.RequireFeature(ctx, c, keepKeys, keepKeysFeature, "keep-keys"); err != nil {
					return err
				}
				res, err := c.Policies().Close(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, "released "+released(req))
			})
		},
	}
	c.Flags().String("key", "", "key to release; without it, all keys, including those with their own holds")
	c.Flags().BoolVar(&keepKeys, "keep-keys", false, "end only the hold of all keys, and keep the holds and breakers of single keys")
	c.Flags().StringVar(&reason, "reason", "", "reason for the release")
	return cli.WithDryRun(c)
}

// released names what a request releases.
func released(req *apiv1.ClosePolicyRequest) string {
	if req.KeepKeys {
		return "policy " + req.Name + ", except for keys with their own hold or open breaker"
	}
	return keysOf(req.Name, req.Key)
}

// keysOf names one key of a policy, or all keys if key is nil.
func keysOf(policy string, key *string) string {
	if key == nil {
		return "all keys of policy " + policy
	}
	return "key " + cli.KeyText(*key) + " of policy " + policy
}

func holdEffect(req *apiv1.OpenPolicyRequest) string {
	if req.HoldMillis == 0 {
		return "put " + keysOf(req.Name, req.Key) + " on hold until it is closed"
	}
	return "put " + keysOf(req.Name, req.Key) + " on hold for " + durationText(time.Duration(req.HoldMillis)*time.Millisecond)
}

// durationText omits the zero units at the end of a duration: 2h instead of 2h0m0s.
func durationText(d time.Duration) string {
	switch {
	case d%time.Hour == 0:
		return fmt.Sprintf("%dh", d/time.Hour)
	case d%time.Minute == 0:
		return fmt.Sprintf("%dm", d/time.Minute)
	}
	return d.String()
}

func wouldOpen(ctx context.Context, c *pawl.Client, req *apiv1.OpenPolicyRequest) (string, error) {
	hold := &fsm.HoldKey{Policy: req.Name, Key: req.GetKey(), AllKeys: req.Key == nil, Millis: fsm.Millis(req.HoldMillis), Reason: req.Reason}
	if err := cli.WellFormed(hold); err != nil {
		return "", err
	}
	usage, err := usageOfKeys(ctx, c, req.Name, req.Key)
	return holdEffect(req) + usage, err
}

func wouldClose(ctx context.Context, c *pawl.Client, req *apiv1.ClosePolicyRequest) (string, error) {
	if err := cli.RequireFeature(ctx, c, req.KeepKeys, keepKeysFeature, "keep-keys"); err != nil {
		return "", err
	}
	usage, err := usageOfKeys(ctx, c, req.Name, req.Key)
	if req.Key == nil && !req.KeepKeys {
		usage += ", including any key with its own hold"
	}
	return "release " + released(req) + usage, err
}

// usageOfKeys describes the open work of one key, or of all keys if key is nil.
func usageOfKeys(ctx context.Context, c *pawl.Client, policy string, key *string) (string, error) {
	const format = " (%d running, %d waiting)"
	if key == nil {
		res, err := c.Policies().Get(ctx, &apiv1.GetPolicyRequest{Name: policy})
		usage := res.GetPolicy().GetUsage()
		return fmt.Sprintf(format, usage.GetRunning(), usage.GetWaiting()), err
	}
	res, err := c.Policies().ListKeys(ctx, &apiv1.ListPolicyKeysRequest{Name: policy, Key: key})
	if len(res.GetKeys()) == 0 {
		return "", err
	}
	return fmt.Sprintf(format, res.Keys[0].Running, res.Keys[0].Waiting), nil
}
