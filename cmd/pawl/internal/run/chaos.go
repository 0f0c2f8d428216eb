package run

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/registry"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/internal/server"
	"github.com/pawlhq/pawl/jepsen/chaos"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/nemesis"
	"github.com/pawlhq/pawl/jepsen/orders"
	"github.com/pawlhq/pawl/jepsen/workload"
)

// The exit codes of a chaos run that violated a guarantee, and of an inconclusive run.
const (
	ExitViolated  = 8
	exitNotProven = 9
)

type chaosFlags struct {
	nodes       int
	duration    time.Duration
	allWithin   time.Duration
	leaderOnly  bool
	profile     string
	patience    time.Duration
	pace        time.Duration
	memory      time.Duration
	nemesis     []string
	workload    []string
	footprint   uint32 // MiB
	swarm       bool
	secure      bool
	twin        bool
	definitions []string
	input       string
	worker      string
	seed        uint64
	report      string
}

// NewChaos returns the command "pawl chaos".
func NewChaos(g *cli.Globals) *cobra.Command {
	return cli.NewGroup("chaos", "Inject faults into a test cluster and check its guarantees", "  pawl chaos run", nil,
		newChaosRun(g), newChaosCheck(g), newChaosDoctor(g), newChaosClean(g), newChaosWorker())
}

// newChaosWorker is the worker process that a run starts for a worker fault.
func newChaosWorker() *cobra.Command {
	return &cobra.Command{
		Use: "worker NAME LEDGER", Short: "Run the worker of a worker fault (internal)", Hidden: true,
		Example: "  pawl chaos worker trial1 trial1.ledger", Args: cli.WantArgs(2, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return chaos.ServeTrial(cmd.Context(), args[0], args[1])
		},
	}
}

// servedWithin is the time within which the healthy nodes must serve a client again.
const servedWithin = 3 * time.Second

// ordersWorkload is the workload whose worker runs in a separate process.
const ordersWorkload = "orders"

func workloads() []string { return append([]string{ordersWorkload}, workload.Kinds()...) }

// defaultWorkloads returns the workloads that apply to a secure or an open cluster.
func defaultWorkloads(secure bool) []string {
	return slices.DeleteFunc(workloads(), func(name string) bool {
		return name == workload.LeasesKind || name == workload.PressureKind || name == workload.AccessKind && !secure
	})
}

func defaultChaosFlags() chaosFlags {
	return chaosFlags{
		nodes: 3, profile: server.Defaults().Profile, duration: time.Minute, patience: servedWithin,
		nemesis: chaos.DefaultKinds(canBreak), workload: defaultWorkloads(false), input: "{}",
	}
}

func newChaosRun(g *cli.Globals) *cobra.Command {
	f := defaultChaosFlags()
	var about strings.Builder
	fmt.Fprintf(&about, "  %-10s process orders with a worker process that fails occasionally\n", ordersWorkload)
	for name, does := range workload.About {
		fmt.Fprintf(&about, "  %-10s %s\n", name, does)
	}
	c := &cobra.Command{
		Use: "run", Short: "Run workloads on a test cluster while injecting faults, and check the results",
		Long: `Start real server processes on loopback with data on disk, run clients and workers against
them, and inject one fault after another, mostly into the leader and sometimes into several
nodes. Then read all data from each node and compare it with the responses that clients and
workers received. The test needs no privileges and does not touch your own clusters.

Faults for --nemesis:
` + chaos.About(canBreak) + `
Workloads for --workload:
` + about.String() + `
--definition also runs your own workflow, and --worker starts its worker. The worker finds
the addresses of all nodes in PAWL_ADDR, and Conductor's API in CONDUCTOR_SERVER_URL. The
test occasionally freezes the worker, and restarts it if it exits.

Faults are drawn from a shuffled list. The report names the requested faults that did not
occur. With --all-faults-within, the run is inconclusive unless all of them occur.

Exit codes: 0 if all guarantees held, 8 if one was violated, 9 if the run is inconclusive
(for example, a fault had no observed effect), and 1 if the run failed.`,
		Example: "  pawl chaos run --duration 2m --report chaos\n  pawl chaos run --nodes 5 --nemesis kill,partition --seed 7 -o json\n" +
			"  pawl chaos run --workload none --definition flow.json --input '{\"id\":1}' --worker 'go run ./worker'", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !cmd.Flags().Changed("workload") {
				f.workload = defaultWorkloads(f.secure)
			}
			own, err := f.check(cmd)
			if err != nil {
				return err
			}
			return runChaos(cmd, g, f, own)
		},
	}
	c.Flags().IntVar(&f.nodes, "nodes", f.nodes, "3 or 5 nodes")
	c.Flags().DurationVar(&f.duration, "duration", f.duration, "how long to run workloads and inject faults")
	c.Flags().DurationVar(&f.allWithin, "all-faults-within", 0, "continue after --duration until every requested fault has occurred, up to this total duration")
	c.Flags().BoolVar(&f.leaderOnly, "leader-only", false, "inject one fault at a time, and always into the leader")
	c.Flags().StringVar(&f.profile, "profile", f.profile, "Raft timing profile of the nodes: "+server.Values("profile"))
	c.Flags().DurationVar(&f.patience, "patience", f.patience, "maximum time that a client may wait while a majority of the nodes is healthy")
	c.Flags().DurationVar(&f.pace, "pace", 0, "minimum duration of one iteration of a client, to limit the load; 0 means no limit")
	c.Flags().DurationVar(&f.memory, "memory", 0, "how long finished executions stay in memory, 1s to 24h; 0 means 1s with the history workload, otherwise the server default")
	c.Flags().StringSliceVar(&f.nemesis, "nemesis", f.nemesis, "faults to inject, comma separated")
	c.Flags().StringSliceVar(&f.workload, "workload", f.workload, "workloads to run, comma separated, or none")
	c.Flags().Uint32Var(&f.footprint, "footprint", usualFootprint(), "memory limit per node in `MiB`; 0 means no limit")
	c.Flags().BoolVar(&f.secure, "secure", false, "use TLS, tokens and encryption at rest, and rotate the cluster key and the CA throughout the run")
	c.Flags().BoolVar(&f.twin, "twin-namespace", false, "also run the workloads in a second namespace, except orders, history, access and pressure")
	c.Flags().BoolVar(&f.swarm, "swarm", false, "use the seed to select a random subset of --nemesis and --workload")
	c.Flags().StringSliceVar(&f.definitions, "definition", nil, "files with your own workflow and its task types")
	c.Flags().StringVar(&f.input, "input", f.input, "input of that workflow: a JSON object, @FILE, or - for standard input")
	c.Flags().StringVar(&f.worker, "worker", "", "shell command that runs the worker for that workflow")
	c.Flags().Uint64Var(&f.seed, "seed", 0, "seed of the fault schedule; 0 picks a random seed")
	c.Flags().StringVar(&f.report, "report", "", "directory for the HTML report, the JSON report and the evidence")
	return c
}

// ResolveFaults validates names as "pawl chaos run --faults" does, and returns the names that a report uses for them.
func ResolveFaults(names ...string) ([]string, error) {
	f := defaultChaosFlags()
	f.nemesis = names
	_, err := f.check(nil)
	return f.nemesis, err
}

// check validates the flags, and returns the user's workflow, if there is one.
func (f *chaosFlags) check(cmd *cobra.Command) (*workload.Own, error) {
	if f.nodes != 3 && f.nodes != 5 {
		return nil, cli.Usagef("nodes: %d is not 3 or 5", f.nodes)
	}
	if f.duration < time.Second || f.duration > 24*time.Hour {
		return nil, cli.Usagef("duration: %s is not between a second and a day", f.duration)
	}
	if f.allWithin != 0 && (f.allWithin < f.duration || f.allWithin > 24*time.Hour) {
		return nil, cli.Usagef("all-faults-within: %s is not between --duration (%s) and a day", f.allWithin, f.duration)
	}
	if err := checkProfile(f.profile); err != nil {
		return nil, err
	}
	if f.pace < 0 {
		return nil, cli.Usagef("pace: %s is negative", f.pace)
	}
	if f.patience <= 0 {
		return nil, cli.Usagef("patience: %s is not positive", f.patience)
	}
	if f.memory < 0 || f.memory > 24*time.Hour || f.memory%time.Second != 0 {
		return nil, cli.Usagef("memory: %s is not a whole number of seconds between 0s and 24h", f.memory)
	}
	switch {
	case slices.Equal(f.workload, []string{"none"}):
		f.workload = nil
	case len(f.workload) > 1 && slices.Contains(f.workload, workload.PressureKind):
		return nil, cli.Usagef("workload: %s must run alone", workload.PressureKind)
	case !f.secure && slices.Contains(f.workload, workload.PressureKind):
		return nil, cli.Usagef("workload: %s needs --secure", workload.PressureKind)
	case !f.secure && slices.Contains(f.workload, workload.AccessKind):
		return nil, cli.Usagef("workload: %s needs --secure", workload.AccessKind)
	case f.twin && len(chaos.TwinKinds(f.clientKinds())) == 0:
		return nil, cli.Usagef("twin-namespace: none of the selected workloads can run in a second namespace")
	}
	for i, name := range f.nemesis {
		f.nemesis[i] = chaos.Canonical(name)
	}
	for _, name := range f.nemesis {
		if !slices.Contains(chaos.Kinds(canBreak), name) && slices.Contains(chaos.Kinds(true), name) {
			return nil, cli.Usagef("nemesis: %q needs a binary that was built with -tags faults", name)
		}
	}
	for _, list := range []struct {
		flag         string
		given, known []string
	}{{"nemesis", f.nemesis, chaos.Kinds(canBreak)}, {"workload", f.workload, workloads()}} {
		for _, name := range list.given {
			if !slices.Contains(list.known, name) {
				return nil, cli.Usagef("%s: %q is not one of %s", list.flag, name, strings.Join(list.known, ", "))
			}
		}
	}
	if err := chaos.CheckFaults(f.nemesis, f.workload, f.secure); err != nil {
		return nil, cli.Usagef("nemesis: %v", err)
	}
	own, err := f.own(cmd)
	if err != nil {
		return nil, err
	}
	switch {
	case len(f.nemesis) == 0:
		return nil, cli.Usagef("nemesis: name at least one of %s", strings.Join(chaos.Kinds(canBreak), ", "))
	case len(f.workload) == 0 && own == nil:
		return nil, cli.Usagef("workload: name at least one of %s, or a --definition", strings.Join(workloads(), ", "))
	}
	return own, nil
}

// clientKinds returns the selected workloads that package workload runs.
func (f *chaosFlags) clientKinds() []string {
	return slices.DeleteFunc(slices.Clone(f.workload), func(name string) bool { return name == ordersWorkload })
}

// checkProfile validates the value of a --profile flag.
func checkProfile(profile string) error {
	if !slices.Contains([]string{"lan", "fast", "wan"}, profile) {
		return cli.Usagef("profile: %q is not %s", profile, server.Values("profile"))
	}
	return nil
}

// ownClients is the number of clients that run the user's workflow.
const ownClients = 4

func (f *chaosFlags) own(cmd *cobra.Command) (*workload.Own, error) {
	if len(f.definitions) == 0 {
		if f.worker != "" {
			return nil, cli.Usagef("worker: needs --definition")
		}
		return nil, nil
	}
	input, err := cli.ReadPayload(cmd, "input", f.input)
	if err != nil {
		return nil, err
	}
	docs, err := registry.ReadDocuments(cmd, f.definitions)
	if err != nil {
		return nil, err
	}
	own := &workload.Own{Input: json.RawMessage(input), Clients: ownClients}
	slices.SortStableFunc(docs, func(a, b registry.Document) int { return int(b.Shape) - int(a.Shape) }) // task types come first
	for _, d := range docs {
		switch {
		case d.Fault != "" || d.Name == "":
			return nil, cli.Usagef("definition: %s is not valid; run pawl definition validate %s for details", d.File, d.File)
		case d.Shape == def.ShapeWorkflow:
			own.Name = d.Name
		case d.Shape != def.ShapeTaskType:
			return nil, cli.Usagef("definition: %s contains a %s; only workflows and task types are allowed", d.File, d.Shape)
		}
		own.Documents = append(own.Documents, string(d.Source))
	}
	if own.Name == "" {
		return nil, cli.Usagef("definition: there is no workflow in %s", strings.Join(f.definitions, ", "))
	}
	return own, nil
}

const (
	// chaosPace is the time between the starts of two orders.
	chaosPace = 100 * time.Millisecond
	// chaosRest limits the phase after the load, in which executions finish and nodes are compared.
	chaosRest = 5 * time.Minute
)

// usualFootprint returns a memory limit in MiB that is well above a node's usage under all workloads at once. A node
// with fault injection also holds a copy of its disk, which grows during the run, so it has no limit.
func usualFootprint() uint32 {
	if canBreak {
		return 0
	}
	return 1024
}

func runChaos(cmd *cobra.Command, g *cli.Globals, f chaosFlags, own *workload.Own) error {
	if f.seed == 0 {
		f.seed = rand.Uint64()
	}
	command := f.command()
	if f.swarm {
		random := rand.New(rand.NewPCG(f.seed, 1))
		f.nemesis, f.workload = some(random, f.nemesis), some(random, f.workload)
	}
	if f.memory == 0 && slices.Contains(f.workload, workload.HistoryKind) {
		f.memory = workload.ArchiveAfter
	}
	dir, err := os.MkdirTemp("", chaosDirPrefix)
	if err != nil {
		return err
	}
	servers, err := fleet.New(dir, f.nodes, f.profile)
	if err == nil && f.secure {
		err = servers.Secure()
	}
	if err != nil {
		return err
	}
	net := nemesis.New()
	defer net.Close()
	talk := cli.Unfiltered(cmd.ErrOrStderr())
	r := &chaos.Run{Fleet: servers, Net: net, Duration: f.duration, Patience: f.patience, Footprint: int64(f.footprint) << 20,
		Stay: f.memory, Faults: f.nemesis, Seed: f.seed, AllFaultsWithin: f.allWithin, LeaderOnly: f.leaderOnly}
	if slices.Contains(f.workload, ordersWorkload) {
		ledger := filepath.Join(dir, "worker.ledger")
		r.Orders = &orders.Run{
			Fleet: servers, Executions: int(f.duration / chaosPace), Pace: chaosPace, Ledger: ledger, Talk: talk,
			Worker: []string{"demo", "worker", "--functions", "--ledger", ledger, "--seed", fmt.Sprint(f.seed)},
		}
	}
	if kinds := f.clientKinds(); len(kinds) > 0 || own != nil {
		r.Clients = &workload.Run{Kinds: kinds, Own: own, Seed: f.seed, Pace: f.pace}
	}
	if kinds := chaos.TwinKinds(f.clientKinds()); f.twin && len(kinds) > 0 {
		r.Twin = &workload.Run{Kinds: kinds, Seed: f.seed + 1, Pace: f.pace}
	}
	if f.worker != "" {
		r.Worker = &chaos.Worker{Command: f.worker, Talk: talk}
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), max(f.duration, f.allWithin)+chaosRest)
	defer cancel()
	fmt.Fprintf(talk, "starting %d servers (profile %s, seed %d)\n", f.nodes, f.profile, f.seed)
	watching, unwatch := context.WithCancel(ctx)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		showProgress(watching, talk, r.Progress)
	}()
	e, err := r.Evidence(ctx)
	unwatch()
	<-watched
	servers.Stop() // before their directory is deleted
	if err != nil {
		return &cli.CodedError{Code: cli.ExitFailed, Err: fmt.Errorf("%w (logs are in %s)", err, dir)}
	}
	e.Version, e.Command, e.Profile = g.FullVersion, command, f.profile
	return reportEvidence(cmd, g, e, f.report, dir)
}

// some returns a random non-empty subset of a list, in the original order.
func some(random *rand.Rand, all []string) []string {
	if len(all) == 0 {
		return nil
	}
	sure := random.IntN(len(all))
	var out []string
	for i, one := range all {
		if i == sure || random.IntN(2) == 0 {
			out = append(out, one)
		}
	}
	return out
}

// command returns the command line that reproduces the run.
func (f *chaosFlags) command() string {
	out := fmt.Sprintf("pawl chaos run --nodes %d --duration %s --seed %d", f.nodes, f.duration, f.seed)
	if !slices.Equal(f.nemesis, chaos.DefaultKinds(canBreak)) {
		out += " --nemesis " + strings.Join(f.nemesis, ",")
	}
	if len(f.workload) == 0 {
		out += " --workload none"
	} else if !slices.Equal(f.workload, defaultWorkloads(f.secure)) {
		out += " --workload " + strings.Join(f.workload, ",")
	}
	if f.allWithin != 0 {
		out += fmt.Sprintf(" --all-faults-within %s", f.allWithin)
	}
	if f.pace != 0 {
		out += fmt.Sprintf(" --pace %s", f.pace)
	}
	if f.leaderOnly {
		out += " --leader-only"
	}
	if f.profile != server.Defaults().Profile {
		out += " --profile " + f.profile
	}
	if f.secure {
		out += " --secure"
	}
	if f.twin {
		out += " --twin-namespace"
	}
	if f.swarm {
		out += " --swarm"
	}
	if f.patience != servedWithin {
		out += fmt.Sprintf(" --patience %s", f.patience)
	}
	if f.footprint != usualFootprint() {
		out += fmt.Sprintf(" --footprint %d", f.footprint)
	}
	if f.memory != 0 {
		out += fmt.Sprintf(" --memory %s", f.memory)
	}
	if len(f.definitions) > 0 {
		out += " --definition " + cli.ShellQuote(strings.Join(f.definitions, ",")) + " --input " + cli.ShellQuote(f.input)
	}
	if f.worker != "" {
		out += " --worker " + cli.ShellQuote(f.worker)
	}
	return out
}
