package run

import (
	"cmp"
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

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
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

// NewDemo returns the command "pawl demo".
func NewDemo(g *cli.Globals) *cobra.Command {
	f := demoFlags{}
	c := &cobra.Command{
		Use: "demo", Short: "Show failover: run orders while leaders and workers are killed",
		Long: `Start three server processes on loopback with data on disk, and a worker process.
Run each order twice: as a JSON workflow and as the function process_order.
Meanwhile, kill the leader and the worker repeatedly with SIGKILL. Finally, read
every execution from each node, and compare it with the worker's ledger and with
the planned result. The exit code is 1 if any work was lost or completed twice,
or if a function has a wrong result.`,
		Example: "  pawl demo\n  pawl demo --executions 1000 --kills 5 -o json", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if f.executions < 1 || f.kills < 0 {
				return cli.Usagef("--executions must be at least 1, and --kills at least 0")
			}
			return runDemo(cmd, g, f)
		},
	}
	c.Flags().IntVar(&f.executions, "executions", 200, "number of orders to start, of each kind")
	c.Flags().IntVar(&f.kills, "kills", 2, "number of leaders to kill, and of workers; at least one worker is killed")
	c.Flags().BoolVar(&f.keep, "keep", false, "leave the cluster running and print its addresses")
	c.Flags().Uint64Var(&f.seed, "seed", 0, "random seed for the faults; 0 chooses one")
	c.Flags().DurationVar(&f.pace, "pace", 40*time.Millisecond, "interval between execution starts")
	c.Flags().DurationVar(&f.limit, "limit", 5*time.Minute, "maximum duration of the demo")
	c.AddCommand(newDemoWorker(g))
	return c
}

func runDemo(cmd *cobra.Command, g *cli.Globals, f demoFlags) error {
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
	talk, ledger := cli.Unfiltered(cmd.ErrOrStderr()), filepath.Join(dir, "worker.ledger")
	r := &orders.Run{
		Fleet: servers, Executions: f.executions, Kills: f.kills, Pace: f.pace, Ledger: ledger, Talk: talk,
		Worker: []string{"demo", "worker", "--functions", "--ledger", ledger, "--seed", fmt.Sprint(f.seed)},
		Watch: func(ctx context.Context, count func() orders.Count) {
			showProgress(ctx, talk, func() string {
				n := count()
				return fmt.Sprintf("%d of %d orders started, %d finished", n.Started, 2*f.executions, n.Ended)
			})
		},
		Announce: func(kill string) { fmt.Fprintf(talk, "%-78s\n", kill+" with SIGKILL") }, // It overwrites the progress line.
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), f.limit)
	defer cancel()
	began := time.Now()
	fmt.Fprintf(talk, "starting three servers and a worker for %d JSON workflows and %[1]d functions (seed %d)\n", f.executions, f.seed)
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
	return PrintVerdict(cmd, g, v, fmt.Sprintf("seed %d, data and logs in %s", f.seed, dir))
}

// PrintVerdict prints the result of a demo. If the demo has failed, it returns an error that ends with the advice in
// more.
func PrintVerdict(cmd *cobra.Command, g *cli.Globals, v *judge.Verdict, more string) error {
	if g.JSON() {
		if err := cli.PrintJSON(cmd, v); err != nil {
			return err
		}
	} else {
		fmt.Fprint(cmd.OutOrStdout(), verdictText(v))
	}
	for _, f := range v.Faults {
		fmt.Fprintln(cli.Unfiltered(cmd.ErrOrStderr()), f)
	}
	if !v.Good() {
		return fmt.Errorf("%d lost, %d completed twice, %d wrong results; %s", v.Lost, v.CompletedTwice, v.Wrong(), more)
	}
	return nil
}

// verdictText is the table that ends a demo.
func verdictText(v *judge.Verdict) string {
	var b strings.Builder
	f := cmp.Or(v.Functions, &judge.FunctionVerdict{})
	t := cli.NewTable(&b, "ORDERS", "JSON WORKFLOW", "FUNCTION", "")
	t.Row("started", fmt.Sprint(v.Started), fmt.Sprint(f.Started), "")
	t.Row("completed", fmt.Sprint(v.Completed), fmt.Sprint(f.Completed), "")
	t.Row("refunded", "-", fmt.Sprint(f.Refunded), "planned: canceled, or the last step fails")
	t.Row("failed", fmt.Sprint(v.Failed), fmt.Sprint(f.Failed-f.Refunded), "planned: invalid, so never charged")
	_ = t.Flush() // into memory
	b.WriteString("\n")
	t = cli.NewTable(&b, "RESULT", "")
	for _, r := range []struct {
		name  string
		value any
	}{
		{"leaders killed", v.LeaderKills}, {"workers killed", v.WorkerKills},
		{"longest commit gap", time.Duration(v.LongestGap) * time.Millisecond},
		{"tasks completed", v.TasksCompleted}, {"tasks run again", v.Redelivered}, {"stale results refused", v.Stale},
		{"lost", v.Lost}, {"completed twice", v.CompletedTwice}, {"wrong results", v.Wrong()},
	} {
		t.Row(r.name, fmt.Sprint(r.value))
	}
	_ = t.Flush() // into memory
	if v.Good() {
		fmt.Fprintf(&b, "\nPassed in %.1f s: every node has all %d orders, and no step was completed twice.\n", v.Seconds, v.Started+f.Started)
	}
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
func newDemoWorker(g *cli.Globals) *cobra.Command {
	var path string
	var seed uint64
	var functions bool
	c := &cobra.Command{
		Use: "worker", Short: "Process the demo's orders and write a ledger", Hidden: true,
		Example: "  pawl demo worker --ledger FILE", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return orders.Work(cmd.Context(), strings.Split(g.Address, ","), path, seed, functions, func(err error) {
				fmt.Fprintln(os.Stderr, "ledger:", err)
				os.Exit(1)
			})
		},
	}
	c.Flags().StringVar(&path, "ledger", "", "ledger file to append to")
	c.Flags().Uint64Var(&seed, "seed", 1, "random seed for the faults")
	c.Flags().BoolVar(&functions, "functions", false, "also serve the function process_order")
	return c
}
