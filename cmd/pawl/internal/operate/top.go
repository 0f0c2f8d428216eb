package operate

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/internal/syncx"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

const (
	// topEvery is the delay between two polls of the cluster. topWithin is the timeout of one poll, and is
	// long enough to fail over from an unresponsive node.
	topEvery  = time.Second
	topWithin = 5 * time.Second
	// topResize is how often the size of the terminal is read; not every system has a signal for it.
	topResize = 200 * time.Millisecond
	// topEnter switches to the terminal's alternate screen, hides the cursor and disables line wrapping.
	topEnter = "\x1b[?1049h\x1b[?25l\x1b[?7l"
	// TopLeave restores the terminal.
	TopLeave = "\x1b[?7h\x1b[?25h\x1b[?1049l"
)

// NewTop returns the command "pawl top".
func NewTop(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "top", Short: "Monitor throughput, nodes, queues and workers",
		Long: `Show the cluster's activity and refresh it every second, until you press q or
Ctrl-C. The busiest queues and workers come first. The command needs no leader,
and fails over to another node if one dies. The queues, workers, stalls and
failures are those of the selected namespace.

If the output is redirected, it prints one snapshot. With -o json, it prints one
document with the fields cluster, activity, queues and workers.`,
		Example: "  pawl top\n  pawl top -o json | jq '.activity.samples[-1]'", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				f, err := takeFrame(ctx, c)
				if err != nil {
					return err
				}
				if g.JSON() {
					return f.printJSON(cmd)
				}
				f.stalls = f.stalls.refreshed(ctx, c)
				if out := cmd.OutOrStdout(); cli.SupportsEscapes(out) {
					return liveTop(cmd.Context(), c, cli.Unfiltered(out).(*os.File), f)
				}
				_, err = fmt.Fprintln(cmd.OutOrStdout(), strings.Join(f.Lines(math.MaxInt, math.MaxInt), "\n"))
				return err
			})
		},
	}
}

// takeFrame requests only data that a node can return without a leader.
func takeFrame(ctx context.Context, c *pawl.Client) (f TopFrame, err error) {
	if f.Cluster, err = cli.FullStatus(ctx, c); err != nil {
		return f, err
	}
	if f.Activity, err = c.Cluster().Activity(ctx, &apiv1.ActivityRequest{}); err != nil {
		return f, err
	}
	if f.Queues, err = c.Queues().List(ctx, &apiv1.ListQueuesRequest{Read: &apiv1.Read{Consistency: apiv1.Read_STALE}}); err != nil {
		return f, err
	}
	f.Workers, err = c.Workers().List(ctx, &apiv1.ListWorkersRequest{})
	f.namespace, f.taken = c.Namespace(), time.Now()
	return f, err
}

func (f TopFrame) printJSON(cmd *cobra.Command) (err error) {
	all := map[string]json.RawMessage{}
	for name, m := range map[string]proto.Message{"cluster": f.Cluster, "activity": f.Activity, "queues": f.Queues, "workers": f.Workers} {
		if all[name], err = (protojson.MarshalOptions{EmitDefaultValues: true}).Marshal(m); err != nil {
			return err
		}
	}
	return cli.PrintJSON(cmd, all)
}

// liveTop draws frames, starting with f, until ctx ends or the user presses a quit key.
func liveTop(ctx context.Context, c *pawl.Client, tty *os.File, f TopFrame) error {
	var taking sync.WaitGroup
	defer taking.Wait()
	ctx, quit := context.WithCancel(ctx)
	defer quit()
	keys := int(os.Stdin.Fd())
	if was, err := term.MakeRaw(keys); err == nil { // otherwise keys are not read, and ^C is a signal
		defer func() { _ = term.Restore(keys, was) }() // fails if the terminal is closed
		go awaitQuit(os.Stdin, quit)                   // a read cannot be cancelled: it ends with the process
	}
	fmt.Fprint(tty, topEnter)
	defer fmt.Fprint(tty, TopLeave)
	frames, first := make(chan TopFrame), f
	taking.Go(func() { takeFrames(ctx, c, first, frames) })
	for drawn := ""; ; {
		width, height, err := term.GetSize(int(tty.Fd()))
		if err != nil || width == 0 || height == 0 {
			width, height = 80, 24
		}
		if text := f.Drawing(width, height); text != drawn {
			if _, err := tty.WriteString(text); err != nil {
				return err
			}
			drawn = text
		}
		select {
		case f = <-frames:
		case <-time.After(topResize):
		case <-ctx.Done():
			return nil
		}
	}
}

// takeFrames sends the frames after f until ctx ends. If a poll fails, it sends the last frame with the error.
func takeFrames(ctx context.Context, c *pawl.Client, f TopFrame, frames chan<- TopFrame) {
	for syncx.Sleep(ctx, topEvery) {
		one, cancel := context.WithTimeout(ctx, topWithin)
		next, err := takeFrame(one, c)
		cancel()
		if f.trouble = err; err == nil {
			next.stalls = f.stalls.refreshed(ctx, c)
			f = next
		}
		select {
		case frames <- f:
		case <-ctx.Done():
			return
		}
	}
}

// awaitQuit calls quit on q, ^C or ^D, or when the terminal is closed.
func awaitQuit(keys io.Reader, quit func()) {
	defer quit()
	for key := make([]byte, 1); !strings.ContainsAny(string(key), "qQ\x03\x04"); {
		if _, err := keys.Read(key); err != nil {
			return
		}
	}
}
