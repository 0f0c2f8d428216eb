// Package orders processes orders on a fleet while it kills leaders and workers, and checks that nothing
// was lost or completed twice. Each order runs as a JSON workflow and as a durable function. Run drives one
// such run, and Work is the body of its worker process.
package orders

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/pawlhq/pawl/examples/order"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/judge"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// Run is one run. Its fields are set before Judge is called, once.
type Run struct {
	Fleet      *fleet.Fleet // runs, and is left up
	Executions int          // of the JSON workflow, and as many of the function
	Kills      int          // of leaders; as many workers are killed, and at least one
	Pace       time.Duration
	Ledger     string // the worker's, a file
	// Worker holds the arguments of a process that calls Work with functions, until it is asked to end.
	Worker []string
	// Extend, if set, makes the run start orders beyond Executions until it returns false.
	Extend func() bool
	// Talk receives the error output of the worker.
	Talk io.Writer
	// Announce is called with a description of each kill. It may be nil.
	Announce func(kill string)
	// Watch is called while orders run, until its context ends, to show how far they are. It
	// may be nil.
	Watch func(ctx context.Context, count func() Count)

	Evidence *judge.Evidence // what Judge went by

	client *pawl.Client
	wanted int // orders that load has tried to start

	customer, workerAccount *fleet.Account

	mu      sync.Mutex
	worker  int // process group, 0 when none runs
	started []string
	acks    []int64 // of starts, Unix milliseconds
	last    int64   // when the last start was acknowledged
	count   Count

	expected map[string]judge.Expected // the functions that were started
}

// Count is the progress of a run. Started and Ended count executions of both kinds.
type Count struct{ Started, Ended, Killed, WorkersKilled int }

// quiet keeps what clients tell of nodes that are down out of the log.
var quiet = pawl.WithLogger(slog.New(slog.DiscardHandler))

// CreateAccounts creates the accounts of the customer and of the worker, which may only work on tasks. Judge
// calls it if the caller has not.
func (r *Run) CreateAccounts(ctx context.Context) (err error) {
	if r.workerAccount, err = r.Fleet.NewAccount(ctx, "order-worker", "worker"); err == nil {
		r.customer, err = r.Fleet.NewAccount(ctx, "order-customer", "admin")
	}
	return err
}

// Judge carries all orders to their ends, and reads everything back.
func (r *Run) Judge(ctx context.Context) (*judge.Verdict, error) {
	if r.customer == nil {
		if err := r.CreateAccounts(ctx); err != nil {
			return nil, err
		}
	}
	c, err := pawl.Dial(ctx, r.customer.Options...)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	r.client, r.expected = c, map[string]judge.Expected{}
	if err := order.Register(ctx, c); err != nil {
		return nil, fmt.Errorf("register the order workflow: %w", err)
	}
	if err := registerPolicies(ctx, c); err != nil {
		return nil, err
	}
	workerCtx, stopWorker := context.WithCancel(ctx)
	worker := r.superviseWorker(workerCtx)
	err = r.load(ctx)
	stopWorker()
	if workerErr := <-worker; err == nil {
		err = workerErr
	}
	if err != nil {
		return nil, err
	}
	return r.judge(ctx)
}

func (r *Run) judge(ctx context.Context) (*judge.Verdict, error) {
	notes, err := judge.ReadLedger(r.Ledger)
	if err != nil {
		return nil, err
	}
	st, err := r.client.Cluster().Status(ctx, &apiv1.ClusterStatusRequest{})
	if err != nil {
		return nil, err
	}
	r.Evidence = &judge.Evidence{Wanted: r.wanted, Started: r.started, Acks: r.acks, Notes: notes, Expected: r.expected}
	ids := slices.Concat(r.started, slices.Sorted(maps.Keys(r.expected)))
	r.Evidence.Seen = judge.Read(ctx, r.customer.HTTP, r.Fleet.Addresses(), st.Position, ids)
	v := r.Evidence.Judge()
	v.LeaderKills, v.WorkerKills = r.count.Killed, r.count.WorkersKilled
	return v, nil
}

// load starts the executions, kills leaders meanwhile, and waits for every end.
func (r *Run) load(ctx context.Context) error {
	defer r.watch(ctx)()
	killer := make(chan error, 1)
	go func() { killer <- r.killLeaders(ctx) }()
	var wg sync.WaitGroup
	var failures error
	record := func(err error) {
		if err != nil {
			r.mu.Lock()
			defer r.mu.Unlock()
			failures = errors.Join(failures, err)
		}
	}
	pace := time.NewTicker(r.Pace)
	defer pace.Stop()
	for i := 0; i < r.Executions || r.Extend != nil && r.Extend(); i++ {
		select {
		case <-ctx.Done():
			return fmt.Errorf("only %d of %d executions were started: %w", i, r.Executions, ctx.Err())
		case <-pace.C:
		}
		r.wanted++
		wg.Go(func() { record(r.one(ctx, i)) })
		wg.Go(func() { record(r.runFunction(ctx, i)) })
	}
	wg.Wait()
	return errors.Join(failures, <-killer)
}

// watch has the run watched until stop is called, which waits for the watcher.
func (r *Run) watch(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	if r.Watch != nil {
		wg.Go(func() { r.Watch(ctx, r.Progress) })
	}
	return func() { cancel(); wg.Wait() }
}

// Working is the process group of the worker that runs, 0 when there is none.
func (r *Run) Working() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.worker
}

// Progress says how far the run is.
func (r *Run) Progress() Count {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.count
}

// one carries one order: starts it, signals its fulfilment, waits for its end.
func (r *Run) one(ctx context.Context, i int) error {
	in := order.Sample(i)
	e, err := order.Workflow.Start(ctx, r.client, in, pawl.WithKey(fmt.Sprintf("order-%d", i)))
	if err != nil {
		return fmt.Errorf("start order %d: %w", i, err)
	}
	now := time.Now().UnixMilli()
	r.mu.Lock()
	r.started = append(r.started, e.ID)
	r.acks = append(r.acks, now)
	r.last = max(r.last, now)
	r.count.Started++
	r.mu.Unlock()
	ending, cancel := context.WithCancel(ctx)
	defer cancel()
	if i%2 == 0 { // the others wait until their time is up
		go fulfil(ending, e)
	}
	_, err = e.Wait(ctx)
	return r.ended(in.ID, err)
}

// ended counts an order whose wait returned err. It returns an error unless the execution has ended.
func (r *Run) ended(order string, err error) error {
	var failed *pawl.ExecutionError
	if err != nil && !errors.As(err, &failed) {
		return fmt.Errorf("wait for order %s: %w", order, err)
	}
	r.mu.Lock()
	r.count.Ended++
	r.mu.Unlock()
	return nil
}

// fulfil signals an order until it stands at its wait, or has ended.
func fulfil(ctx context.Context, e *pawl.Execution[order.Receipt]) {
	tick := time.NewTicker(150 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if err := e.Signal(ctx, order.FulfilmentRef, order.Fulfilment{Parcel: "PX-" + e.ID[9:13]}); err == nil {
			return
		}
	}
}

// killLeaders kills the leader when a share of the executions has started, restarts it,
// and goes on with the next.
func (r *Run) killLeaders(ctx context.Context) error {
	for k := range r.Kills {
		want := (k + 1) * r.Executions / (r.Kills + 1)
		if err := r.until(ctx, func() bool { return len(r.started) >= want }); err != nil {
			return err
		}
		p, err := r.Fleet.Leader(ctx)
		if err != nil {
			return err
		}
		if !p.Kill() {
			return fmt.Errorf("%s exited before it was killed: %s", p.Name, p.LastLog())
		}
		r.mu.Lock()
		r.count.Killed++
		r.mu.Unlock()
		r.announce("killed the leader " + p.Name)
		if err := r.until(ctx, r.acknowledgedAfter(time.Now())); err != nil {
			return err
		}
		if err := r.Fleet.Start(ctx, p); err != nil {
			return err
		}
	}
	return nil
}

func (r *Run) announce(kill string) {
	if r.Announce != nil {
		r.Announce(kill)
	}
}

// acknowledgedAfter says whether the cluster goes on without the node that was killed.
func (r *Run) acknowledgedAfter(at time.Time) func() bool {
	return func() bool { return r.last > at.UnixMilli() || len(r.started) == r.Executions }
}

// until waits for a condition on the run; it is asked with the lock held.
func (r *Run) until(ctx context.Context, cond func() bool) error {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		r.mu.Lock()
		ok := cond()
		r.mu.Unlock()
		if ok {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
}
