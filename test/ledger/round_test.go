//go:build unix

package ledger_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/internal/syncx"
	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	// workers is the number of worker processes. The first replays after every result.
	workers = 2
	// startInterval spreads the starts, so that most time limits expire at their intended point.
	startInterval = 25 * time.Millisecond
	// maxActive limits the scenarios that run before a fault, so that polls cannot overload a slow cluster.
	maxActive = 40
	// roundTimeout only detects a stuck cluster.
	roundTimeout = 10 * time.Minute
	// probeOrder is the order of the executions that only check whether a worker is ready.
	probeOrder = "empty"
)

// target is a language and the command that starts its interpreter.
type target struct {
	language string
	command  []string
}

// round runs scenarios with the same fault concurrently, on one cluster with its own workers and bank.
type round struct {
	target
	t       *testing.T
	fleet   *fleet.Fleet
	client  *pawl.Client
	bank    *httptest.Server
	workers []*exec.Cmd
	host    *host    // only in a round of scripts
	rollout *rollout // only in a round with builds
	runs    []*run
	// keys maps each idempotency key to the work that first used it.
	keys sync.Map
	// faulted is closed after the kill or the backup.
	faulted chan struct{}
}

func runRound(t *testing.T, target target, scenarios []scenario) []*run {
	ctx, cancel := context.WithTimeout(t.Context(), roundTimeout)
	defer cancel()
	r, fault := &round{target: target, t: t, faulted: make(chan struct{})}, scenarios[0].fault
	var arrived, finished sync.WaitGroup
	active := make(chan struct{}, maxActive)
	for i, s := range scenarios {
		arrived.Add(1)
		r.runs = append(r.runs, r.newRun(i, s))
		r.runs[i].arrive = sync.OnceFunc(func() { <-active; arrived.Done() })
	}
	if scenarios[0].builds != nil {
		r.rollout = newRollout(r)
	}
	r.startBank(ctx)
	r.startCluster(ctx, fault)
	t.Cleanup(finished.Wait)
	t.Cleanup(r.killWorkers)
	r.configure(ctx, fault)
	if r.hasForeignProgram(fault) {
		r.startForeignProgram(ctx)
	}
	r.startWorkers(ctx)
	for _, run := range r.runs {
		active <- struct{}{}
		finished.Go(func() { run.start(ctx); run.finish(ctx) })
		syncx.Sleep(ctx, startInterval)
	}
	arrived.Wait()
	r.inject(ctx, fault)
	r.complete(ctx, func() { close(r.faulted); finished.Wait() })
	if fault == "restore" {
		r.restore(ctx)
		for _, run := range r.runs {
			finished.Go(func() { run.finish(ctx) })
		}
		r.complete(ctx, finished.Wait)
	}
	check(t, ctx.Err())
	r.killWorkers()
	r.bank.Close()
	for _, run := range r.runs { // A request may have reached the bank after the end of its execution.
		if run.err != nil {
			continue
		}
		if v := run.check(); v != nil {
			run.fail(v)
		}
	}
	return r.runs
}

// complete calls finish, which waits for all scenarios. A round with builds also retires the old builds.
func (r *round) complete(ctx context.Context, finish func()) {
	if r.rollout == nil {
		finish()
	} else {
		r.rollout.retireOldBuilds(ctx, finish)
	}
}

func (r *round) hasFailedScenario() bool {
	return slices.ContainsFunc(r.runs, func(run *run) bool {
		run.mu.Lock()
		defer run.mu.Unlock()
		return run.err != nil
	})
}

func (r *round) newRun(order int, s scenario) *run {
	return &run{round: r, order: strconv.Itoa(order), rivals: map[string]string{}, pending: slices.Clone(s.disturbances),
		evidence: evidence{scenario: s, taken: map[string]int{}, parents: map[string]string{}, sharesBranches: r.language == "typescript",
			pinning: pinning{methodBuilds: map[string]string{}, interrupted: map[callID]string{}, unrefunded: map[string]string{}}}}
}

func (r *round) startBank(ctx context.Context) {
	r.bank = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		var q request
		if json.NewDecoder(req.Body).Decode(&q) != nil { // The worker was killed while it sent the request.
			w.WriteHeader(http.StatusBadRequest)
			return
		}
		if q.Order == probeOrder {
			fmt.Fprint(w, encode(response{}))
			return
		}
		i, err := strconv.Atoi(q.Order)
		if err != nil {
			r.t.Errorf("the bank received %+v, want the number of an order", q)
			return
		}
		fmt.Fprint(w, encode(r.runs[i].serve(ctx, q)))
	}))
	r.t.Cleanup(r.bank.Close)
}

func (r *round) startCluster(ctx context.Context, fault string) {
	nodes := 1
	if fault == "kill-leader" {
		nodes = 3
	}
	f, err := fleet.New(testlog.Dir(r.t), nodes, "lan")
	check(r.t, err)
	r.fleet = f
	f.Program, err = filepath.Abs(*serverBinary)
	check(r.t, err)
	for _, n := range f.Nodes {
		n.Program = f.Program
		n.Args = append(n.Args, "--public-url", "http://"+n.Client, "--allow-addresses", "127.0.0.1/32")
	}
	r.t.Cleanup(func() {
		for _, n := range f.Nodes {
			if n.Crashed() {
				r.t.Errorf("%s has crashed: %s", n.Name, n.LastLog())
			}
		}
		f.Stop()
	})
	r.connect(ctx)
}

func (r *round) connect(ctx context.Context) {
	check(r.t, r.fleet.Start(ctx))
	client, err := pawl.Dial(ctx, r.fleet.ClientOptions(pawl.WithAddresses(r.fleet.Addresses()...), pawl.WithLogger(slog.New(slog.DiscardHandler)))...)
	check(r.t, err)
	r.t.Cleanup(client.Close)
	r.client = client
}

// configure removes the retry delays, and sets the time limit and the circuit breaker.
func (r *round) configure(ctx context.Context, fault string) {
	steps := []string{"pay", "wire", "book", "pay_inline", "wire_inline", "book_inline", "refund", "unbook"}
	var documents []object
	for _, name := range append(steps, "link", "alert") {
		documents = append(documents, object{"name": name, "retryCount": 10, "retryDelaySeconds": 0, "timeoutPolicy": "RETRY"})
	}
	documents = append(documents,
		object{"name": "once", "retryCount": 0, "timeoutSeconds": stepTimeout.Seconds(), "responseTimeoutSeconds": stepTimeout.Seconds(), "timeoutPolicy": "RETRY"},
		object{"name": "park_by_type", "park": true, "retryCount": 1, "retryDelaySeconds": 0, "timeoutPolicy": "RETRY"})
	for _, name := range []string{"timed", "timed_async", "strict_timed", "strict_timed_async"} {
		documents = append(documents, timedDefinition(name))
	}
	if fault == "breaker" {
		documents = append(documents, object{"policy": "bank", "taskTypes": steps, "key": "${input.order}",
			"circuitBreaker": object{"failures": breakerFailures, "of": breakerFailures, "openSeconds": breakerOpenTime.Seconds(), "whileOpen": "FAIL"}})
	}
	// A new cluster refuses functions until its leader knows the versions of all nodes.
	testwait.NoError(r.t, "the definitions", func() error { return r.client.Apply(ctx, []byte(encode(documents))) })
	if archivesAtOnce(r.language) {
		_, err := r.client.Retention().SetMemory(ctx, &apiv1.SetMemoryRequest{Seconds: 1})
		check(r.t, err)
	}
}

// timedDefinition returns the definition of a function or a method with timeLimit.
func timedDefinition(name string) object {
	body := object{"name": name + ".v1", "taskReferenceName": "$function", "type": "$function"}
	if entity, _, isMethod := strings.Cut(name, "."); isMethod {
		body["pawl"] = object{"entity": entity}
	}
	return object{"name": name, "version": 1, "timeoutSeconds": timeLimit.Seconds(), "timeoutPolicy": "TIME_OUT_WF", "tasks": []object{body}}
}

// codeDir returns the directory with the programs that are deployed on a worker.
func (r *round) codeDir(worker int) string {
	return filepath.Join(r.fleet.Dir, fmt.Sprint("worker", worker))
}

// codeEnvironment creates the code directory of a worker, and returns the variables that configure its interpreter.
func (r *round) codeEnvironment(worker int) []string {
	dir := r.codeDir(worker)
	check(r.t, os.MkdirAll(dir, 0o700))
	check(r.t, os.WriteFile(filepath.Join(dir, probeOrder), []byte(encode(object{"version": 0, "program": seq()})), 0o600))
	return []string{"LEDGER_CODE=" + dir, fmt.Sprint("LEDGER_EAGER=", worker == 0)}
}

func (r *round) newProcess(log *os.File, env ...string) *exec.Cmd {
	cmd := exec.Command(r.command[0], r.command[1:]...)
	cmd.Env = slices.Concat(r.fleet.Environment(), env,
		[]string{"PAWL_ADDR=" + strings.Join(r.fleet.Addresses(), ","), "LEDGER_BANK=" + r.bank.Listener.Addr().String()})
	cmd.Stdout, cmd.Stderr = log, log
	return cmd
}

func (r *round) startProcess(logName string, env ...string) *exec.Cmd {
	cmd := r.newProcess(testlog.File(r.t, logName), env...)
	check(r.t, cmd.Start())
	return cmd
}

func (r *round) startWorkers(ctx context.Context) {
	if r.rollout != nil {
		r.rollout.startWorkers(ctx)
		return
	}
	for i := range workers {
		r.workers = append(r.workers, r.startProcess(fmt.Sprint("worker", i), r.codeEnvironment(i)...))
	}
	r.probe(ctx, &apiv1.StartExecutionRequest{Name: "plain", Input: encode(object{"order": probeOrder})})
}

// probe runs one execution. A worker takes tasks only after it has registered all its functions.
func (r *round) probe(ctx context.Context, q *apiv1.StartExecutionRequest) {
	ctx, cancel := context.WithTimeout(ctx, testwait.Timeout)
	defer cancel()
	var id string
	testwait.NoError(r.t, "the registration of "+q.Name, func() error {
		started, err := r.client.Executions().Start(ctx, proto.CloneOf(q))
		id = started.GetExecutionId()
		return err
	})
	_, err := pawl.Definition[any, any]{}.Execution(r.client, id).Wait(ctx)
	check(r.t, err)
}

func (r *round) killWorkers() {
	if r.rollout != nil {
		r.rollout.killWorkers()
	}
	for _, cmd := range r.workers {
		r.kill(cmd)
	}
	r.workers = nil
}

func (r *round) kill(worker *exec.Cmd) {
	_ = worker.Process.Kill() // An error means that the worker has exited, which is reported below.
	if err := worker.Wait(); worker.ProcessState.Exited() {
		r.t.Errorf("a worker has exited: %v", err)
	}
}

func (r *round) backupFile() string { return filepath.Join(r.fleet.Dir, "backup.pawl") }

// inject causes the round's fault, while every scenario has ended or is held at its chosen point.
func (r *round) inject(ctx context.Context, fault string) {
	if r.rollout != nil {
		r.rollout.freeze()
	}
	switch fault {
	case "kill-workers":
		r.killWorkers()
		r.startWorkers(ctx)
	case "kill-leader":
		leader, err := r.fleet.Leader(ctx)
		check(r.t, err)
		leader.Kill()
		check(r.t, r.fleet.Start(ctx, leader))
	case "restore":
		execute(r.t, r.fleet.Command("backup", "create", r.backupFile()))
	}
}

// restore replaces the cluster with its backup. The bank keeps the payments that were made after the backup.
func (r *round) restore(ctx context.Context) {
	r.killWorkers()
	r.fleet.Stop()
	for _, run := range r.runs { // A method that was queued during the backup selects its build again.
		run.mu.Lock()
		clear(run.methodBuilds)
		run.mu.Unlock()
	}
	dir := r.fleet.Nodes[0].Dir
	check(r.t, os.RemoveAll(dir))
	execute(r.t, r.fleet.Command("backup", "restore", r.backupFile(), "--data", dir))
	r.connect(ctx)
	r.startWorkers(ctx)
}
