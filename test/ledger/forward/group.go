package forward

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// In each tick, the operators act and then tickTime passes. A step fails six times before killTick.
	ticks, failoverTick, killTick = 10, 2, 6
	tickTime                      = 4 * time.Second
	// leaseTime is that of the interpreters.
	leaseTime = 20 * time.Second
	// outageTime is the time without a worker. It exceeds timeLimit.
	outageTime = 12 * time.Hour
	// recoveryTime exceeds the longest backoff, and dayTime the sum of all backoffs of a step.
	recoveryTime, dayTime = 11 * time.Minute, 30 * time.Hour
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
	command []string
	codeDir string
	bank    *httptest.Server
	worker  *exec.Cmd
	runs    []*run
	// owners maps the id of each listed execution to its run, or to nil for a probe.
	owners map[string]*run
	// hold is set while the bank delays its responses. It sends them when the channel is closed.
	hold atomic.Pointer[chan struct{}]
	// probed is the id of the last probe that has reached the bank.
	probed atomic.Value
}

func runGroup(t *testing.T, config Config, index int, seeds []uint64) []*run {
	ctx, cancel := context.WithTimeout(t.Context(), groupTimeout)
	defer cancel()
	nodes := 1
	if index%replicatedRatio == 0 {
		nodes = 3
	}
	g := &group{cluster: startCluster(t, config.Server, nodes), command: config.Interpreter, codeDir: t.TempDir(), owners: map[string]*run{}}
	for i, seed := range seeds {
		g.runs = append(g.runs, newRun(g, strconv.Itoa(i), generate(seed)))
	}
	g.bank = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) { g.serve(ctx, w, req) }))
	t.Cleanup(g.bank.Close)
	t.Cleanup(g.killWorker)
	must(t, g.deploy(probeOrder, deployment{}))
	g.injectFaults(ctx, index%2 == 0)
	g.recover(ctx)
	g.killWorker()
	g.bank.Close()
	g.observe(ctx)
	g.each(func(r *run) { r.finish(ctx) })
	return g.runs
}

// injectFaults runs the ticks. Either the first or the second worker replays after every result.
func (g *group) injectFaults(ctx context.Context, eager bool) {
	g.startWorker(eager)
	g.probe(ctx)
	for tick := range ticks {
		act := func() { g.each(func(r *run) { r.tick(ctx, tick) }) }
		switch {
		case tick == failoverTick && g.nodes > 1:
			g.crashDuring(ctx, act, "failover", func() { g.control(ctx, "/failover") })
			g.forceSkip(ctx, leaseTime) // The old leader may have leased tasks that no worker has received.
		case tick == killTick:
			g.crashDuring(ctx, act, "worker kill", g.killWorker)
			g.forceSkip(ctx, outageTime)
			g.startWorker(!eager)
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
	marker := g.probe(ctx)
	g.skip(ctx, time.Minute)
	g.awaitArchive(ctx, marker)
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
	for _, x := range slices.Backward(g.list(ctx)) {
		if _, known := g.owners[x.Id]; !known {
			got, err := g.client.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: x.Id})
			must(g.t, err)
			var in input
			must(g.t, json.Unmarshal([]byte(got.Execution.Input), &in))
			g.owners[x.Id] = g.runOf(in.Order)
		}
		listed[g.owners[x.Id]] = append(listed[g.owners[x.Id]], x)
	}
	g.each(func(r *run) {
		for _, x := range listed[r] {
			if old := r.execution(x.Id); old == nil || old.Status != x.Status || old.UnknownOutcomes != x.UnknownOutcomes {
				r.read(ctx, x.Id)
			}
		}
	})
}

// runOf returns nil for the order of a probe.
func (g *group) runOf(order string) *run {
	if i, err := strconv.Atoi(order); err == nil {
		return g.runs[i]
	}
	return nil
}

func (g *group) serve(ctx context.Context, w http.ResponseWriter, req *http.Request) {
	var q request
	if json.NewDecoder(req.Body).Decode(&q) != nil { // The worker was killed while it sent the request.
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	var reply response
	hold := g.hold.Load()
	if r := g.runOf(q.Order); r != nil {
		reply = r.serve(ctx, q, hold != nil)
	} else {
		g.probed.Store(q.Execution)
	}
	if hold != nil {
		<-*hold
	}
	fmt.Fprint(w, encode(reply))
}

// probe starts an execution, and waits until its step has reached the bank.
func (g *group) probe(ctx context.Context) (id string) {
	in := encode(input{probeOrder, &node{Op: "pay", ID: "p", Name: "pay"}, map[string]int{}, 0})
	testwait.NoError(g.t, "the registration of the functions", func() error {
		started, err := g.client.Executions().Start(ctx, &apiv1.StartExecutionRequest{Name: "plain", Input: in})
		id = started.GetExecutionId()
		return err
	})
	testwait.Until(g.t, "the step of "+id, func() bool { return g.probed.Load() == id })
	return id
}

func (g *group) startWorker(eager bool) {
	cmd, log := exec.Command(g.command[0], g.command[1:]...), testlog.File(g.t, "worker")
	cmd.Env = append(new(fleet.Fleet).Environment(), "PAWL_ADDR="+g.Addr, "LEDGER_BANK="+g.bank.Listener.Addr().String(),
		"LEDGER_CODE="+g.codeDir, fmt.Sprint("LEDGER_EAGER=", eager))
	cmd.Stdout, cmd.Stderr = log, log
	must(g.t, cmd.Start())
	g.worker = cmd
}

func (g *group) killWorker() {
	if g.worker == nil {
		return
	}
	_ = g.worker.Process.Kill() // An error means that the worker has exited, which is reported below.
	if err := g.worker.Wait(); g.worker.ProcessState.Exited() {
		g.t.Errorf("the worker has exited: %v", err)
	}
	g.worker = nil
}

// deploy atomically replaces the file that describes the code of an order.
func (g *group) deploy(order string, d deployment) error {
	path := filepath.Join(g.codeDir, order)
	return errors.Join(os.WriteFile(path+".new", []byte(encode(d)), 0o600), os.Rename(path+".new", path))
}
