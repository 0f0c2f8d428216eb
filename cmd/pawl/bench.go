package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/load"
)

type benchFlags struct {
	nodes, seconds, kills, waiting, ended, timers, size int
	soak                                                time.Duration
	flood                                               bool
	profile, profiles, only                             string
}

// maxBenchNodes is the largest cluster that has a use.
const maxBenchNodes = 5

// maxBenchSize is the widest fork that there may be.
const maxBenchSize = 100_000

func newBench(g *globals) *cobra.Command {
	var f benchFlags
	c := &cobra.Command{
		Use: "bench", Short: "Measure fsyncing nodes on this machine",
		Long: `Start real server processes with data on disk, a worker process that connects
over the wire, and a driver, and measure. The figures depend on the machine and on what
else it does: compare within one run, on a quiet machine.`,
		Example: "  pawl bench\n  pawl bench --seconds 30 -o json", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runBench(cmd, g, f) },
	}
	c.Flags().IntVar(&f.seconds, "seconds", 10, "how long each load lasts")
	c.Flags().IntVar(&f.nodes, "nodes", 3, "how many servers")
	c.Flags().StringVar(&f.only, "only", "", "native or rest: leave out the loads of the other API; waiting: leave out both")
	c.Flags().IntVar(&f.kills, "kills", 10, "leaders to kill for the gap; 0 leaves it out, and a follower that catches up")
	c.Flags().IntVar(&f.waiting, "waiting", 100_000, "waiting executions to measure memory with; 0 leaves it out")
	c.Flags().IntVar(&f.ended, "ended", 0, "executions that end before those of --waiting begin")
	c.Flags().IntVar(&f.timers, "timers", 50_000, "timers that are due at one moment, beside a load; 0 leaves them out")
	c.Flags().IntVar(&f.size, "size", 20_000, "tasks of a fork and executions of a backlog; 0 leaves them out, with reads and large payloads")
	c.Flags().DurationVar(&f.soak, "soak", 0, "repeat the fullest load for so long, and kill a node after each; at the end purge under load")
	c.Flags().BoolVar(&f.flood, "flood", true, "ask for three times what the servers can do")
	c.Flags().StringVar(&f.profile, "profile", "fast", "lan, fast or wan")
	c.Flags().StringVar(&f.profiles, "profiles", "", "folder to write processor profiles of each node into")
	c.AddCommand(newBenchWorker(g))
	return c
}

func runBench(cmd *cobra.Command, g *globals, f benchFlags) error {
	if !slices.Contains([]string{"", "native", "rest", "waiting"}, f.only) {
		return &usageError{fmt.Errorf("--only: found %q, want native, rest or waiting", f.only)}
	}
	if f.nodes < 1 || f.nodes > maxBenchNodes {
		return &usageError{fmt.Errorf("--nodes: found %d, want 1 to %d", f.nodes, maxBenchNodes)}
	}
	if f.size < 0 || f.size > maxBenchSize {
		return &usageError{fmt.Errorf("--size: found %d, want 0 to %d", f.size, maxBenchSize)}
	}
	dir, err := os.MkdirTemp("", "pawl-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	servers, err := fleet.New(dir, f.nodes, f.profile)
	if err != nil {
		return err
	}
	defer servers.Stop()
	b := &load.Bench{
		Fleet: servers, Worker: []string{"bench", "worker"}, Talk: cmd.ErrOrStderr(),
		Seconds: f.seconds, Only: f.only, Kills: f.kills, Waiting: f.waiting, Timers: f.timers, Flood: f.flood, Profiles: f.profiles,
		Size: f.size, Ended: f.ended, Soak: f.soak,
	}
	out, err := b.Measure(cmd.Context())
	if err != nil {
		return err
	}
	if g.json() {
		return printJSON(cmd, out)
	}
	fmt.Fprint(cmd.OutOrStdout(), figuresText(out))
	return nil
}

func figuresText(f *load.Figures) string {
	var b strings.Builder
	if loads := slices.Concat(f.Loads, f.REST); len(loads) > 0 {
		writeLoads(&b, loads)
	}
	if len(f.Soak) > 0 {
		writeSoak(&b, f.Soak)
	}
	m := f.Machine
	fmt.Fprintf(&b, "this machine: sync %.3f ms, round trip %.3f ms, 1,000 payloads decoded %.2f ms\n", m.Sync, m.Trip, m.JSON)
	if n := len(f.Loads); n > 0 {
		fmt.Fprintf(&b, "against it: one at a time %.1f times 8 syncs and 8 trips; at %d in flight a step costs the nodes %.0f decodings\n",
			f.Loads[0].Millis.P50/m.Floor(), f.Loads[n-1].InFlight, 1000*f.Loads[n-1].NodesCPU/m.JSON)
	}
	if s := f.Shapes; s != nil {
		fmt.Fprintf(&b, "%d in flight: %.0f steps/s with a get and a list for each execution, %.0f with payloads of %d KiB\n",
			s.Reading.InFlight, s.Reading.StepsPerSec, s.Large.StepsPerSec, load.LargePayload>>10)
		fmt.Fprintf(&b, "a fork of %d: %.0f steps/s, %.0f at a tenth of the width\n", s.Size, s.WideFork, s.NarrowFork)
		fmt.Fprintf(&b, "a backlog of %d: a tenth has ended after %.1f s, all after %.1f s\n", s.Size, s.BacklogTenth, s.Backlog)
	}
	writeOverload(&b, "a session", f.SDKOverload)
	writeOverload(&b, "REST", f.Overload)
	if t := f.Timers; t != nil {
		fmt.Fprintf(&b, "%d timers of one moment: fired within %.1f s, %.0f steps/s beside them, %.0f alone\n", t.Count, t.Seconds, t.StepsPerSec, t.Alone)
	}
	if c := f.CatchUp; c != nil {
		fmt.Fprintf(&b, "a follower that has missed %.0f s at full speed: it has applied all %.1f s after its start\n", c.Away, c.Seconds)
	}
	if f.Kills > 0 {
		fmt.Fprintf(&b, "%d leaders killed: gap p50 %.0f ms, max %.0f ms\n", f.Kills, f.GapP50, f.GapMax)
	}
	if r := f.AtRest; r != nil {
		fmt.Fprintf(&b, "%d waiting executions: %.0f starts/s at first, %.0f at last; %.0f MB a node, %.0f MB without them, %d bytes each\n",
			r.Executions, r.FirstStarts, r.LastStarts, r.MemoryMB, r.BareMB, f.BytesPerWaiting)
		fmt.Fprintf(&b, "a start while they come to rest: p99 %.1f ms, at most %.1f ms\n", r.HeldP99, r.HeldMax)
		fmt.Fprintf(&b, "all nodes killed: ready again after %.1f s, with %.0f MB\n", r.ReadySeconds, r.AgainMB)
	}
	fmt.Fprintf(&b, "%d executions in all: a start with a key %.1f ms, a list with counts %.1f ms, a word that is nowhere %.1f ms (all looked at: %s)\n",
		f.Search.Executions, f.Search.Keyed, f.Search.List, f.Search.Text, yesNo(!f.Search.Partial))
	if p := f.Purge; p != nil {
		fmt.Fprintf(&b, "while %d were purged: p99 %.0f ms at %.0f steps/s; before %.0f ms at %.0f\n",
			p.Freed, p.During.Millis.P99, p.During.StepsPerSec, p.Before.Millis.P99, p.Before.StepsPerSec)
	}
	fmt.Fprintf(&b, "binary %.1f MB\n", float64(f.BinaryBytes)/1e6)
	return b.String()
}

func writeLoads(b *strings.Builder, loads []load.Load) {
	t := newTable(b, "THROUGH", "IN FLIGHT", "STEPS/S", "P50 MS", "P99 MS", "NODES CPU S/1K", "OTHERS CPU S/1K", "FLUSHES/EXECUTION")
	for _, l := range loads {
		through := "SDK"
		if l.Door != "" {
			through = "REST, " + l.Door
		}
		t.row(through, fmt.Sprint(l.InFlight), fmt.Sprintf("%.0f", l.StepsPerSec), fmt.Sprintf("%.2f", l.Millis.P50), fmt.Sprintf("%.2f", l.Millis.P99),
			fmt.Sprintf("%.3f", l.NodesCPU), fmt.Sprintf("%.3f", l.OthersCPU), fmt.Sprintf("%.2f", l.Flushes))
	}
	_ = t.flush() // into memory
	b.WriteByte('\n')
}

func writeSoak(b *strings.Builder, rounds []load.Round) {
	t := newTable(b, "ROUND", "STEPS/S", "P50 MS", "P99 MS", "MEMORY MB", "READY AFTER A KILL, S", "MB 3 S LATER")
	for i, r := range rounds {
		t.row(fmt.Sprint(i+1), fmt.Sprintf("%.0f", r.StepsPerSec), fmt.Sprintf("%.0f", r.Millis.P50), fmt.Sprintf("%.0f", r.Millis.P99),
			fmt.Sprintf("%.0f", r.MemoryMB), fmt.Sprintf("%.1f", r.ReadySeconds), fmt.Sprintf("%.0f", r.AgainMB))
	}
	_ = t.flush() // into memory
	b.WriteByte('\n')
}

func newBenchWorker(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "worker", Short: "Answer the benchmark's tasks", Hidden: true, Example: "  pawl bench worker", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return load.Work(cmd.Context(), strings.Split(g.address, ","))
		},
	}
}

func writeOverload(b *strings.Builder, by string, o *load.Overload) {
	if o != nil {
		fmt.Fprintf(b, "three times too much by %s: %.0f executions/s ended, %.0f at most; %d of %d starts refused, %d without a time to come again; 10 s later p50 %.2f ms, %.2f before\n",
			by, o.Goodput, o.Capacity, o.Refused, o.Asked, o.Silent, o.After, o.Before)
	}
}
