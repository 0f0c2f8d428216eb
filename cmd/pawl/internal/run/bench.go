package run

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/load"
)

type benchFlags struct {
	nodes, seconds, kills, waiting, ended, timers, size int
	soak                                                time.Duration
	flood                                               bool
	secure, functions, policies, incident, brief        bool
	orders                                              []int
	policySizes                                         load.PolicySizes
	profile, profiles, only                             string
}

// maxBenchNodes is the largest cluster that has a use.
const maxBenchNodes = 5

// maxBenchSize is the widest fork that there may be.
const maxBenchSize = 100_000

// NewBench returns the command "pawl bench".
func NewBench(g *cli.Globals) *cobra.Command {
	var f benchFlags
	c := &cobra.Command{
		Use: "bench", Short: "Benchmark throughput and latency on this machine",
		Long: `Start server processes with data on disk, a worker process and a load generator,
and measure throughput, latency, failover time and memory use. The results
depend on the machine and its other load, so compare numbers within one run on
an idle machine.`,
		Example: "  pawl bench\n  pawl bench --seconds 30 -o json", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runBench(cmd, g, f) },
	}
	c.Flags().IntVar(&f.seconds, "seconds", 10, "duration of each workload, in seconds")
	c.Flags().IntVar(&f.nodes, "nodes", 3, "number of server nodes")
	c.Flags().StringVar(&f.only, "only", "", "run only the workloads of one API (native or rest), or skip both APIs (waiting)")
	c.Flags().IntVar(&f.kills, "kills", 10, "number of leaders to kill to measure failover; 0 skips the failover and follower catch-up tests")
	c.Flags().IntVar(&f.waiting, "waiting", 100_000, "number of waiting executions for the memory test; 0 skips the test")
	c.Flags().IntVar(&f.ended, "ended", 0, "number of executions to finish before the --waiting executions start")
	c.Flags().IntVar(&f.timers, "timers", 50_000, "number of timers that fire at the same time under load; 0 skips the test")
	c.Flags().IntVar(&f.size, "size", 20_000, "fork width and backlog size; 0 skips these tests and those for reads and large payloads")
	c.Flags().DurationVar(&f.soak, "soak", 0, "repeat the heaviest workload for this long, kill a node after each round, and finally purge under load")
	c.Flags().BoolVar(&f.flood, "flood", true, "test overload by offering three times the maximum throughput")
	c.Flags().BoolVar(&f.secure, "secure", false, "use TLS, tokens, a restricted worker and encryption at rest")
	c.Flags().BoolVar(&f.functions, "functions", false, "compare classic and forward-only functions with JSON workflows instead; --waiting sets the number of suspended functions")
	addPolicyBenchFlags(c, &f)
	addIncidentBenchFlags(c, &f)
	c.Flags().StringVar(&f.profile, "profile", "fast", "Raft timing profile: lan, fast or wan")
	c.Flags().StringVar(&f.profiles, "profiles", "", "directory for the CPU profiles of the nodes")
	c.Flags().BoolVar(&f.brief, "brief", false, "shorten the workloads, to test the benchmark itself")
	c.Flags().Lookup("brief").Hidden = true
	c.AddCommand(newBenchWorker(g))
	return c
}

func runBench(cmd *cobra.Command, g *cli.Globals, f benchFlags) error {
	if !slices.Contains([]string{"", "native", "rest", "waiting"}, f.only) {
		return &cli.UsageError{Err: fmt.Errorf("--only: found %q, want native, rest or waiting", f.only)}
	}
	if f.nodes < 1 || f.nodes > maxBenchNodes {
		return &cli.UsageError{Err: fmt.Errorf("--nodes: found %d, want 1 to %d", f.nodes, maxBenchNodes)}
	}
	if f.size < 0 || f.size > maxBenchSize {
		return &cli.UsageError{Err: fmt.Errorf("--size: found %d, want 0 to %d", f.size, maxBenchSize)}
	}
	policies, err := f.policyBench()
	if err != nil {
		return err
	}
	incidents, err := f.incidentBench()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "pawl-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	servers, err := fleet.New(dir, f.nodes, f.profile)
	if err == nil && f.secure {
		err = servers.Secure()
	}
	if err != nil {
		return err
	}
	defer servers.Stop()
	b := &load.Bench{
		Fleet: servers, Worker: []string{"bench", "worker"}, Talk: cmd.ErrOrStderr(),
		Seconds: f.seconds, Only: f.only, Kills: f.kills, Waiting: f.waiting, Timers: f.timers, Flood: f.flood, Profiles: f.profiles,
		Size: f.size, Ended: f.ended, Soak: f.soak, Functions: f.functions, Policies: policies, Incidents: incidents, Brief: f.brief,
	}
	if f.functions {
		b.Worker = append(b.Worker, "--functions")
	}
	out, err := b.Measure(cmd.Context())
	if err != nil {
		return err
	}
	if g.JSON() {
		return cli.PrintJSON(cmd, out)
	}
	fmt.Fprint(cmd.OutOrStdout(), BenchReport(out))
	return nil
}

// BenchReport formats the results of a benchmark.
func BenchReport(f *load.Figures) string {
	var b strings.Builder
	if loads := slices.Concat(f.Loads, f.REST); len(loads) > 0 {
		writeLoads(&b, loads)
	}
	if len(f.Soak) > 0 {
		writeSoak(&b, f.Soak)
	}
	if f.Functions != nil {
		writeFunctions(&b, f.Functions)
	}
	if f.Policies != nil {
		writePolicyResults(&b, f.Policies)
	}
	if len(f.Incidents) > 0 {
		writeIncidents(&b, f.Incidents)
	}
	m := f.Machine
	fmt.Fprintf(&b, "machine baseline: fsync %.3f ms, round trip %.3f ms, decoding 1,000 payloads %.2f ms\n", m.Sync, m.Trip, m.JSON)
	if n := len(f.Loads); n > 0 {
		fmt.Fprintf(&b, "relative to the baseline: sequential latency is %.1f times 8 fsyncs and 8 round trips; at %d in flight, a step costs as much CPU as decoding %.0f payloads\n",
			f.Loads[0].Millis.P50/m.Floor(), f.Loads[n-1].InFlight, 1000*f.Loads[n-1].NodesCPU/m.JSON)
	}
	if s := f.Shapes; s != nil {
		fmt.Fprintf(&b, "%d in flight: %.0f steps/s with a get and a list for each execution, %.0f with payloads of %d KiB\n",
			s.Reading.InFlight, s.Reading.StepsPerSec, s.Large.StepsPerSec, load.LargePayload>>10)
		fmt.Fprintf(&b, "fork of %d tasks: %.0f steps/s, and %.0f at a tenth of the width\n", s.Size, s.WideFork, s.NarrowFork)
		fmt.Fprintf(&b, "backlog of %d executions: 10%% finished after %.1f s, all after %.1f s\n", s.Size, s.BacklogTenth, s.Backlog)
	}
	writeOverload(&b, "a session", f.SDKOverload)
	writeOverload(&b, "REST", f.Overload)
	if t := f.Timers; t != nil {
		fmt.Fprintf(&b, "%d simultaneous timers: fired within %.1f s; throughput was %.0f steps/s meanwhile, and %.0f without timers\n", t.Count, t.Seconds, t.StepsPerSec, t.Alone)
	}
	if c := f.CatchUp; c != nil {
		fmt.Fprintf(&b, "follower that missed %.0f s of full load: caught up %.1f s after its restart\n", c.Away, c.Seconds)
	}
	if f.Kills > 0 {
		fmt.Fprintf(&b, "%d leaders killed: failover time p50 %.0f ms, max %.0f ms\n", f.Kills, f.GapP50, f.GapMax)
	}
	if r := f.AtRest; r != nil {
		fmt.Fprintf(&b, "%d waiting executions: %.0f starts/s at first, %.0f at the end; %.0f MB per node, %.0f MB without them, %d bytes each\n",
			r.Executions, r.FirstStarts, r.LastStarts, r.MemoryMB, r.BareMB, f.BytesPerWaiting)
		fmt.Fprintf(&b, "start latency while they become idle: p99 %.1f ms, max %.1f ms\n", r.HeldP99, r.HeldMax)
		fmt.Fprintf(&b, "all nodes killed: ready again after %.1f s, with %.0f MB\n", r.ReadySeconds, r.AgainMB)
	}
	fmt.Fprintf(&b, "%d executions in total: start with a key %.1f ms, list with counts %.1f ms, search for an absent word %.1f ms (complete scan: %s)\n",
		f.Search.Executions, f.Search.Keyed, f.Search.List, f.Search.Text, cli.YesNo(!f.Search.Partial))
	if p := f.Purge; p != nil {
		fmt.Fprintf(&b, "while %d executions were purged: p99 %.0f ms at %.0f steps/s; before the purge, %.0f ms at %.0f\n",
			p.Freed, p.During.Millis.P99, p.During.StepsPerSec, p.Before.Millis.P99, p.Before.StepsPerSec)
	}
	fmt.Fprintf(&b, "binary %.1f MB\n", float64(f.BinaryBytes)/1e6)
	return b.String()
}

func writeLoads(b *strings.Builder, loads []load.Load) {
	t := cli.NewTable(b, "THROUGH", "IN FLIGHT", "STEPS/S", "P50 MS", "P99 MS", "NODES CPU S/1K", "OTHERS CPU S/1K", "FLUSHES/EXECUTION")
	for _, l := range loads {
		through := "SDK"
		if l.Door != "" {
			through = "REST, " + l.Door
		}
		t.Row(through, fmt.Sprint(l.InFlight), fmt.Sprintf("%.0f", l.StepsPerSec), fmt.Sprintf("%.2f", l.Millis.P50), fmt.Sprintf("%.2f", l.Millis.P99),
			fmt.Sprintf("%.3f", l.NodesCPU), fmt.Sprintf("%.3f", l.OthersCPU), fmt.Sprintf("%.2f", l.Flushes))
	}
	_ = t.Flush() // into memory
	b.WriteByte('\n')
}

func writeSoak(b *strings.Builder, rounds []load.Round) {
	t := cli.NewTable(b, "ROUND", "STEPS/S", "P50 MS", "P99 MS", "MEMORY MB", "READY AFTER A KILL, S", "MB 3 S LATER")
	for i, r := range rounds {
		t.Row(fmt.Sprint(i+1), fmt.Sprintf("%.0f", r.StepsPerSec), fmt.Sprintf("%.0f", r.Millis.P50), fmt.Sprintf("%.0f", r.Millis.P99),
			fmt.Sprintf("%.0f", r.MemoryMB), fmt.Sprintf("%.1f", r.ReadySeconds), fmt.Sprintf("%.0f", r.AgainMB))
	}
	_ = t.Flush() // into memory
	b.WriteByte('\n')
}

func newBenchWorker(g *cli.Globals) *cobra.Command {
	var functions bool
	c := &cobra.Command{
		Use: "worker", Short: "Process the benchmark's tasks", Hidden: true, Example: "  pawl bench worker", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return load.Work(cmd.Context(), strings.Split(g.Address, ","), functions)
		},
	}
	c.Flags().BoolVar(&functions, "functions", false, "also serve the benchmark's functions")
	return c
}

func writeOverload(b *strings.Builder, by string, o *load.Overload) {
	if o != nil {
		fmt.Fprintf(b, "threefold overload through %s: %.0f executions/s finished, of a maximum of %.0f; %d of %d starts rejected, %d without a retry delay; p50 was %.2f ms 10 s later, and %.2f before\n",
			by, o.Goodput, o.Capacity, o.Refused, o.Asked, o.Silent, o.After, o.Before)
	}
}

// writeFunctions prints the results of "pawl bench --functions".
func writeFunctions(b *strings.Builder, f *load.Functions) {
	writeComparisons(b, f.Comparisons, func(c load.Comparison) load.Load { return c.Function })
	fmt.Fprintf(b, "\nCPU is per step, relative to the JSON workflow.\n%d steps in one execution: first tenth %.0f ms, last tenth %.0f ms, replay %.0f ms\n",
		f.Long.Steps, f.Long.FirstMillis, f.Long.LastMillis, f.Long.ReplayMillis)
	if s := f.Suspended; s != nil {
		fmt.Fprintf(b, "%d suspended functions: %d bytes each on a node; the worker used %.0f MB, and %.0f MB at a tenth\n",
			s.Executions, s.NodeBytes, s.WorkerAllMB, s.WorkerTenthMB)
	}
	b.WriteString("\nThe results above are for classic functions. These are for forward-only functions with an input schema:\n")
	writeComparisons(b, f.Comparisons, func(c load.Comparison) load.Load { return c.ForwardOnly })
	b.WriteByte('\n')
}

// writeComparisons prints a table that compares one kind of function with the JSON workflow.
func writeComparisons(b *strings.Builder, comparisons []load.Comparison, function func(load.Comparison) load.Load) {
	t := cli.NewTable(b, "STEPS", "IN FLIGHT", "STEPS/S", "OF JSON", "P50 MS", "OF JSON", "NODES CPU", "WORKER CPU")
	percent := func(function, json float64) string { return fmt.Sprintf("%.0f%%", 100*function/json) }
	for _, c := range comparisons {
		fn, json := function(c), c.JSON
		t.Row(fmt.Sprint(c.Steps), fmt.Sprint(fn.InFlight), fmt.Sprintf("%.0f", fn.StepsPerSec), percent(fn.StepsPerSec, json.StepsPerSec),
			fmt.Sprintf("%.2f", fn.Millis.P50), percent(fn.Millis.P50, json.Millis.P50), percent(fn.NodesCPU, json.NodesCPU), percent(fn.OthersCPU, json.OthersCPU))
	}
	_ = t.Flush() // into memory
}

// maxBenchKeys limits the keys or tasks that are in memory at the same time.
const maxBenchKeys = 10_000_000

func addPolicyBenchFlags(c *cobra.Command, f *benchFlags) {
	c.Flags().BoolVar(&f.policies, "policies", false, "measure the cost of a fair policy with limits by key instead")
	c.Flags().IntSliceVar(&f.policySizes.Keys, "active-keys", []int{10_000, 1_000_000}, "with --policies, numbers of active keys for the throughput test; 0 skips it and the memory test")
	c.Flags().IntVar(&f.policySizes.Backlog, "backlog", 1_000_000, "with --policies, queued tasks of the large tenant in the fairness test; 0 skips the test")
	c.Flags().IntVar(&f.policySizes.Churn, "churn", 1_000_000, "with --policies, number of keys that are used once and expire; 0 skips the test")
}

// policyBench returns the sizes of "pawl bench --policies", or nil for another benchmark.
func (f *benchFlags) policyBench() (*load.PolicySizes, error) {
	sizes := f.policySizes
	sizes.Keys = slices.DeleteFunc(slices.Clone(sizes.Keys), func(n int) bool { return n == 0 })
	switch {
	case !f.policies:
		return nil, nil
	case f.functions:
		return nil, cli.Usagef("--policies and --functions are separate benchmarks; choose one")
	case slices.ContainsFunc(sizes.Keys, func(n int) bool { return n < 0 || n > maxBenchKeys }):
		return nil, cli.Usagef("--active-keys: found %v, want numbers from 0 to %d", sizes.Keys, maxBenchKeys)
	case sizes.Backlog < 0 || sizes.Backlog > maxBenchKeys:
		return nil, cli.Usagef("--backlog: found %d, want 0 to %d", sizes.Backlog, maxBenchKeys)
	case sizes.Churn < 0:
		return nil, cli.Usagef("--churn: found %d, want 0 or more", sizes.Churn)
	}
	return &sizes, nil
}

// writePolicyResults prints the results of "pawl bench --policies".
func writePolicyResults(b *strings.Builder, p *load.Policies) {
	if len(p.Throughput) > 0 {
		t := cli.NewTable(b, "ACTIVE KEYS", "STEPS/S", "PLAIN STEPS/S", "OF PLAIN", "P99 MS", "PLAIN P99 MS", "NODES CPU")
		for _, l := range p.Throughput {
			t.Row(fmt.Sprint(l.Keys), fmt.Sprintf("%.0f", l.Policy.StepsPerSec), fmt.Sprintf("%.0f", l.Plain.StepsPerSec), fmt.Sprintf("%.0f%%", 100*l.Policy.StepsPerSec/l.Plain.StepsPerSec),
				fmt.Sprintf("%.0f", l.Policy.Millis.P99), fmt.Sprintf("%.0f", l.Plain.Millis.P99), fmt.Sprintf("%.0f%%", 100*l.Policy.NodesCPU/l.Plain.NodesCPU))
		}
		_ = t.Flush() // into memory
		b.WriteString("\nCPU is per step, relative to the same load without a policy.\n")
	}
	if f := p.Fairness; f != nil {
		fmt.Fprintf(b, "state machine, a tenant with %d queued tasks, then one with %d: all %[2]d were among the next %d leases\n", f.Backlog, f.Tasks, f.Leases)
	}
	if m := p.Memory; m != nil {
		fmt.Fprintf(b, "state machine, %d keys with one task: %d bytes each while it is queued, %d while it runs\n", m.Keys, m.QueuedBytes, m.RunningBytes)
	}
	if c := p.Churn; c != nil {
		fmt.Fprintf(b, "state machine, after %d keys were used once: %d keys, %d rows and %.2f MB are left\n", c.Keys, c.KeysLeft, c.RowsLeft, float64(c.BytesLeft)/1e6)
	}
}
