// Command peers runs the same workloads on Pawl, DBOS and Restate, and prints the results as
// Markdown tables. "make bench-peers" installs the packages and runs it in this directory; see README.md.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/pawlhq/pawl/test/peers/go/load"
)

var (
	allWorkloads = []string{"chain", "counter"}
	allLanguages = []string{"go", "python", "typescript"}
	allSystems   = []string{"pawl", "dbos", "restate"}
	clusterSizes = []int{1, 3}
)

const (
	// manyInFlight is the concurrency of the throughput measurement. Latency is measured with one execution in flight.
	manyInFlight = 64
	// warmUp lets connection pools fill and JIT compilers finish.
	warmUp = 2 * time.Second
	// startupTimeout is the time that one measurement may take in addition to its load.
	startupTimeout = time.Minute
)

// bench holds the options of a run.
type bench struct {
	workloads          []string
	languages, systems []string
	seconds            float64
	rounds             int
	pawl               string // the server binary
	postgres           string // the directory with initdb and postgres
	node               string // the Node binary
	programs           string // the directory with the Go programs
}

// cell identifies one measurement, which each round repeats.
type cell struct {
	language, system string
	nodes, inFlight  int
	keys             int // of the counter workload; 0 for the chain
}

func main() {
	b, err := parseFlags(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench-peers:", err)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	code := 0
	if os.Getenv(isolatedVariable) == "" {
		code, err = runIsolated(ctx)
	} else {
		err = b.run(ctx)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench-peers:", err)
		code = 1
	}
	os.Exit(code)
}

func parseFlags(args []string) (*bench, error) {
	b, flags := &bench{}, flag.NewFlagSet("peers", flag.ExitOnError)
	workloads := flags.String("workloads", strings.Join(allWorkloads, ","), "workloads to measure")
	languages := flags.String("languages", strings.Join(allLanguages, ","), "languages to measure")
	systems := flags.String("systems", strings.Join(allSystems, ","), "systems to measure")
	flags.Float64Var(&b.seconds, "seconds", 4, "duration of a throughput measurement; a latency measurement takes half as long")
	flags.IntVar(&b.rounds, "rounds", 2, "number of rounds")
	flags.StringVar(&b.pawl, "pawl", "../../bin/pawl", "the pawl binary")
	flags.StringVar(&b.postgres, "postgres", "../../bin/postgresql/bin", "the directory with initdb and postgres")
	flags.StringVar(&b.node, "node", "../../bin/nodejs/bin/node", "the Node binary, version 22 or later")
	flags.StringVar(&b.programs, "programs", "../../bin/peers", "the directory with the compiled Go programs")
	_ = flags.Parse(args) // It exits on an error.
	var errs [5]error
	b.languages, errs[0] = choose("languages", *languages, allLanguages)
	b.systems, errs[1] = choose("systems", *systems, allSystems)
	if !(b.seconds >= 1 && b.seconds <= 3600) || b.rounds < 1 {
		errs[2] = errors.New("seconds must be from 1 to 3600, and rounds must be at least 1")
	}
	b.postgres, errs[3] = filepath.Abs(b.postgres) // PostgreSQL runs in another directory.
	b.workloads, errs[4] = choose("workloads", *workloads, allWorkloads)
	if errors.Join(errs[:]...) == nil && len(b.cells(0)) == 0 {
		return nil, errors.New("the workload counter needs the language go, and the system pawl or restate")
	}
	return b, errors.Join(errs[:]...)
}

// choose returns the allowed names that occur in list, which is separated by commas or spaces.
func choose(option, list string, allowed []string) ([]string, error) {
	names := strings.Fields(strings.ReplaceAll(list, ",", " "))
	if len(names) == 0 || slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(allowed, name) }) {
		return nil, fmt.Errorf("%s is %q; choose from %s", option, list, strings.Join(allowed, ", "))
	}
	return slices.DeleteFunc(slices.Clone(allowed), func(name string) bool { return !slices.Contains(names, name) }), nil
}

// run measures every cell in every round. After a failure it continues with the other cells, and prints their results.
func (b *bench) run(ctx context.Context) error {
	interfaces, err := net.Interfaces()
	if err != nil {
		return fmt.Errorf("list the network interfaces: %w", err)
	}
	if err := checkIsolated(interfaces); err != nil {
		return err
	}
	if err := enableLoopback(); err != nil {
		return fmt.Errorf("enable the loopback interface: %w", err)
	}
	versions, err := b.versions(ctx)
	if err != nil {
		return err
	}
	began, all, failures := time.Now(), results{}, 0
	for round := range b.rounds {
		for _, c := range b.cells(round) {
			fmt.Fprintf(os.Stderr, "round %d, %s, %d-node %s, %d in flight: ", round+1, c.language, c.nodes, c.system, c.inFlight)
			if c.keys > 0 {
				fmt.Fprintf(os.Stderr, "%d-key counter: ", c.keys)
			}
			r, err := b.measure(ctx, c)
			switch {
			case ctx.Err() != nil:
				return errors.New("interrupted")
			case err != nil:
				failures++
				fmt.Fprintln(os.Stderr, err)
			default:
				all[c] = append(all[c], r)
				fmt.Fprintf(os.Stderr, "%.0f executions per second, p50 %.2f ms\n", r.PerSecond, r.P50)
			}
		}
	}
	fmt.Fprintf(os.Stderr, "finished after %s\n\n", time.Since(began).Round(time.Second))
	fmt.Print(b.report(all), "\n", versions)
	if failures > 0 {
		return fmt.Errorf("%d measurements failed", failures)
	}
	return nil
}

// cells returns the measurements of a round. Compared systems run back to back, and every second round
// reverses their order, so that a drift of the machine's speed affects them equally.
func (b *bench) cells(round int) (cells []cell) {
	for _, language := range b.languages {
		for _, nodes := range b.chainSizes() {
			systems := b.systemsWith(nodes)
			if round%2 == 1 {
				slices.Reverse(systems)
			}
			for _, inFlight := range []int{manyInFlight, 1} {
				for _, system := range systems {
					cells = append(cells, cell{language, system, nodes, inFlight, 0})
				}
			}
		}
	}
	return append(cells, b.counterCells(round)...)
}

// chainSizes returns the cluster sizes on which the chain workload runs.
func (b *bench) chainSizes() []int {
	if !slices.Contains(b.workloads, "chain") {
		return nil
	}
	return clusterSizes
}

// systemsWith returns the selected systems that can run on the given number of nodes.
// DBOS runs only on one node, because PostgreSQL has no built-in automatic failover.
func (b *bench) systemsWith(nodes int) []string {
	return slices.DeleteFunc(slices.Clone(b.systems), func(system string) bool { return system == "dbos" && nodes > 1 })
}

// measure starts servers with empty data directories, runs one program against them, and stops them.
func (b *bench) measure(ctx context.Context, c cell) (r load.Result, err error) {
	seconds := b.seconds
	if c.inFlight == 1 {
		seconds /= 2
	}
	ctx, cancel := context.WithTimeout(ctx, startupTimeout+warmUp+time.Duration(seconds*float64(time.Second)))
	defer cancel()
	servers, err := newServers()
	if err != nil {
		return r, err
	}
	defer func() { err = servers.close(err) }()
	var settings load.Settings
	switch c.system {
	case "pawl":
		settings, err = servers.startPawl(ctx, b.pawl, c.nodes)
	case "dbos":
		settings, err = servers.startPostgres(ctx, b.postgres)
	case "restate":
		settings, err = servers.startRestate(ctx, c.nodes)
	}
	if err != nil {
		return r, err
	}
	settings.InFlight, settings.WarmUp, settings.Seconds, settings.Keys = c.inFlight, warmUp.Seconds(), seconds, c.keys
	argument, err := json.Marshal(settings)
	if err != nil {
		return r, err
	}
	out, err := output(b.program(ctx, c, string(argument)))
	if err != nil {
		return r, errors.Join(err, ctx.Err())
	}
	if err := json.Unmarshal([]byte(out[strings.LastIndexByte(out, '\n')+1:]), &r); err != nil || r.PerSecond <= 0 {
		return r, fmt.Errorf("the program printed no result: %s", tail(out))
	}
	if servers.verify != nil {
		if err := servers.verify(ctx); err != nil {
			return r, fmt.Errorf("check the cluster after the measurement: %w", err)
		}
	}
	return r, nil
}

const python = "python/.venv/bin/python"

func (b *bench) program(ctx context.Context, c cell, settings string) *exec.Cmd {
	switch c.language {
	case "python":
		return command(ctx, python, "python/on_"+c.system+".py", settings)
	case "typescript":
		return command(ctx, b.node, "typescript/dist/"+c.system+".js", settings)
	}
	return command(ctx, filepath.Join(b.programs, c.system), settings)
}
