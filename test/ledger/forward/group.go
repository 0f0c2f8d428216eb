package forward

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// In each tick, the operators act and then tickTime passes. A step fails six times before killTick.
	ticks, failoverTick, killTick = 10, 2, 6
	tickTime                      = 4 * time.Second
	// leaseTime is that of the interpreters.
	leaseTime = 20 * time.Second
	// outageTime is the time without a worker. It exceeds timeLimit and waitTimeout.
	outageTime = 12 * time.Hour
	// recoveryTime exceeds the longest backoff, and dayTime is the limit of the default retries.
	recoveryTime, dayTime = 11 * time.Minute, 23 * time.Hour
	// maxPasses bounds the passes in which the operators follow advice. Each pass resolves a call in every scenario.
	maxPasses = 40
	// One group in replicatedRatio has three nodes and a failover. The others save CPU time with one node. That node
	// cannot restart, because a sandbox node does not keep its archive.
	replicatedRatio = 3
	// parallelRuns limits the driver's concurrent requests.
	parallelRuns = 16
	// groupTimeout only detects a stuck cluster.
	groupTimeout = 20 * time.Minute
	// probeOrder is the order of the executions that ensure that an attempt is running during a crash.
	probeOrder = "probe"
)

// group runs scenarios in lockstep on one cluster, because they share its clock.
type group struct {
	*cluster
	command    []string
	namespaces []*namespace
	runs       []*run // of all namespaces
	// claims maps each execution id and idempotency key to the namespace in which it was first seen.
	claims sync.Map
	// hold is set while the bank delays its responses. It sends them when the channel is closed.
	hold atomic.Pointer[chan struct{}]
}

func runGroup(t *testing.T, config Config, index int, scenarios []scenario) []*run {
	ctx, cancel := context.WithTimeout(t.Context(), groupTimeout)
	defer cancel()
	nodes := 1
	if index%replicatedRatio == 0 {
		nodes = 3
	}
	g := &group{cluster: startCluster(t, config.Server, nodes), command: config.Interpreter}
	for _, name := range namespaceNames {
		g.namespaces = append(g.namespaces, newNamespace(ctx, g, name))
	}
	// A single scenario runs in every namespace, so that it repeats a failure in any of them.
	for i := range max(len(scenarios), len(g.namespaces)) {
		n := g.namespaces[i%len(g.namespaces)]
		r := newRun(n, strconv.Itoa(len(n.runs)), scenarios[i%len(scenarios)])
		g.runs, n.runs = append(g.runs, r), append(n.runs, r)
	}
	g.injectFaults(ctx, index%2 == 0)
	g.recover(ctx)
	g.killWorkers()
	for _, n := range g.namespaces {
		n.bank.Close()
	}
	g.observe(ctx)
	g.each(func(r *run) { r.finish(ctx) })
	return g.runs
}

// injectFaults runs the ticks. Either the first or the second worker replays after every result.
func (g *group) injectFaults(ctx context.Context, eager bool) {
	g.startWorkers(eager)
	g.probe(ctx)
	for tick := range ticks {
		act := func() { g.each(func(r *run) { r.tick(ctx, tick) }) }
		switch {
		case tick == failoverTick && g.nodes > 1:
			g.crashDuring(ctx, act, "failover", func() { g.control(ctx, "/failover") })
			g.forceSkip(ctx, leaseTime) // The old leader may have leased tasks that no worker has received.
		case tick == killTick:
			g.crashDuring(ctx, act, "worker kill", g.killWorkers)
			g.forceSkip(ctx, waitTimeout/4)
			g.each(func(r *run) { r.answerWaits(ctx, tick) })
			g.forceSkip(ctx, outageTime)
			g.startWorkers(!eager)
		default:
			act()
		}
		g.skip(ctx, tickTime)
		g.observe(ctx)
	}
}

// crashDuring calls act, and then crashes a process while the bank withholds its responses to the resulting attempts.
func (g *group) crashDuring(ctx context.Context, act func(), name string, crash func()) {
	released := make(chan struct{})
	g.hold.Store(&released)
	defer func() { g.hold.Store(nil); close(released) }()
	act()
	g.probe(ctx)
	crash()
	g.each(func(r *run) {
		if r.held {
			r.covered[name], r.held = true, false
		}
	})
}

// recover ends the faults, and brings all executions to their end.
func (g *group) recover(ctx context.Context) {
	g.each(func(r *run) { r.endFaults(ctx) })
	g.followAdvice(ctx, 0) // No time passes, so a backoff cannot hide a command that has no effect.
	g.skip(ctx, recoveryTime)
	g.observe(ctx)
	g.each(func(r *run) { r.checkAutomaticRecovery(ctx) })
	g.followAdvice(ctx, time.Minute)
	markers := g.probe(ctx)
	g.skip(ctx, time.Minute)
	for n, id := range markers {
		g.awaitArchive(ctx, n.client, id)
	}
	if slices.ContainsFunc(g.runs, func(r *run) bool { return r.kind == "day" }) {
		g.skip(ctx, dayTime)
		g.each(func(r *run) { r.endDayOutage(ctx) })
	}
	g.each(func(r *run) { r.repeatBatch(ctx) })
	g.followAdvice(ctx, time.Minute)
}

// followAdvice lets the operators run the commands that "why" names, until it names none.
func (g *group) followAdvice(ctx context.Context, pause time.Duration) {
	for range maxPasses {
		g.skip(ctx, pause)
		g.observe(ctx)
		var busy atomic.Bool
		g.each(func(r *run) {
			r.answerWaits(ctx, ticks)
			if r.attended && (r.followAdvice(ctx) || pause > 0 && r.isOpen()) {
				busy.Store(true)
			}
		})
		if !busy.Load() {
			return
		}
	}
}

// each calls f with the lock of every run that has not failed.
func (g *group) each(f func(*run)) {
	var all sync.WaitGroup
	slots := make(chan struct{}, parallelRuns)
	for _, r := range g.runs {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			r.mu.Lock()
			defer r.mu.Unlock()
			if r.err == nil {
				f(r)
			}
		})
	}
	all.Wait()
}

// observe reads the executions that are new, or that have ended or reopened.
func (g *group) observe(ctx context.Context) {
	listed := map[*run][]*apiv1.Execution{}
	for _, n := range g.namespaces {
		n.listByRun(ctx, listed)
	}
	g.each(func(r *run) {
		for _, x := range listed[r] {
			if old := r.execution(x.Id); old == nil || old.Status != x.Status || old.UnknownOutcomes != x.UnknownOutcomes {
				r.read(ctx, x.Id)
			}
		}
	})
}

// probe starts an execution in each namespace, and waits until their steps have reached the banks.
func (g *group) probe(ctx context.Context) map[*namespace]string {
	ids := map[*namespace]string{}
	for _, n := range g.namespaces {
		ids[n] = n.probe(ctx)
	}
	return ids
}

func (g *group) startWorkers(eager bool) {
	for _, n := range g.namespaces {
		n.startWorker(eager)
	}
}

func (g *group) killWorkers() {
	for _, n := range g.namespaces {
		n.killWorker()
	}
}
