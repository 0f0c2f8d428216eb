// Package chaos injects faults into a fleet of real servers while clients use it, and reports which guarantees held.
// A Run is used once, from one goroutine.
package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/inject"
	"github.com/pawlhq/pawl/jepsen/nemesis"
	"github.com/pawlhq/pawl/jepsen/orders"
	"github.com/pawlhq/pawl/jepsen/workload"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	// shortest and longest bound the duration of a fault. A fault outlasts an election, so that the other nodes
	// continue without the affected node.
	shortest, longest = 2 * time.Second, 5 * time.Second
	// outageTime is the duration of kill-all and pause-all. It exceeds the default lease of the SDKs.
	outageTime = 16 * time.Second
	// calm is the pause between two faults, so that the effects of one are not attributed to the next.
	calm = 2 * time.Second
	// backWithin is the timeout for a node to serve again after its fault.
	backWithin = time.Minute
)

// Run applies load and faults to a fleet at the same time.
type Run struct {
	Fleet    *fleet.Fleet // not started yet; the run leaves it running
	Net      *nemesis.Network
	Duration time.Duration
	// AllFaultsWithin, if not 0, extends the run beyond Duration until every fault has occurred and the keys have
	// rotated. It limits the total duration of the load.
	AllFaultsWithin time.Duration
	// LeaderOnly injects one fault at a time, and always into the leader.
	LeaderOnly bool
	// Patience is the maximum time that a client may wait while a quorum of nodes is healthy.
	Patience time.Duration
	// Footprint is the memory limit of a node in bytes; 0 means no limit.
	Footprint int64
	// Stay is how long finished executions stay in memory; 0 selects the default.
	Stay    time.Duration
	Faults  []string // fault names; see Kinds
	Seed    uint64   // determines the order, timing and targets of faults
	Orders  *orders.Run
	Clients *workload.Run // Orders or Clients may be nil
	Worker  *Worker       // the user's worker, if any
	// Twin, if set, runs workloads of Clients in a second namespace at the same time; see TwinKinds.
	Twin *workload.Run

	admin *fleet.Account // of the clients
	// diskImage is held while a copy of a data directory waits to be put back.
	diskImage sync.Mutex

	answers   atomic.Int64 // responses to all storms
	rotations atomic.Int64 // the completed key rotations
	memory    int64        // see recordMemory

	mu      sync.Mutex
	struck  []Struck
	leaders []Led
	now     atomic.Value // a string that describes the active fault
}

// Progress returns a one-line summary of the run so far. It is safe for concurrent use.
func (r *Run) Progress() string {
	var parts []string
	if r.Orders != nil {
		n := r.Orders.Progress()
		parts = append(parts, fmt.Sprintf("%d of %d orders finished", n.Ended, n.Started))
	}
	if r.Clients != nil {
		parts = append(parts, fmt.Sprintf("%d calls", r.Clients.Count()))
	}
	now, _ := r.now.Load().(string)
	return strings.Join(append(parts, cmp.Or(now, "no active fault")), "; ")
}

// Struck is the record of an injected fault.
type Struck struct {
	Kind string `json:"kind"`
	// What describes the effect of the fault on the nodes.
	What   string   `json:"what"`
	Nodes  []string `json:"nodes"`
	Leader bool     `json:"leader"` // Nodes includes the leader at the start of the fault
	// Began, Ended and Back are when the fault began and ended, and when the nodes served
	// again, in Unix milliseconds.
	Began int64 `json:"began"`
	Ended int64 `json:"ended"`
	Back  int64 `json:"back"`
	// Confirmed is set if a probe observed the effect of the fault.
	Confirmed bool `json:"confirmed"`
	// Silence is the longest time without an acknowledgement to any client or worker, from the start of the fault
	// until the nodes recovered.
	Silence int64 `json:"longest_silence_ms"`
	// Trial is set if the fault affected a dedicated worker.
	Trial *TrialResult `json:"trial,omitempty"`
}

// Lasted returns the duration of the fault in milliseconds.
func (s Struck) Lasted() int64 { return s.Ended - s.Began }

// Recovery is how long the nodes took to serve again, in milliseconds.
func (s Struck) Recovery() int64 { return s.Back - s.Ended }

// Who returns the names of the affected nodes.
func (s Struck) Who() string {
	who := strings.Join(s.Nodes, ", ")
	if s.Leader && len(s.Nodes) == 1 {
		who += " (leader)"
	}
	return who
}

// Evidence starts the fleet, applies load and faults for the duration of the run, and reads all results back.
func (r *Run) Evidence(ctx context.Context) (*Evidence, error) {
	e := &Evidence{Seed: r.Seed, Patience: r.Patience, Nodes: len(r.Fleet.Nodes), Nemesis: r.Faults, AllFaults: r.AllFaultsWithin > 0}
	if err := r.omitWorkers(); err != nil {
		return nil, err
	}
	if err := r.start(ctx); err != nil {
		return nil, err
	}
	if r.Worker != nil {
		defer r.Worker.keep(ctx, r.workerEnvironment())()
	}
	e.Began = time.Now().UTC()
	ctx, abort := context.WithCancel(ctx)
	defer abort()
	load, stop := context.WithTimeout(ctx, max(r.Duration, r.AllFaultsWithin))
	defer stop()
	var parts sync.WaitGroup
	failed := make(chan error, 6) // one for each part
	part := func(do func() error) {
		parts.Go(func() {
			if err := do(); err != nil {
				failed <- err
				abort() // the other parts could wait for minutes for a cluster that is down
			}
		})
	}
	seen, unseen := context.WithCancel(ctx)
	defer unseen()
	var watching sync.WaitGroup
	watching.Go(func() { r.watchLeaders(seen) })
	healed := make(chan struct{})
	part(func() error {
		defer close(healed)
		defer stop()
		defer r.now.Store("collecting the results")
		return r.strike(ctx, load)
	})
	if r.rotatesKeys() {
		part(func() error { return r.rotateKeys(load) })
	}
	if r.Orders != nil {
		part(func() error { return r.runOrders(ctx, load, e) })
	}
	if r.Clients != nil {
		r.startClients(ctx, load, healed, e, part)
	}
	parts.Wait()
	close(failed)
	if err := <-failed; err != nil { // later errors only result from the first one
		return nil, err
	}
	err := r.inspectNodes(ctx, e)
	unseen()
	watching.Wait()
	e.Secure, e.Rotations = r.Fleet.Keys != "", int(r.rotations.Load())
	e.Leaders, e.Faults, e.Seconds = r.leaders, r.struck, time.Since(e.Began).Seconds()
	return e, err
}

// startClients starts each part of the run that drives Clients and Twin. The parts add their results to the evidence.
func (r *Run) startClients(ctx, load context.Context, healed <-chan struct{}, e *Evidence, part func(func() error)) {
	r.Clients.Addresses, r.Clients.Healed = r.Fleet.Addresses(), healed
	capped, uncap := context.WithCancel(ctx)
	part(func() error { return r.enforceMemoryCap(capped, workload.PressureMemory) })
	part(func() (err error) {
		defer uncap()
		e.Workloads, e.Own = r.Clients.Kinds, r.Clients.Own
		e.History, err = r.Clients.Drive(ctx, load)
		return err
	})
	if r.Twin == nil {
		return
	}
	r.Twin.Addresses, r.Twin.Healed = r.Fleet.Addresses(), healed
	part(func() (err error) {
		if e.Twin, err = r.Twin.Drive(ctx, load); err != nil {
			return fmt.Errorf("namespace %s: %w", twinNamespace, err)
		}
		return nil
	})
}

// runOrders runs the orders workload and adds its results to the evidence.
func (r *Run) runOrders(ctx, load context.Context, e *Evidence) error {
	if r.AllFaultsWithin > 0 {
		r.Orders.Extend = func() bool { return load.Err() == nil }
	}
	_, err := r.Orders.Judge(ctx)
	e.Orders = r.Orders.Evidence
	return err
}

// inspectNodes adds the final state of the nodes and of the backup to the evidence.
func (r *Run) inspectNodes(ctx context.Context, e *Evidence) (err error) {
	if r.checksHistory() {
		e.History.Listings = append(e.History.Listings, r.listRestored(ctx))
	}
	r.recordMemory()
	e.Memory, e.Footprint = r.memory, r.Footprint
	e.Equal, err = equal(ctx, r.Fleet)
	return err
}

// createAccounts gives the clients their credentials, before any fault is injected.
func (r *Run) createAccounts(ctx context.Context) (err error) {
	if r.admin, err = r.Fleet.NewAccount(ctx, "chaos", "admin"); err != nil {
		return err
	}
	if r.Clients != nil {
		r.Clients.Options, r.Clients.HTTP = r.admin.Options, r.admin.HTTP
		if r.Clients.Anonymous, err = pawl.NewHTTPClient(r.Fleet.ClientOptions(pawl.WithToken(""))...); err != nil {
			return err
		}
	}
	if r.Twin != nil {
		if err := r.createTwin(ctx); err != nil {
			return err
		}
	}
	if r.Orders != nil {
		return r.Orders.CreateAccounts(ctx)
	}
	return nil
}

// start connects the fleet through the fault-injecting network and starts it.
func (r *Run) start(ctx context.Context) error {
	if err := errors.Join(r.prepare(r.Faults), r.limitHeap()); err != nil {
		return err
	}
	// The proxies would use much CPU time to copy the flood, and killing a node does not need them.
	direct := r.capsMemory() && slices.Equal(r.Faults, []string{"kill"})
	if !direct && !slices.Contains(r.Faults, volumesFault) {
		if err := r.Fleet.Wire(r.Net); err != nil {
			return err
		}
	}
	if err := r.Fleet.Start(ctx); err != nil {
		return err
	}
	if err := r.createAccounts(ctx); err != nil || r.Stay == 0 {
		return err
	}
	admin, err := pawl.Dial(ctx, r.admin.Options...)
	if err != nil {
		return err
	}
	defer admin.Close()
	if _, err := admin.Retention().SetMemory(ctx, &apiv1.SetMemoryRequest{Seconds: int64(r.Stay / time.Second)}); err != nil {
		return fmt.Errorf("set how long executions stay in memory: %w", err)
	}
	return nil
}

// omitWorkers removes the faults that need the worker process of a workload, if there is none.
func (r *Run) omitWorkers() error {
	requested := len(r.Faults)
	if r.Orders == nil && r.Worker == nil {
		r.Faults = slices.DeleteFunc(slices.Clone(r.Faults), func(name string) bool { return find(name).worker && find(name).trial == nil })
	}
	if len(r.Faults) == 0 {
		return errors.New("no fault applies: worker faults need the orders workload or --worker")
	}
	if len(r.Faults) < requested && r.AllFaultsWithin > 0 {
		return errors.New("--all-faults-within cannot succeed: pause-workers needs the orders workload or --worker; add one, or select other faults with --nemesis")
	}
	return nil
}

// strike injects faults repeatedly until the load ends, or until Duration has passed and every fault has occurred.
func (r *Run) strike(ctx, load context.Context) error {
	plan := schedule{random: rand.New(rand.NewPCG(r.Seed, 0)), faults: r.Faults, leaderOnly: r.LeaderOnly}
	if r.AllFaultsWithin > 0 && r.Clients != nil { // A fault during the setup of the clients would count without testing them.
		await(load, func() bool { return r.Clients.Count() > 0 && (r.Twin == nil || r.Twin.Count() > 0) })
	}
	began := time.Now()
	for {
		if workload.Pause(load, calm) != nil || time.Since(began) >= r.Duration && len(missingFaults(r.Faults, r.struck)) == 0 {
			await(load, func() bool { return !r.rotatesKeys() || r.rotations.Load() > 0 })
			return ctx.Err()
		}
		leader, err := r.Fleet.Leader(ctx)
		if err != nil {
			return err
		}
		r.recordMemory() // killing a process resets its peak memory
		b := plan.draw(r.Fleet.Nodes, leader)
		if b[0].loss && !r.awaitHistory(load) {
			return ctx.Err()
		}
		if !r.awaitApplicable(load, b[0]) {
			continue // the next shuffled list has this fault again
		}
		var both sync.WaitGroup
		failed := make(chan error, len(b))
		for _, one := range b {
			both.Go(func() { failed <- r.hit(ctx, one) })
		}
		both.Wait()
		r.now.Store("")
		for range b {
			if err := <-failed; err != nil {
				return err
			}
		}
	}
}

// awaitApplicable reports whether the node has the data that a fault destroys. If every fault is required and the
// workload produces that data, it waits for the data, so that the order of the faults does not matter.
func (r *Run) awaitApplicable(load context.Context, b plannedFault) bool {
	applies := func() bool { return b.applies == nil || b.applies(b.nodes[0]) }
	if r.AllFaultsWithin > 0 && r.checksHistory() {
		return await(load, applies)
	}
	return applies()
}

// await polls a condition until it holds. It returns false if ctx ends first.
func await(ctx context.Context, holds func() bool) bool {
	for !holds() {
		if workload.Pause(ctx, historyPoll) != nil {
			return false
		}
	}
	return true
}

// recordMemory records the highest peak memory of any node.
func (r *Run) recordMemory() {
	for _, p := range r.Fleet.Nodes {
		r.memory = max(r.memory, p.Memory())
	}
}

// workersName represents the workers in a list of affected nodes.
const workersName = "workers"

// lookEvery is the poll interval for the leader.
const lookEvery = 250 * time.Millisecond

// watchLeaders records leader changes until ctx ends.
func (r *Run) watchLeaders(ctx context.Context) {
	last := ""
	for workload.Pause(ctx, lookEvery) == nil {
		if p, err := r.Fleet.Leader(ctx); err == nil && p.Name != last {
			last = p.Name
			r.leaders = append(r.leaders, Led{time.Now().UnixMilli(), last})
		}
	}
}

// hit injects a fault for its duration, and waits until the nodes serve again.
func (r *Run) hit(ctx context.Context, b plannedFault) error {
	if b.trial != nil {
		return r.runTrial(ctx, b.kind)
	}
	if err := workload.Pause(ctx, b.after); err != nil {
		return err
	}
	f := Struck{Kind: b.name, What: b.what, Leader: b.leads, Began: time.Now().UnixMilli()}
	struck := b.nodes
	for _, p := range b.nodes {
		f.Nodes = append(f.Nodes, p.Name)
	}
	if b.worker {
		f.Nodes, struck = []string{workersName}, []*fleet.Node{nil}
	}
	r.now.Store(strings.Join(f.Nodes, ", ") + " " + b.what)
	if b.brief {
		b.long = 0
	}
	before := 0
	if b.count != nil {
		before = b.count(struck[0])
	}
	var heal []func() error
	for _, p := range struck {
		h, err := b.begin(r, p)
		if err != nil {
			return fmt.Errorf("%s: not %s: %w", f.Who(), b.what, err)
		}
		heal = append(heal, h)
	}
	seen := r.probe(ctx, b)
	err := workload.Pause(ctx, b.long)
	f.Confirmed = seen()
	for _, h := range heal {
		err = errors.Join(err, h())
	}
	if err != nil {
		return fmt.Errorf("end the fault %s on %s: %w", b.name, f.Who(), err)
	}
	f.Ended = time.Now().UnixMilli()
	if err := b.awaitRecovery(ctx); err != nil {
		return fmt.Errorf("recover from the fault %s: %w", b.name, err)
	}
	f.Back = time.Now().UnixMilli()
	if b.count != nil {
		f.Confirmed = b.count(struck[0]) != before
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.struck = append(r.struck, f)
	return nil
}

// awaitRecovery waits until the nodes serve again after their fault.
func (b plannedFault) awaitRecovery(ctx context.Context) error {
	back, cancel := context.WithTimeout(ctx, backWithin)
	defer cancel()
	errs := make([]error, len(b.nodes))
	var all sync.WaitGroup // a node needs a quorum to become ready, so all nodes must restart together
	for i, p := range b.nodes {
		all.Go(func() { errs[i] = b.recoverNode(back, p) })
	}
	all.Wait()
	return errors.Join(errs...)
}

// recoverNode waits until a node serves. It restarts the node once if a disk fault made it exit. Any other exit is an error.
func (b plannedFault) recoverNode(ctx context.Context, p *fleet.Node) error {
	err := p.Ready(ctx)
	if err == nil || p.Running() {
		return err
	}
	if code, _ := p.Ended(ctx); !inject.ExplainsExit(b.order, code) {
		return fmt.Errorf("unexpected exit code %d: %w", code, err)
	}
	if err := p.Start(); err != nil {
		return err
	}
	return p.Ready(ctx)
}
