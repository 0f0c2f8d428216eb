package chaos

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/pawlhq/pawl/internal/platform"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/judge"
	"github.com/pawlhq/pawl/jepsen/nemesis"
	"github.com/pawlhq/pawl/jepsen/workload"
	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	// busyTime is the duration of a fault that slows a worker down. It is twice the default lease of a step.
	busyTime = 20 * time.Second
	// paymentSeconds is the duration of the step without retries, which runs throughout such a fault.
	paymentSeconds = int(busyTime / time.Second)

	// narrowRate is 4 Mbit/s in bytes per second. At this rate, narrowResults results take busyTime to upload.
	narrowRate    = 500_000
	narrowResults = 10

	// A throttled worker runs for a quota in each period. With two threads, the second pair allows at most 0.4 CPUs.
	uploadQuota, uploadPeriod   = 2 * time.Millisecond, 200 * time.Millisecond
	computeQuota, computePeriod = 20 * time.Millisecond, 100 * time.Millisecond
	// computingSteps and a payment nearly fill the slots of the worker.
	computingSteps = 60
	// throttledResults nearly fills the slots of the worker. The SDK gets encodingTime to encode them.
	throttledResults = 60
	encodingTime     = time.Second

	// queuedPayments start after a frozen worker was lost. The cluster gets dispatchTime to dispatch them by mistake.
	queuedPayments = 10
	dispatchTime   = 3 * time.Second
)

// trialFaults are the faults on a worker's side of its connection.
var trialFaults = []kind{
	{name: "worker-narrow", what: "limited to 4 Mbit/s while uploading large results", worker: true, trial: (*trial).narrowLink},
	{name: "worker-cpu", what: "throttled while it uploads large results and runs CPU-bound steps", worker: true, trial: (*trial).throttleCPU},
	{name: "worker-freeze", what: "frozen behind an HTTP/2 proxy until a lease expires", worker: true, trial: (*trial).freezeBehindProxy},
}

func (t *trial) narrowLink(ctx context.Context) error {
	network := nemesis.New()
	defer network.Close()
	if err := t.startUpload(ctx, network, narrowResults); err != nil {
		return err
	}
	err := workload.Pause(ctx, busyTime)
	t.fault.Confirmed = network.Struck(workersName) > 0
	network.Heal()
	return errors.Join(err, t.finish(ctx))
}

// throttleCPU has two phases. First the worker uploads a backlog of results, which a narrow link has built up. Then it
// runs CPU-bound steps, which compete with its heartbeats.
func (t *trial) throttleCPU(ctx context.Context) error {
	network := nemesis.New()
	defer network.Close()
	if err := t.startUpload(ctx, network, throttledResults); err != nil {
		return err
	}
	if err := errors.Join(t.awaitRuns(ctx, 1+throttledResults), workload.Pause(ctx, encodingTime)); err != nil {
		return err
	}
	network.Heal()
	t.throttle(ctx, uploadQuota, uploadPeriod)
	if err := t.finish(ctx); err != nil || len(t.result.Failures) > 0 {
		return err
	}
	started := len(t.result.Runs)
	if err := errors.Join(t.start(ctx, t.code.payment, paymentSeconds), t.awaitRuns(ctx, started+1), t.start(ctx, t.code.computation, computingSteps)); err != nil {
		return err
	}
	t.throttle(ctx, computeQuota, computePeriod)
	return t.finish(ctx)
}

// throttle limits the worker's CPU time for busyTime. It uses signals, because a control group would need privileges.
func (t *trial) throttle(ctx context.Context, quota, period time.Duration) {
	for p, began := t.worker.Process, time.Now(); ctx.Err() == nil && time.Since(began) < busyTime; {
		_ = p.Signal(platform.Freeze) // If the worker has exited, its executions do not complete.
		time.Sleep(period - quota)
		t.fault.Confirmed = t.fault.Confirmed || fleet.Frozen(p.Pid)
		_ = p.Signal(platform.Thaw)
		time.Sleep(quota)
	}
}

// startUpload starts the worker with its payment, narrows its link, and starts a batch of large results.
func (t *trial) startUpload(ctx context.Context, network *nemesis.Network, results int) error {
	const cluster = "cluster"
	var links []string
	for _, p := range t.run.Fleet.Nodes {
		link, err := network.Wire(workersName, cluster, p.Client)
		if err != nil {
			return err
		}
		links = append(links, link)
	}
	payment, err := t.startWorker(ctx, links...)
	if err != nil {
		return err
	}
	t.executions = append(t.executions, payment)
	t.fault.Began = time.Now().UnixMilli()
	each(network, workersName, []string{cluster}, nemesis.Fault{Rate: narrowRate})
	return t.start(ctx, t.code.batch, results)
}

// freezeBehindProxy starts executions after the frozen worker has lost a lease. No other worker serves their queue.
func (t *trial) freezeBehindProxy(ctx context.Context) error {
	nodes := t.run.Fleet.Nodes
	address, stop, err := nemesis.ServeHTTP2Proxy(nodes[len(t.run.struck)%len(nodes)].Client)
	if err != nil {
		return err
	}
	defer stop()
	payment, err := t.startWorker(ctx, "http://"+address)
	if err != nil {
		return err
	}
	t.fault.Began = time.Now().UnixMilli()
	if err := errors.Join(t.worker.Process.Signal(platform.Freeze), t.awaitTimeout(ctx, payment)); err != nil {
		return err
	}
	if err := t.queuePayments(ctx); err != nil {
		return err
	}
	t.fault.Confirmed = fleet.Frozen(t.worker.Process.Pid)
	return errors.Join(t.worker.Process.Signal(platform.Thaw), t.finish(ctx))
}

// awaitTimeout waits until a task of the execution times out. It records a failure if none does.
func (t *trial) awaitTimeout(ctx context.Context, e *pawl.Execution[int]) (err error) {
	waiting, cancel := context.WithTimeout(ctx, trialWait)
	defer cancel()
	if !await(waiting, func() (found bool) {
		found, err = t.hasTask(ctx, e, func(task judge.SeenTask) bool { return task.Status == "TIMED_OUT" })
		return found || err != nil
	}) {
		t.result.Failures = append(t.result.Failures, fmt.Sprintf("the frozen worker kept its lease in execution %s for %s", e.ID, trialWait))
	}
	return err
}

// queuePayments starts payments, and records which of them the cluster dispatches.
func (t *trial) queuePayments(ctx context.Context) error {
	for range queuedPayments {
		if err := t.start(ctx, t.code.payment, 0); err != nil {
			return err
		}
	}
	if err := workload.Pause(ctx, dispatchTime); err != nil {
		return err
	}
	t.result.Dispatched = map[string]bool{}
	for _, e := range t.executions {
		dispatched, err := t.hasTask(ctx, e, func(task judge.SeenTask) bool { return task.Polls > 0 })
		if err != nil {
			return err
		}
		t.result.Dispatched[e.ID] = dispatched
	}
	return nil
}
