package orders

import (
	"context"
	"fmt"
	"syscall"
	"time"

	"github.com/pawlhq/pawl/examples/order"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/judge"
	pawl "github.com/pawlhq/pawl/sdk"
)

// Work takes the tasks of orders until ctx ends, with faults from a seed, and writes into a
// ledger what it sees. A ledger that cannot be written proves nothing: fail is told, and has
// to end the process.
func Work(ctx context.Context, addresses []string, ledger string, seed uint64, fail func(error)) error {
	l, err := judge.OpenLedger(ledger)
	if err != nil {
		return err
	}
	defer l.Close()
	c, err := pawl.Dial(ctx, pawl.WithAddresses(addresses...), quiet)
	if err != nil {
		return err
	}
	defer c.Close()
	must := func(n judge.Note) {
		if err := l.Write(n); err != nil {
			fail(err)
		}
	}
	w := pawl.NewWorker(c, pawl.WithConcurrency(32), pawl.WithCompletionHook(func(done pawl.Completion) {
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
	o := order.Realistic(seed)
	o.Began = func(execution, task string, lease uint64) {
		must(judge.Note{Kind: judge.Began, Task: task, Execution: execution, Lease: lease})
	}
	order.Handlers(w, o)
	return w.Run(ctx)
}

// superviseWorker keeps a worker process running until ctx ends, and kills it once in
// the middle of the run: a worker that dies is part of it. The channel gives one error, or
// nil.
func (r *Run) superviseWorker(ctx context.Context) <-chan error {
	out := make(chan error, 1)
	go func() {
		died := false
		for {
			err := r.runWorker(ctx, !died)
			if ctx.Err() != nil {
				out <- nil
				return
			}
			if died {
				out <- fmt.Errorf("the worker exited: %w", err)
				return
			}
			died = true
		}
	}()
	return out
}

// runWorker runs one worker process to its end; with dies it is killed when half of
// the executions are started.
func (r *Run) runWorker(ctx context.Context, dies bool) error {
	cmd := r.workerAccount.Command(r.Worker...)
	cmd.Stderr = r.Talk
	if err := cmd.Start(); err != nil {
		return err
	}
	r.setWorker(cmd.Process.Pid)
	defer r.setWorker(0)
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	half := make(chan struct{})
	watching, stop := context.WithCancel(ctx)
	defer stop()
	if dies {
		go func() {
			if r.until(watching, func() bool { return r.count.Started > r.Executions/2 }) == nil {
				close(half)
			}
		}()
	}
	select {
	case err := <-ended:
		return err
	case <-half:
		_ = cmd.Process.Kill() // an error says that it has ended
		return <-ended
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
