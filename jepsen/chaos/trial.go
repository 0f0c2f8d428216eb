package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/internal/platform"
	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/jepsen/judge"
	pawl "github.com/pawlhq/pawl/sdk"
)

// trialWait limits each wait of a trial: for its worker to start, for a lease to expire, and for its executions to finish.
const trialWait = time.Minute

// trial injects one fault into a dedicated worker process, under a load that suits the fault. No other fault
// overlaps with it, so the fault of the trial is the only possible cause of a lost lease.
type trial struct {
	run    *Run
	client *pawl.Client
	// name is the prefix of the trial's steps and files. Tasks of an earlier trial therefore cannot reach its worker.
	name string
	code trialCode

	worker     *exec.Cmd
	executions []*pawl.Execution[int] // these must complete
	fault      Struck
	result     TrialResult
}

// runTrial injects a fault that has a trial, and records the fault with the trial's result.
func (r *Run) runTrial(ctx context.Context, k *kind) error {
	client, err := pawl.Dial(ctx, r.admin.Options...)
	if err != nil {
		return err
	}
	defer client.Close()
	t := &trial{run: r, client: client, name: fmt.Sprint("trial", len(r.struck)+1), fault: Struck{Kind: k.name, What: k.what, Nodes: []string{workersName}}}
	t.code = newTrialCode(t.name, nil)
	defer t.stopWorker()
	r.now.Store("a worker is " + k.what)
	if err := k.trial(t, ctx); err != nil {
		return fmt.Errorf("inject the fault %s: %w", k.name, err)
	}
	t.fault.Back, t.fault.Trial = time.Now().UnixMilli(), &t.result
	r.mu.Lock()
	defer r.mu.Unlock()
	r.struck = append(r.struck, t.fault)
	return nil
}

func (t *trial) path(suffix string) string { return filepath.Join(t.run.Fleet.Dir, t.name+suffix) }

// startWorker starts the worker, which connects only to the given addresses. It returns a payment that is running on the worker.
func (t *trial) startWorker(ctx context.Context, addresses ...string) (*pawl.Execution[int], error) {
	log, err := testlog.Open(t.path(".log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	c := exec.Command(t.run.Fleet.Program, "chaos", "worker", t.name, t.path(".ledger"))
	c.Env = append(t.run.admin.Environment(), "PAWL_ADDR="+strings.Join(addresses, ","), "PAWL_DISCOVERY=false")
	c.Env = append(c.Env, "GOMAXPROCS=2") // Go selects this value in a container with a small CPU limit.
	c.Stdout, c.Stderr = log, log
	platform.OwnGroup(c)
	if err := c.Start(); err != nil {
		return nil, fmt.Errorf("start the worker: %w", err)
	}
	t.worker = c
	// "pawl chaos clean" uses this file to find the worker of an interrupted run.
	if err := os.WriteFile(t.path(".pid"), fmt.Append(nil, c.Process.Pid), 0o600); err != nil {
		return nil, err
	}
	payment, err := t.code.payment.Start(ctx, t.client, paymentSeconds)
	if err != nil {
		return nil, fmt.Errorf("start a payment: %w", err)
	}
	return payment, t.awaitRuns(ctx, 1)
}

// awaitRuns waits until the worker has started the given number of steps.
func (t *trial) awaitRuns(ctx context.Context, steps int) error {
	ctx, cancel := context.WithTimeout(ctx, trialWait)
	defer cancel()
	if !await(ctx, func() bool { return t.countRuns() == nil && len(t.result.Runs) >= steps }) {
		return fmt.Errorf("the worker started %d of %d steps: %s", len(t.result.Runs), steps, testlog.Tail(t.path(".log")))
	}
	return nil
}

func (t *trial) stopWorker() {
	if t.worker != nil {
		_ = t.worker.Process.Kill() // It may have exited.
		_ = t.worker.Wait()         // The error only reports the signal.
	}
}

// start starts an execution that must complete.
func (t *trial) start(ctx context.Context, f *pawl.Function[int, int], input int) error {
	e, err := f.Start(ctx, t.client, input)
	if err != nil {
		return fmt.Errorf("start an execution: %w", err)
	}
	t.executions = append(t.executions, e)
	return nil
}

// hasTask reports whether any task of an execution matches.
func (t *trial) hasTask(ctx context.Context, e *pawl.Execution[int], matches func(judge.SeenTask) bool) (bool, error) {
	leader, err := t.run.Fleet.Leader(ctx)
	if err != nil {
		return false, err
	}
	seen := judge.Read(ctx, t.run.admin.HTTP, []string{leader.Client}, string(e.At), []string{e.ID})[0]
	if seen.Missing != "" {
		return false, fmt.Errorf("read execution %s: %s", e.ID, seen.Missing)
	}
	return slices.ContainsFunc(seen.Tasks, matches), nil
}

// finish records the end of the fault, waits for the executions, and completes the result.
func (t *trial) finish(ctx context.Context) error {
	t.fault.Ended = time.Now().UnixMilli()
	waiting, cancel := context.WithTimeout(ctx, trialWait)
	defer cancel()
	for _, e := range t.executions {
		if _, err := e.Wait(waiting); err != nil {
			t.result.Failures = append(t.result.Failures, fmt.Sprintf("execution %s did not complete: %v", e.ID, err))
		}
	}
	return errors.Join(ctx.Err(), t.countRuns())
}

// countRuns reads the worker's ledger into the result.
func (t *trial) countRuns() error {
	notes, err := judge.ReadLedger(t.path(".ledger"))
	t.result.Runs = map[string]int{}
	for _, n := range notes {
		t.result.Runs[n.Execution+"/"+n.Type]++
	}
	return err
}
