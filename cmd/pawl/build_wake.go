package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// defaultMaxInvocations applies to a build that has no waker yet.
const defaultMaxInvocations = 10

func newBuildWake(g *globals) *cobra.Command {
	req, off := new(apiv1.SetWakerRequest), false
	c := &cobra.Command{
		Use: "wake BUILD", Short: "Let the leader start the serverless workers of a build",
		Long: `Call the endpoint of a build once, so that it registers, and then store it.
The leader calls it whenever the build has runnable tasks and no free worker.
The URL must always address this build. Repeat the command to end a backoff.`,
		Example: "  pawl build wake shop/4f2a --sink webhook:shop-4f2a --max 20\n  pawl build wake shop/4f2a --off", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if off == (req.Sink != "") {
				return usagef("pass either --sink webhook:INTEGRATION or --off")
			}
			if cmd.Flags().Changed("max") && req.Max < 1 {
				return usagef("max: must be at least 1; use --off to stop waking the build")
			}
			req.Name, req.DryRun = args[0], isDryRun(cmd)
			return g.callBuilds(cmd, func(ctx context.Context, c *pawl.Client) error {
				if req.Max == 0 && !off {
					stored, err := c.Builds().Get(ctx, &apiv1.GetBuildRequest{Name: req.Name})
					if err != nil && !errors.Is(err, pawl.ErrNotFound) {
						return err
					}
					req.Max = cmp.Or(stored.GetBuild().GetWaker().GetMax(), defaultMaxInvocations)
				}
				effect := fmt.Sprintf("wake %s through %s, up to %d at a time", req.Name, req.Sink, req.Max)
				if off {
					effect = "stop waking " + req.Name
				}
				res, err := c.Builds().SetWaker(ctx, req)
				if err != nil {
					return err
				}
				if req.DryRun {
					return printDryRun(g, cmd, effect)
				}
				return done(g, cmd, res, "the leader will "+effect)
			})
		},
	}
	c.Flags().StringVar(&req.Sink, "sink", "", "the endpoint, as webhook:INTEGRATION or webhook:INTEGRATION:PATH")
	c.Flags().Int32Var(&req.Max, "max", 0, "maximum number of concurrent invocations, up to 256; the default is the stored maximum, or else 10")
	c.Flags().BoolVar(&off, "off", false, "stop waking the build; running invocations finish")
	return withDryRun(c)
}

// printWakers prints a table of the serverless builds, if there are any, followed by their problems.
func printWakers(out io.Writer, builds []*apiv1.Build) error {
	builds = slices.DeleteFunc(slices.Clone(builds), func(b *apiv1.Build) bool { return b.Waker == nil })
	if len(builds) == 0 {
		return nil
	}
	fmt.Fprintln(out)
	t, problems := newTable(out, "SERVERLESS BUILD", "SINK", "INVOCATIONS", "MAX", "WAKER"), ""
	for _, b := range builds {
		w, status := b.Waker, "ok"
		if w.StatusUnknown {
			status = "unknown"
		} else if w.Problem != "" {
			status = "failing"
			problems += fmt.Sprintf("\n%s: %s\nto test the endpoint, run \"pawl build wake %[1]s --sink %[3]s\"\n", b.Name, inLine(w.Problem), inLine(w.Sink))
		}
		t.row(b.Name, w.Sink, limited(!w.StatusUnknown, fmt.Sprint(w.Invocations)), fmt.Sprint(w.Max), status)
	}
	if err := t.flush(); err != nil {
		return err
	}
	_, err := io.WriteString(out, problems)
	return err
}
