// Package load measures three servers on this machine: how many steps they carry and how
// soon, what that takes, and how long nothing is acknowledged when a leader dies. Bench is one
// measurement; Work is what its worker process does. The figures are of the machine as it is,
// and of what else it does.
package load

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/jepsen/fleet"
	pawl "github.com/pawlhq/pawl/sdk"
)

// Bench is one measurement. Its exported fields are set before Measure is called.
type Bench struct {
	Fleet    *fleet.Fleet  // runs nothing yet, and is left up
	Worker   []string      // starts a process that calls Work until it is killed
	Seconds  int           // how long each load lasts
	Only     string        // "native" or "rest" leaves out the other loads, "waiting" both; empty is all
	Kills    int           // leaders to kill for the gap; 0 leaves it out, and CatchUp
	Waiting  int           // waiting executions to measure memory with; 0 leaves it out
	Ended    int           // executions that end before those
	Timers   int           // timers that are due at one moment; 0 leaves them out
	Size     int           // of a fork and a backlog; 0 leaves out all of Shapes
	Soak     time.Duration // how long loads follow each other, to see what grows
	Flood    bool          // ask for more than the servers can do
	Profiles string        // folder for processor profiles of each node, none when empty
	Talk     io.Writer     // is told what is measured
	// Functions measures durable functions instead of the other workloads. The worker must serve them.
	Functions bool
	// Policies, if set, measures policies instead of the other workloads.
	Policies *PolicySizes
	// Incidents, if set, measures a provider's outage with each number of orders instead of the other workloads.
	Incidents []int
	// Brief shortens the loads, the long function and the wait for stable memory. It tests the benchmark
	// itself, and its results are meaningless.
	Brief bool

	admin *fleet.Account
	// tls configures the connections of REST callers. It is nil for an open fleet.
	tls    *tls.Config
	client *pawl.Client
	worker *exec.Cmd
}

const (
	threeSteps = `{"name":"bench","version":1,"schemaVersion":2,"tasks":[
 {"name":"bench_1","taskReferenceName":"t1","type":"SIMPLE","inputParameters":{"p":"${workflow.input.p}"}},
 {"name":"bench_2","taskReferenceName":"t2","type":"SIMPLE","inputParameters":{"p":"${t1.output.p}"}},
 {"name":"bench_3","taskReferenceName":"t3","type":"SIMPLE","inputParameters":{"p":"${t2.output.p}"}}]}`
	noStep  = `{"name":"bench_noop","version":1,"schemaVersion":2,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`
	waiting = `{"name":"bench_wait","version":1,"schemaVersion":2,"tasks":[{"name":"w","taskReferenceName":"w","type":"WAIT"}]}`
	// payload is the size of each input and output.
	payload = 256
)

func input() []byte { return inputOf(payload) }

func inputOf(size int) []byte {
	return []byte(`{"p":"` + strings.Repeat("x", size-len(`{"p":""}`)) + `"}`)
}

// quiet keeps what clients tell of nodes that are down out of the log.
var quiet = pawl.WithLogger(slog.New(slog.DiscardHandler))

// Measure starts the servers and a worker and takes all figures. It is called once.
func (b *Bench) Measure(ctx context.Context) (*Figures, error) {
	machine, err := measureMachine(b.Fleet.Dir)
	if err != nil {
		return nil, fmt.Errorf("measure the machine: %w", err)
	}
	if b.Profiles != "" {
		if err := os.MkdirAll(b.Profiles, 0o750); err != nil {
			return nil, err
		}
	}
	if err := b.Fleet.Start(ctx); err != nil {
		return nil, err
	}
	worker, err := b.createAccounts(ctx)
	if err != nil {
		return nil, err
	}
	c, err := pawl.Dial(ctx, b.admin.Options...)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	b.client = c
	for _, source := range []string{threeSteps, restDefinition, noStep, waiting, timed, fanned, heavy} {
		if err := c.Apply(ctx, []byte(source)); err != nil {
			return nil, err
		}
	}
	out := &Figures{Machine: machine, Secure: b.tls != nil}
	if info, err := os.Stat(b.Fleet.Program); err == nil {
		out.BinaryBytes = info.Size()
	}
	b.worker = worker.Command(b.Worker...)
	b.worker.Stderr = b.Talk
	if err := b.worker.Start(); err != nil {
		return nil, err
	}
	defer func() {
		_ = b.worker.Process.Kill() // an error says that it has ended
		_ = b.worker.Wait()
	}()
	for _, measure := range b.parts() {
		if err := measure(ctx, out); err != nil {
			return nil, err
		}
	}
	if out.Search, err = b.search(ctx); err != nil {
		return nil, err
	}
	return out, b.purge(ctx, out)
}

// part takes some of the figures.
type part func(context.Context, *Figures) error

func (b *Bench) parts() []part {
	if b.Functions {
		return []part{b.functions}
	}
	if b.Policies != nil {
		return []part{b.policies}
	}
	if b.Incidents != nil {
		return []part{b.incidents}
	}
	loads := map[string][]part{
		"":       {b.native, b.doors, b.shapes, b.overloadSDK, b.overloadREST, b.timers},
		"native": {b.native, b.overloadSDK, b.timers},
		"rest":   {b.doors, b.overloadREST, b.timers},
	}
	return append(loads[b.Only], b.soak, b.catchUp, b.atRest, b.gaps)
}

// How many executions are in flight.
const usualLoad, mostLoad = 64, 512

func (b *Bench) native(ctx context.Context, out *Figures) error {
	for _, inFlight := range []int{1, usualLoad, mostLoad} {
		fmt.Fprintf(b.Talk, "%d in flight for %d s\n", inFlight, b.Seconds)
		l, err := b.load(ctx, inFlight)
		if err != nil {
			return err
		}
		out.Loads = append(out.Loads, l)
	}
	return nil
}

// warmUp is how long a load runs before it is measured.
const warmUp = 2 * time.Second

// load is one load by the SDK, which keeps a number of executions in flight.
func (b *Bench) load(ctx context.Context, inFlight int) (Load, error) {
	return b.loadWhile(ctx, inFlight, b.seconds)
}

// seconds is how long a load usually lasts.
func (b *Bench) seconds(ctx context.Context) {
	wait(ctx, b.shortened(time.Duration(b.Seconds)*time.Second))
}

// briefFactor is how many times shorter a Brief benchmark is.
const briefFactor = 100

func (b *Bench) shortened(d time.Duration) time.Duration {
	if b.Brief {
		return d / briefFactor
	}
	return d
}

// loadWhile is load for as long as lasts takes.
func (b *Bench) loadWhile(ctx context.Context, inFlight int, lasts func(context.Context)) (Load, error) {
	s, err := b.client.Session(ctx)
	if err != nil {
		return Load{}, err
	}
	l, err := b.runWhile(ctx, "", inFlight, lasts, func(ctx context.Context) error {
		_, err := carry(ctx, s, "bench", input())
		return err
	})
	return l, errors.Join(err, s.Close(ctx))
}

// run keeps a number of executions in flight and measures while it lasts. The profiles of the
// nodes are named after it.
func (b *Bench) run(ctx context.Context, name string, inFlight int, one func(context.Context) error) (Load, error) {
	return b.runWhile(ctx, name, inFlight, b.seconds, one)
}

// runWhile is like run, but measures until lasts returns. The load continues until the executions that overlap
// the measured interval have ended, so that they do not end faster than the others.
func (b *Bench) runWhile(ctx context.Context, name string, inFlight int, lasts func(context.Context), one func(context.Context) error) (Load, error) {
	var measuring, over atomic.Bool
	var mu sync.Mutex
	var spans []span
	ending, stop := context.WithCancel(ctx)
	defer stop()
	var callers, overlapping sync.WaitGroup
	overlapping.Add(inFlight)
	errs := make(chan error, inFlight)
	for range inFlight {
		callers.Go(func() {
			done := sync.OnceFunc(overlapping.Done)
			defer done()
			for ending.Err() == nil {
				began := time.Now()
				if err := one(ctx); err != nil {
					errs <- err
					return
				}
				if measuring.Load() {
					mu.Lock()
					spans = append(spans, span{began, time.Now()})
					mu.Unlock()
				}
				if over.Load() {
					done()
				}
			}
		})
	}
	wait(ctx, b.shortened(warmUp))
	measuring.Store(true)
	before, began := b.meter(), time.Now()
	profiled := b.profileNodes(ctx, name+strconv.Itoa(inFlight))
	lasts(ctx)
	after, interval := b.meter(), span{began, time.Now()}
	over.Store(true)
	overlapping.Wait()
	stop()
	callers.Wait()
	if err := <-profiled; err != nil {
		return Load{}, err
	}
	select {
	case err := <-errs:
		return Load{}, err
	default:
	}
	return summary(inFlight, spans, interval, before, after), nil
}

// carry takes one execution from start to end, and gives its id.
func carry(ctx context.Context, s *pawl.Session, name string, input []byte) (string, error) {
	p, err := s.Start(ctx, name, 0, input)
	if err != nil {
		return "", err
	}
	end, err := p.Ended(ctx)
	if err != nil {
		return "", err
	}
	if end.Status != pawl.Completed {
		return "", fmt.Errorf("execution %s is %s: %s", end.ID, end.Status, end.Reason)
	}
	return end.ID, nil
}

func wait(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}

// Work answers the tasks of a measurement until ctx ends, and optionally serves its functions.
func Work(ctx context.Context, addresses []string, functions bool) error {
	c, err := pawl.Dial(ctx, pawl.WithAddresses(addresses...), quiet)
	if err != nil {
		return err
	}
	defer c.Close()
	// By default, the long function would stay in memory for up to a minute before each of its replays.
	w := pawl.NewWorker(c, pawl.WithBuild(""), pawl.WithConcurrency(1024), pawl.WithKeepTime(time.Second))
	for _, name := range []string{"bench_1", "bench_2", "bench_3"} {
		pawl.Handle(w, name, func(_ context.Context, t *pawl.Task[json.RawMessage]) (json.RawMessage, error) { return t.Input, nil })
	}
	if functions {
		w.Add(benchFunctions()...)
	}
	return w.Run(ctx)
}
