// Package workload runs several workloads on a cluster during fault injection, records the clients' observations, and
// checks the guarantee that each workload tests. A Run is driven once, from one goroutine. A History can be stored as
// JSON and checked again on any machine.
package workload

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/internal/syncx"
	"github.com/pawlhq/pawl/jepsen/judge"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// kind defines one workload.
type kind struct {
	name    string // the name in flags and reports
	about   string // describes the clients' behaviour
	promise string // the guarantee under test
	// documents are registered first.
	documents []string
	clients   int
	// begin, if set, runs before all turns.
	begin func(ctx context.Context, c *client) error
	// turn is one complete iteration of a client.
	turn func(ctx context.Context, c *client) error
	// script, if set, runs once before the turns, while the worker runs. The end of the load does not stop it.
	script func(ctx context.Context, c *client) error
	// handle, if set, registers the workload's task handlers with the worker of the run.
	handle func(w *pawl.Worker)
	// serve, if set, runs the workload's own workers until ctx ends, which is after the last turn.
	serve func(ctx, load context.Context, c *client) error
	// finish, if set, inspects the cluster after all turns.
	finish func(ctx context.Context, c *client) error
	// judge checks the operations of this workload and its executions on each node.
	judge func(h *History) Finding
	// lie injects a false result into a valid history so that it violates the guarantee. It reports whether that was
	// possible.
	lie func(h *History) bool
	// checks replace promise, judge and lie in a workload that tests several guarantees.
	checks []check
}

// check is one guarantee with its judge and lie functions, as in kind.
type check struct {
	promise string
	judge   func(h *History) Finding
	lie     func(h *History) bool
}

// kinds lists all workloads in display order.
var kinds = []kind{timers, signals, registers, families, effects, limits, rates, keys, schedules, messages, verbs, rest, lists, functions, sagas, bank, tenants, breakers, bursts, archived, accessControl, leases, pressure}

// Kinds returns the names of all workloads.
func Kinds() []string {
	names := make([]string, len(kinds))
	for i, k := range kinds {
		names[i] = k.name
	}
	return names
}

// About yields the name and description of each workload.
func About(yield func(name, about string) bool) {
	for _, k := range kinds {
		if !yield(k.name, k.about) {
			return
		}
	}
}

// Run applies workloads to a cluster. Set its fields before calling Drive.
type Run struct {
	Addresses []string // client addresses of all nodes
	// Options configure the SDK's client, and HTTP sends the calls to single nodes. On a secure cluster, both
	// act as an administrator, and Anonymous sends calls without a credential.
	Options         []pawl.Option
	HTTP, Anonymous *http.Client
	Kinds           []string // workloads to run; see Kinds
	Own             *Own     // the user's workflow, if any
	Seed            uint64
	// Pace is the minimum duration of one iteration of a client; 0 means no limit.
	Pace time.Duration
	// Healed is closed when the last fault is over. If it is not nil, the final listings wait for it.
	Healed <-chan struct{}

	began   time.Time
	numbers atomic.Int64 // for values that no other client writes
	outside outside
	// revision is the newest recorded revision of the policy of the tenants workload.
	revision int32
	// listings are written after all clients have stopped.
	listings []Listing

	mu   sync.Mutex
	ops  []Op
	full bool
}

// client is one of the clients of a kind.
type client struct {
	*pawl.Client
	run    *Run
	kind   *kind
	random *rand.Rand
	index  int       // among the clients of its kind
	turns  int       // the number of finished turns
	owner  *keyOwner // in the history workload
}

// quiet discards the clients' log messages about unavailable nodes.
var quiet = pawl.WithLogger(slog.New(slog.DiscardHandler))

// Drive runs the clients until load ends, waits for their operations to finish, and reads all executions back. It
// returns an error if a workload cannot use the cluster as intended.
func (r *Run) Drive(ctx, load context.Context) (*History, error) {
	r.began = time.Now()
	c, err := pawl.Dial(ctx, append(slices.Clip(r.Options), pawl.WithAddresses(r.Addresses...), quiet)...)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	chosen, err := choose(r.Kinds, r.Own)
	if err != nil {
		return nil, err
	}
	w, works := pawl.NewWorker(c, pawl.WithBuild(""), pawl.WithConcurrency(32)), false
	for _, k := range chosen {
		for _, d := range k.documents {
			if err := c.Apply(ctx, []byte(d)); err != nil {
				return nil, fmt.Errorf("%s: register a document: %w", k.name, err)
			}
		}
		if k.begin != nil {
			if err := k.begin(ctx, &client{Client: c, run: r, kind: k}); err != nil {
				return nil, fmt.Errorf("%s: %w", k.name, err)
			}
		}
		if k.handle != nil {
			k.handle(w)
			works = true
		}
	}
	working, stopWorker := context.WithCancel(ctx)
	worked := make(chan error, 1)
	go func() {
		if !works {
			worked <- nil
			return
		}
		worked <- w.Run(working)
	}()
	stalls := watchStalls(working)
	err = r.clients(ctx, load, c, chosen)
	stopWorker()
	err = errors.Join(err, <-worked)
	h := &History{Began: r.began.UnixMilli(), Stall: <-stalls}
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	h.Ops, h.Full, h.Listings = r.ops, r.full, r.listings
	r.mu.Unlock()
	return h, r.readBack(ctx, c, h)
}

// choose returns the named workloads, and the workload for the user's workflow if there is one.
func choose(names []string, own *Own) ([]*kind, error) {
	var out []*kind
	for _, name := range names {
		i := slices.IndexFunc(kinds, func(k kind) bool { return k.name == name })
		if i < 0 {
			return nil, fmt.Errorf("there is no workload %q", name)
		}
		out = append(out, &kinds[i])
	}
	if own != nil {
		out = append(out, own.kind())
	}
	return out, nil
}

// endWithin is the time for running operations to finish after the load and the faults have ended. The checkers see
// any execution that is still unfinished then.
const endWithin = time.Minute

// clients runs all clients to the end of their last turns.
func (r *Run) clients(whole, load context.Context, c *pawl.Client, chosen []*kind) error {
	for _, k := range chosen {
		if k.script != nil {
			if err := k.script(whole, &client{Client: c, run: r, kind: k}); err != nil {
				return fmt.Errorf("%s: %w", k.name, err)
			}
		}
	}
	ctx, stop := context.WithCancelCause(whole)
	defer stop(nil)
	late := errors.New("it did not finish in time")
	defer context.AfterFunc(load, func() { time.AfterFunc(endWithin, func() { stop(late) }) })()
	var all, workers sync.WaitGroup
	serving, stopServing := context.WithCancel(ctx)
	defer stopServing()
	for i, k := range chosen {
		if k.serve != nil {
			workers.Go(func() {
				if err := k.serve(serving, load, &client{Client: c, run: r, kind: k}); err != nil {
					stop(fmt.Errorf("%s: %w", k.name, err))
				}
			})
		}
		for n := range k.clients {
			one := &client{Client: c, run: r, kind: k, index: n, random: rand.New(rand.NewPCG(r.Seed, uint64(i*100+n)))}
			all.Go(func() {
				for load.Err() == nil {
					next := time.Now().Add(r.Pace)
					if err := one.live(ctx); err != nil {
						stop(fmt.Errorf("%s: %w", k.name, err))
						return
					}
					_ = Pause(load, time.Until(next)) // the loop sees that the load has ended
				}
			})
		}
	}
	all.Wait()
	stopServing()
	workers.Wait()
	if err := context.Cause(ctx); err != nil && !errors.Is(err, late) {
		return err
	}
	for _, k := range chosen {
		if k.finish != nil {
			if err := k.finish(whole, &client{Client: c, run: r, kind: k}); err != nil {
				return fmt.Errorf("%s: %w", k.name, err)
			}
		}
	}
	return nil
}

// live runs one turn. A rejection because of overload is not a failure.
func (c *client) live(ctx context.Context) error {
	err := c.kind.turn(ctx, c)
	c.turns++
	if errors.Is(err, pawl.ErrOverloaded) {
		return Pause(ctx, 100*time.Millisecond)
	}
	return err
}

// number returns a number that is unique within the run.
func (c *client) number() int64 { return c.run.numbers.Add(1) }

// start starts an execution of a definition, and records the operation.
func (c *client) start(ctx context.Context, definition string, input any, opts ...pawl.StartOption) (*pawl.Execution[any], error) {
	var e *pawl.Execution[any]
	err := c.op(Op{Do: doStart, Value: definition}, func(o *Op) (err error) {
		if e, err = (pawl.Definition[any, any]{Name: definition}).Start(ctx, c.Client, input, opts...); err == nil {
			o.Of, o.At = e.ID, string(e.At)
		}
		return err
	})
	return e, err
}

// op runs an operation and records it with its outcome.
func (c *client) op(o Op, do func(o *Op) error) error {
	o.Kind, o.From = c.kind.name, time.Since(c.run.began).Microseconds()
	err := do(&o)
	o.To = time.Since(c.run.began).Microseconds()
	switch {
	case err == nil:
		o.Outcome = Done
	case definite(err):
		o.Outcome = Refused
	default:
		o.Outcome = Unknown
	}
	c.run.note(o)
	return err
}

// definite reports whether the SDK or a node has confirmed that a call had no effect.
func definite(err error) bool {
	if told, ok := errors.AsType[*pawl.Error](err); ok {
		return told.Definite
	}
	told, ok := errors.AsType[*connect.Error](err)
	return ok && slices.ContainsFunc(told.Details(), func(d *connect.ErrorDetail) bool {
		m, _ := d.Value() // fails for a detail of an unknown type
		detail, _ := m.(*apiv1.ErrorDetail)
		return detail.GetDefinite()
	})
}

// errorCode returns the API's code for an error, or an empty string if it has none.
func errorCode(err error) string {
	if told, ok := errors.AsType[*pawl.Error](err); ok {
		return told.Code
	}
	if told, ok := errors.AsType[*connect.Error](err); ok {
		for _, d := range told.Details() {
			m, _ := d.Value() // fails for a detail of an unknown type
			if detail, ok := m.(*apiv1.ErrorDetail); ok {
				return detail.Code
			}
		}
	}
	return ""
}

// maxOps limits the recorded operations. It is enough for several hours of all workloads.
const maxOps = 2_000_000

func (r *Run) note(o Op) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.full = len(r.ops) == maxOps; !r.full {
		r.ops = append(r.ops, o)
	}
}

// Count returns the number of finished operations. It is safe for concurrent use.
func (r *Run) Count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.ops)
}

// readBack asks each node for every execution that was started.
func (r *Run) readBack(ctx context.Context, c *pawl.Client, h *History) error {
	st, err := c.Cluster().Status(ctx, &apiv1.ClusterStatusRequest{})
	if err != nil {
		return err
	}
	ids := slices.Sorted(maps.Keys(h.started()))
	h.Seen = judge.Read(ctx, r.HTTP, r.Addresses, st.Position, ids)
	return ctx.Err()
}

// watchStalls measures the longest scheduling delay of a goroutine on this machine, in milliseconds. Client waits
// during such a stall are not caused by the cluster.
func watchStalls(ctx context.Context) <-chan int64 {
	out := make(chan int64, 1)
	go func() {
		const every = 20 * time.Millisecond
		tick := time.NewTicker(every)
		defer tick.Stop()
		var most time.Duration
		for last := time.Now(); ; {
			select {
			case <-tick.C:
				most, last = max(most, time.Since(last)-every), time.Now()
			case <-ctx.Done():
				out <- most.Milliseconds()
				return
			}
		}
	}()
	return out
}

// Pause waits for a while, or until ctx ends.
func Pause(ctx context.Context, d time.Duration) error {
	if !syncx.Sleep(ctx, d) {
		return ctx.Err()
	}
	return nil
}
