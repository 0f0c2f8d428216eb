package node

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/meter"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/conductor"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/wire"
	"github.com/pawlhq/pawl/transport/oidc"
)

// Node holds the state that all services share. Its methods are safe for concurrent use.
type Node struct {
	Deps    Deps
	Gate    *gate.Gate
	Issuers *oidc.Issuers
	Waiters *Waiters
	// REST is built from the node, so the server sets it after construction and before the first request.
	REST *conductor.API

	// Draining is closed when the node is about to stop. Only Drain closes it.
	Draining chan struct{}
	// Background counts the goroutines that outlive their call. Each is bounded by wire.DefaultDeadline.
	Background sync.WaitGroup
	Calls      meter.Calls
	Refusals   meter.Reasons

	drainOnce     sync.Once
	trials        chan struct{}          // a token for each test call
	ownAddr       atomic.Pointer[string] // for clients, once it is known
	ownCluster    atomic.Pointer[string] // its id, once it is known
	recentRecords recentRecords
	polledSteps   polledSteps
}

// New returns a node that reaches the cluster through g. It starts no goroutine.
func New(d Deps, g *gate.Gate, issuers *oidc.Issuers) *Node {
	if d.After == nil {
		d.After = time.After
	}
	n := &Node{Deps: d, Gate: g, Issuers: issuers, Draining: make(chan struct{}), trials: make(chan struct{}, MaxTrials)}
	n.Waiters = NewWaiters(g, n.Past)
	return n
}

// Run runs the gate and wakes the calls that wait for executions, until ctx ends.
func (n *Node) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { n.Gate.Run(ctx) })
	return n.Waiters.run(ctx, n.Deps.Events, n.Deps.Log)
}

// Drain notifies streams and long polls that the node is about to stop. It may be called more than once.
func (n *Node) Drain() { n.drainOnce.Do(func() { close(n.Draining) }) }

// IsDraining reports whether the node is about to stop.
func (n *Node) IsDraining() bool {
	select {
	case <-n.Draining:
		return true
	default:
		return false
	}
}

// Wait waits for the goroutines that outlive their calls. Call it after the last handler has returned.
func (n *Node) Wait() {
	n.Background.Wait()
	n.Gate.Wait()
}

// ClientAddr returns the address at which clients reach this node, or "" if it is not known yet.
func (n *Node) ClientAddr() string {
	if addr := n.ownAddr.Load(); addr != nil { // every refusal of a flood asks
		return *addr
	}
	for _, m := range n.Deps.Cluster.Status().Members {
		if m.Self && m.ClientAddr != "" {
			n.ownAddr.Store(&m.ClientAddr)
			return m.ClientAddr
		}
	}
	return ""
}

// ClusterID returns the id of the node's cluster, or "" before it has one. The id never changes.
func (n *Node) ClusterID() string {
	if id := n.ownCluster.Load(); id != nil {
		return *id
	}
	id := n.Deps.Cluster.Status().ClusterID
	if id != "" {
		n.ownCluster.Store(&id)
	}
	return id
}

// Elsewhere sends a client to another node.
func (n *Node) Elsewhere() *apiv1.GoElsewhere {
	why := fsm.ErrAdrift
	if n.IsDraining() {
		why = wire.ErrDraining
	}
	return &apiv1.GoElsewhere{Reason: why.Error(), LeaderAddress: n.Deps.Cluster.LeaderAddr()}
}

// IsAdrift reports whether another node may serve clients while this one can not.
func (n *Node) IsAdrift() bool {
	select {
	case <-n.Deps.Cluster.Adrift():
		return true
	default:
		return false
	}
}

// Workers returns the workers of the call's namespace on all nodes, and names the nodes that did not answer soon.
func (n *Node) Workers(ctx context.Context) (all []Worker, unreached []string) {
	all, unreached = n.Deps.Overview.Workers(ctx)
	return slices.DeleteFunc(slices.Clone(all), func(w Worker) bool { return w.Namespace != gate.NamespaceOf(ctx) }), unreached
}
