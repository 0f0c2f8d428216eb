package main

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/judge"
	"github.com/pawlhq/pawl/jepsen/orders"
)

type demoFlags struct {
	executions, kills int
	keep              bool
	seed              uint64
	pace              time.Duration
	limit             time.Duration
}

func newDemo(g *globals) *cobra.Command {
	f := demoFlags{}
	c := &cobra.Command{
		Use: "demo", Short: "Demonstrate failover: run orders while leaders are killed",
		Long: `Start three server processes on loopback with data on disk, register the order
workflow, and start a worker process and the executions. While they run, kill
the leader repeatedly with SIGKILL. Finally, read every execution from each node
and compare it with the worker's own ledger. The exit code is 1 if any work was
lost or completed twice.`,
		Example: "  pawl demo\n  pawl demo --executions 1000 --kills 5 -o json", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if f.executions < 1 || f.kills < 0 {
				return usagef("--executions must be at least 1, and --kills at least 0")
			}
			return runDemo(cmd, g, f)
		},
	}
	c.Flags().IntVar(&f.executions, "executions", 200, "number of executions to start")
	c.Flags().IntVar(&f.kills, "kills", 2, "number of leaders to kill")
	c.Flags().BoolVar(&f.keep, "keep", false, "leave the cluster running and print its addresses")
	c.Flags().Uint64Var(&f.seed, "seed", 0, "random seed for the faults; 0 chooses one")
	c.Flags().DurationVar(&f.pace, "pace", 40*time.Millisecond, "interval between execution starts")
	c.Flags().DurationVar(&f.limit, "limit", 5*time.Minute, "maximum duration of the demo")
	c.AddCommand(newDemoWorker(g))
	return c
}

func runDemo(cmd *cobra.Command, g *globals, f demoFlags) error {
	if f.seed == 0 {
		f.seed = rand.Uint64()
	}
	dir, err := os.MkdirTemp("", "pawl-demo-")
	if err != nil {
		return err
	}
	servers, err := fleet.New(dir, 3, "fast")
	if err != nil {
		return err
	}
	talk, ledger := bare(cmd.ErrOrStderr()), filepath.Join(dir, "worker.ledger")
	r := &orders.Run{
		Fleet: servers, Executions: f.executions, Kills: f.kills, Pace: f.pace, Ledger: ledger, Talk: talk,
		Worker: []string{"demo", "worker", "--ledger", ledger, "--seed", fmt.Sprint(f.seed)},
		Watch: func(ctx context.Context, count func() orders.Count) {
			showProgress(ctx, talk, func() string {
				n := count()
				return fmt.Sprintf("%d started, %d ended, %d leaders killed", n.Started, n.Ended, n.Killed)
			})
		},
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), f.limit)
	defer cancel()
	began := time.Now()
	fmt.Fprintf(talk, "starting three servers (seed %d)\n", f.seed)
	var v *judge.Verdict
	if err = servers.Start(ctx); err == nil {
		v, err = r.Judge(ctx)
	}
	took := time.Since(began)
	if f.keep && err == nil {
		fmt.Fprintf(talk, "the cluster is up: PAWL_ADDR=%s, data and logs in %s\n", strings.Join(servers.Addresses(), ","), dir)
	} else {
		servers.Stop()
	}
	if err != nil {
		return fmt.Errorf("%w (logs are in %s)", err, dir)
	}
	v.Seconds = took.Seconds()
	if !f.keep && v.Good() {
		_ = os.RemoveAll(dir) // a temporary folder that stays is no failure of the demo
	}
	return tellVerdict(cmd, g, v, fmt.Sprintf("seed %d, data and logs in %s", f.seed, dir))
}

// tellVerdict prints what became of a demo. more is where to look when that is an error.
func tellVerdict(cmd *cobra.Command, g *globals, v *judge.Verdict, more string) error {
	if g.json() {
		if err := printJSON(cmd, v); err != nil {
			return err
		}
	} else {
		fmt.Fprint(cmd.OutOrStdout(), verdictText(v))
	}
	for _, f := range v.Faults {
		fmt.Fprintln(bare(cmd.ErrOrStderr()), f)
	}
	if !v.Good() {
		return fmt.Errorf("%d lost, %d completed twice; %s", v.Lost, v.CompletedTwice, more)
	}
	return nil
}

// verdictText is the table that ends a demo.
func verdictText(v *judge.Verdict) string {
	var b strings.Builder
	t := newTable(&b, "RESULT", "")
	for _, r := range []struct {
		name  string
		value any
	}{
		{"started", v.Started}, {"completed", v.Completed}, {"failed", v.Failed}, {"lost", v.Lost},
		{"completed twice", v.CompletedTwice}, {"tasks completed", v.TasksCompleted}, {"redelivered", v.Redelivered},
		{"stale completions refused", v.Stale}, {"leader kills", v.LeaderKills},
		{"longest commit gap", time.Duration(v.LongestGap) * time.Millisecond}, {"seconds", fmt.Sprintf("%.1f", v.Seconds)},
	} {
		t.row(r.name, fmt.Sprint(r.value))
	}
	_ = t.flush() // into memory
	return b.String()
}

// showProgress tells how far a run is: one line that is rewritten on a terminal, now and
// then a line elsewhere.
func showProgress(ctx context.Context, out io.Writer, tell func() string) {
	every, end := 200*time.Millisecond, "\r"
	if f, ok := out.(*os.File); !ok || !term.IsTerminal(int(f.Fd())) {
		every, end = 2*time.Second, "\n"
	}
	tick := time.NewTicker(every)
	defer tick.Stop()
	defer fmt.Fprintln(out)
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		fmt.Fprintf(out, "%-78s%s", tell(), end)
	}
}

// newDemoWorker is the worker process of a demo.
func newDemoWorker(g *globals) *cobra.Command {
	var path string
	var seed uint64
	c := &cobra.Command{
		Use: "worker", Short: "Process the demo's orders and write a ledger", Hidden: true,
		Example: "  pawl demo worker --ledger FILE", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return orders.Work(cmd.Context(), strings.Split(g.address, ","), path, seed, func(err error) {
				fmt.Fprintln(os.Stderr, "ledger:", err)
				os.Exit(1)
			})
		},
	}
	c.Flags().StringVar(&path, "ledger", "", "ledger file to append to")
	c.Flags().Uint64Var(&seed, "seed", 1, "random seed for the faults")
	return c
}
