// Package chaos breaks a fleet of real servers on purpose while clients use it, and says what
// held. A Run is used once, from one goroutine.
package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/nemesis"
	"github.com/pawlhq/pawl/jepsen/orders"
	"github.com/pawlhq/pawl/jepsen/workload"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
)

const (
	// shortest and longest bound how long a fault lasts: longer than an election takes, so that
	// the others go on without the node.
	shortest, longest = 2 * time.Second, 5 * time.Second
	// calm lies between two faults, so that what one did is not blamed on the next.
	calm = 2 * time.Second
	// backWithin bounds how long a node may take to serve again after its fault.
	backWithin = time.Minute
)

// Run is a fleet that is used and broken at the same time.
type Run struct {
	Fleet    *fleet.Fleet // runs nothing yet, and is left up
	Net      *nemesis.Network
	Duration time.Duration
	// Patience is how long a client may wait while a majority of the nodes is whole.
	Patience time.Duration
	// Footprint is how many bytes of memory a node may take; any number when 0.
	Footprint int64
	// Stay is how long executions stay in memory after their end; 0 for as long as is usual.
	Stay    time.Duration
	Faults  []string // kinds of them, see Kinds
	Seed    uint64   // which fault comes when, and to whom
	Orders  *orders.Run
	Clients *workload.Run // either may be nil
	Worker  *Worker       // of the user's, if any

	answers atomic.Int64 // to all storms
	memory  int64        // see weigh

	mu      sync.Mutex
	struck  []Struck
	leaders []Led
	now     atomic.Value // a string: what is broken
}

// Progress says in one line how far the run is, from any goroutine.
func (r *Run) Progress() string {
	var parts []string
	if r.Orders != nil {
		n := r.Orders.Progress()
		parts = append(parts, fmt.Sprintf("%d of %d orders finished", n.Ended, r.Orders.Executions))
	}
	if r.Clients != nil {
		parts = append(parts, fmt.Sprintf("%d calls", r.Clients.Count()))
	}
	now, _ := r.now.Load().(string)
	return strings.Join(append(parts, cmp.Or(now, "no active fault")), "; ")
}

// Struck is a fault that nodes had.
type Struck struct {
	Kind string `json:"kind"`
	// What says of the nodes what was wrong with them.
	What   string   `json:"what"`
	Nodes  []string `json:"nodes"`
	Leader bool     `json:"leader"` // the one that led when the fault began is among them
	// Began, Ended and Back are when the fault began and ended, and when the nodes served
	// again, in Unix milliseconds.
	Began int64 `json:"began"`
	Ended int64 `json:"ended"`
	Back  int64 `json:"back"`
	// Confirmed says that a probe has seen the fault at work.
	Confirmed bool `json:"confirmed"`
	// Silence is the longest time without an acknowledgement to any client or worker, from the
	// beginning of the fault until the nodes were back.
	Silence int64 `json:"longest_silence_ms"`
}

// Lasted is how long the fault was there, in milliseconds.
func (s Struck) Lasted() int64 { return s.Ended - s.Began }

// Recovery is how long the nodes took to serve again, in milliseconds.
func (s Struck) Recovery() int64 { return s.Back - s.Ended }

// Who names the nodes that were struck.
func (s Struck) Who() string {
	who := strings.Join(s.Nodes, ", ")
	if s.Leader && len(s.Nodes) == 1 {
		who += " (leader)"
	}
	return who
}

// Evidence starts the fleet, has it used and broken for a while, and reads everything back.
func (r *Run) Evidence(ctx context.Context) (*Evidence, error) {
	if err := r.omitWorkers(); err != nil {
		return nil, err
	}
	if err := r.start(ctx); err != nil {
		return nil, err
	}
	if r.Worker != nil {
		defer r.Worker.keep(ctx, r.Fleet)()
	}
	e := &Evidence{Seed: r.Seed, Patience: r.Patience, Nodes: len(r.Fleet.Nodes), Nemesis: r.Faults, Began: time.Now().UTC()}
	load, stop := context.WithTimeout(ctx, r.Duration)
	defer stop()
	var parts sync.WaitGroup
	failed := make(chan error, 3)
	part := func(do func() error) {
		parts.Go(func() {
			err := do()
			if err != nil {
				stop() // what the others prove is of no use any more
			}
			failed <- err
		})
	}
	seen, unseen := context.WithCancel(ctx)
	defer unseen()
	var watching sync.WaitGroup
	watching.Go(func() { r.watchLeaders(seen) })
	healed := make(chan struct{})
	part(func() error {
		defer close(healed)
		return r.strike(ctx, load)
	})
	if r.Orders != nil {
		part(func() (err error) {
			_, err = r.Orders.Judge(ctx)
			e.Orders = r.Orders.Evidence
			return err
		})
	}
	if r.Clients != nil {
		r.Clients.Addresses, r.Clients.Healed = r.Fleet.Addresses(), healed
		part(func() (err error) {
			e.Workloads, e.Own = r.Clients.Kinds, r.Clients.Own
			e.History, err = r.Clients.Drive(ctx, load)
			return err
		})
	}
	parts.Wait()
	close(failed)
	var err error
	for one := range failed {
		err = errors.Join(err, one)
	}
	if err != nil {
		return nil, err
	}
	if r.checksHistory() {
		e.History.Listings = append(e.History.Listings, r.listRestored(ctx))
	}
	r.weigh()
	e.Memory, e.Footprint = r.memory, r.Footprint
	e.Equal, err = equal(ctx, r.Fleet)
	unseen()
	watching.Wait()
	e.Leaders, e.Faults, e.Seconds = r.leaders, r.struck, time.Since(e.Began).Seconds()
	return e, err
}

// start brings the fleet up behind its wires.
func (r *Run) start(ctx context.Context) error {
	if err := errors.Join(r.prepare(r.Faults), r.Fleet.Wire(r.Net)); err != nil {
		return err
	}
	if err := r.Fleet.Start(ctx); err != nil || r.Stay == 0 {
		return err
	}
	leader, err := r.Fleet.Leader(ctx)
	if err != nil {
		return err
	}
	retention := apiv1connect.NewRetentionServiceClient(http.DefaultClient, "http://"+leader.Client)
	if _, err := retention.SetMemory(ctx, &apiv1.SetMemoryRequest{Seconds: int64(r.Stay / time.Second)}); err != nil {
		return fmt.Errorf("set how long executions stay in memory: %w", err)
	}
	return nil
}

// omitWorkers leaves out faults of workers when none is a process of its own.
func (r *Run) omitWorkers() error {
	if r.Orders == nil && r.Worker == nil {
		r.Faults = slices.DeleteFunc(slices.Clone(r.Faults), func(name string) bool { return find(name).worker })
	}
	if len(r.Faults) == 0 {
		return errors.New("no fault applies: worker faults need the orders workload or --worker")
	}
	return nil
}

// strike breaks something again and again until the load is over.
func (r *Run) strike(ctx, load context.Context) error {
	random := rand.New(rand.NewPCG(r.Seed, 0))
	for {
		if workload.Pause(load, calm) != nil {
			return ctx.Err()
		}
		leader, err := r.Fleet.Leader(ctx)
		if err != nil {
			return err
		}
		r.weigh() // a process that is killed forgets it
		b := r.draw(random, leader)
		if b[0].loss && !r.awaitHistory(load) {
			return ctx.Err()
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

// weigh notes the most memory that a node has taken.
func (r *Run) weigh() {
	for _, p := range r.Fleet.Nodes {
		r.memory = max(r.memory, p.Memory())
	}
}

// workersName stands for the workers among the nodes that were struck.
const workersName = "workers"

// blow is a fault that is about to come.
type blow struct {
	*kind
	nodes []*fleet.Node
	leads bool // the leader is among them
	after time.Duration
	long  time.Duration
}

// draw chooses what is broken next: mostly one node, and mostly the one that leads; now and then
// two things at a time, or more nodes than the others can do without.
func (r *Run) draw(random *rand.Rand, leader *fleet.Node) []blow {
	nodes := slices.Clone(r.Fleet.Nodes)
	random.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	at := slices.Index(nodes, leader)
	if random.IntN(3) > 0 {
		nodes[0], nodes[at] = nodes[at], nodes[0]
	}
	one := func(nodes []*fleet.Node) blow {
		return blow{kind: find(r.Faults[random.IntN(len(r.Faults))]), nodes: nodes, leads: slices.Contains(nodes, leader),
			long: shortest + time.Duration(random.Int64N(int64(longest-shortest)))}
	}
	first := one(nodes[:1])
	if first.worker {
		first.nodes, first.leads = nil, false
	}
	if first.worker || first.loss {
		return []blow{first}
	}
	switch chance := random.IntN(10); {
	case chance == 0 && first.many:
		first.nodes, first.leads = nodes, true
	case chance == 1 && first.many:
		most := len(nodes)/2 + 1
		first.nodes, first.leads = nodes[:most], slices.Contains(nodes[:most], leader)
	case chance < 4:
		second := one(nodes[1:2])
		if second.loss {
			return []blow{second}
		}
		if second.worker {
			second.nodes, second.leads = nil, false
		}
		second.after = time.Duration(random.Int64N(int64(shortest)))
		return []blow{first, second}
	}
	return []blow{first}
}

// lookEvery is the time between two looks for the leader.
const lookEvery = 250 * time.Millisecond

// watchLeaders notes who leads until ctx ends.
func (r *Run) watchLeaders(ctx context.Context) {
	last := ""
	for workload.Pause(ctx, lookEvery) == nil {
		if p, err := r.Fleet.Leader(ctx); err == nil && p.Name != last {
			last = p.Name
			r.leaders = append(r.leaders, Led{time.Now().UnixMilli(), last})
		}
	}
}

// mayEnd is how often a server may end by a fault of its disk that is over.
const mayEnd = 3

// hit lets nodes have a fault for a while, and waits until they serve again.
func (r *Run) hit(ctx context.Context, b blow) error {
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
		return err
	}
	f.Ended = time.Now().UnixMilli()
	if err := b.awaitRecovery(ctx); err != nil {
		return err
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
func (b blow) awaitRecovery(ctx context.Context) error {
	back, cancel := context.WithTimeout(ctx, backWithin)
	defer cancel()
	for _, p := range b.nodes {
		err := p.Ready(back)
		for range mayEnd {
			if b.order == "" || err == nil || p.Running() {
				break
			}
			if err = p.Start(); err == nil { // it was about to end when the fault did
				err = p.Ready(back)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}
