package orders

import (
	"context"
	"errors"
	"fmt"
	"math"
	"syscall"
	"time"

	"github.com/pawlhq/pawl/examples/order"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/judge"
	pawl "github.com/pawlhq/pawl/sdk"
)

// Work takes the tasks of orders until ctx ends, with faults from a seed, and writes into a
// ledger what it sees. A ledger that cannot be written proves nothing: fail is told, and has
// to end the process. Without functions, the worker also runs on a cluster that does not support them.
func Work(ctx context.Context, addresses []string, ledger string, seed uint64, functions bool, fail func(error)) error {
	c, err := pawl.Dial(ctx, pawl.WithAddresses(addresses...), quiet)
	if err != nil {
		return err
	}
	defer c.Close()
	return Serve(ctx, c, ledger, order.Realistic(seed), functions, fail)
}

// Serve is like Work, but uses the caller's client and service options. It replaces o.Began.
func Serve(ctx context.Context, c *pawl.Client, ledger string, o order.Options, functions bool, fail func(error)) error {
	l, err := judge.OpenLedger(ledger)
	if err != nil {
		return err
	}
	defer l.Close()
	must := func(n judge.Note) {
		if err := l.Write(n); err != nil {
			fail(err)
		}
	}
	w := pawl.NewWorker(c, pawl.WithBuild(""), pawl.WithConcurrency(64), pawl.WithLeaseTime(leaseTime), pawl.WithCompletionHook(func(done pawl.Completion) {
		n := judge.Note{Task: done.Task, Execution: done.Execution, Type: done.Type, Lease: done.Lease}
		switch {
		case done.Outcome != pawl.Acknowledged:
			n.Kind = judge.Stale
		case done.Verdict == pawl.VerdictCompleted:
			n.Kind = judge.Done
		case done.Verdict == pawl.VerdictReturned:
			return
		default:
			n.Kind = judge.Failed
		}
		must(n)
	}))
	o.Began = func(execution, task string, lease uint64) {
		must(judge.Note{Kind: judge.Began, Task: task, Execution: execution, Lease: lease})
	}
	order.Handlers(w, o)
	if functions {
		addFunction(w, o.Seed, o.Began)
	}
	return w.Run(ctx)
}

// errKilled reports that the run has killed a worker process.
var errKilled = errors.New("killed")

// superviseWorker keeps a worker process running until ctx ends. It kills and replaces the process at
// even intervals of the starts. The channel returns one error, or nil.
func (r *Run) superviseWorker(ctx context.Context) <-chan error {
	out, kills := make(chan error, 1), max(r.Kills, 1)
	go func() {
		for k := 0; ; k++ {
			killAfter := math.MaxInt // never
			if k < kills {
				killAfter = (2*k + 1) * r.Executions / (2 * kills)
			}
			switch err := r.runWorker(ctx, killAfter); {
			case ctx.Err() != nil:
				out <- nil
				return
			case !errors.Is(err, errKilled):
				out <- fmt.Errorf("the worker exited: %w", err)
				return
			}
			r.mu.Lock()
			r.count.WorkersKilled++
			r.mu.Unlock()
			r.announce("killed the worker")
		}
	}()
	return out
}

// runWorker runs one worker process to its end. It kills the process when more than killAfter JSON
// workflows have started.
func (r *Run) runWorker(ctx context.Context, killAfter int) error {
	cmd := r.workerAccount.Command(r.Worker...)
	cmd.Stderr = r.Talk
	if err := cmd.Start(); err != nil {
		return err
	}
	r.setWorker(cmd.Process.Pid)
	defer r.setWorker(0)
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	due := make(chan struct{})
	watching, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		if r.until(watching, func() bool { return len(r.started) > killAfter }) == nil {
			close(due)
		}
	}()
	select {
	case err := <-ended:
		return err
	case <-due:
		_ = cmd.Process.Kill() // an error says that it has ended
		<-ended
		return errKilled
	case <-ctx.Done():
	}
	_ = cmd.Process.Signal(syscall.SIGTERM)
	select {
	case err := <-ended:
		return err
	case <-time.After(fleet.StopWithin):
		_ = cmd.Process.Kill()
		return <-ended
	}
}

func (r *Run) setWorker(group int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.worker = group
}
