package transport

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/meter"
	"github.com/pawlhq/pawl/transport/conductor"
	"github.com/pawlhq/pawl/transport/oidc"
)

// nodeDeps holds the fields of transport.Deps that handlers may use, and that type documents them. The proposer, the
// Views and the worker slots are omitted, because only the gate may use them.
type nodeDeps struct {
	Cluster      Cluster
	Overview     Overview
	Wakers       Wakers
	Scripts      Scripts
	Secrets      Secrets
	Schemas      Schemas
	Eraser       Eraser
	Integrations Integrations
	Events       func() (Events, error)
	Upcoming     func(v fsm.View, s *def.Schedule, after fsm.Millis, n int) ([]fsm.Occurrence, error)
	TimeZone     func(name string) func(wall int64) int64
	Past         func(ctx context.Context, v fsm.View) fsm.Past
	History      History
	Backup       func(w io.Writer, v fsm.View) error
	Log          *slog.Logger
	PublicURL    string
	PeerPolls    func(ctx context.Context) (found []conductor.PollData, unanswered []string)
	PeerFindings func(ctx context.Context) (findings map[string][]byte, unreached []string)
	Version      string
	Evaluate     func(ctx context.Context, l fsm.Leased) (fsm.Body, error)
	Now          func() fsm.Millis
	Skipped      func() time.Duration
	TraceURL     string
	After        func(time.Duration) <-chan time.Time
}

// Node holds the state that all services share. Its methods are safe for concurrent use.
type Node struct {
	deps    nodeDeps
	gate    *gate
	issuers *oidc.Issuers
	waiters *waiters
	// rest is built from the node, so the server sets it after construction and before the first request.
	rest *conductor.API

	drainOnce sync.Once
	draining  chan struct{} // closed when the node is about to stop
	// background counts the goroutines that outlive their call. Each is bounded by defaultDeadline.
	background    sync.WaitGroup
	trials        chan struct{} // a token for each test call
	calls         meter.Calls
	refusals      meter.Reasons
	ownAddr       atomic.Pointer[string] // for clients, once it is known
	ownCluster    atomic.Pointer[string] // its id, once it is known
	recentRecords recentRecords
}

// newNode returns a node that reaches the cluster through g. It starts no goroutine.
func newNode(d nodeDeps, g *gate, issuers *oidc.Issuers) *Node {
	if d.After == nil {
		d.After = time.After
	}
	n := &Node{deps: d, gate: g, issuers: issuers, draining: make(chan struct{}), trials: make(chan struct{}, maxTrials)}
	n.waiters = newWaiters(g, n.past)
	return n
}

// run runs the gate and wakes the calls that wait for executions, until ctx ends.
func (n *Node) run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { n.gate.run(ctx) })
	return n.waiters.run(ctx, n.deps.Events, n.deps.Log)
}

// drain notifies streams and long polls that the node is about to stop. It may be called more than once.
func (n *Node) drain() { n.drainOnce.Do(func() { close(n.draining) }) }

// isDraining reports whether the node is about to stop.
func (n *Node) isDraining() bool {
	select {
	case <-n.draining:
		return true
	default:
		return false
	}
}

// wait waits for the goroutines that outlive their calls. Call it after the last handler has returned.
func (n *Node) wait() {
	n.background.Wait()
	n.gate.wait()
}

// clientAddr returns the address at which clients reach this node, or "" if it is not known yet.
func (n *Node) clientAddr() string {
	if addr := n.ownAddr.Load(); addr != nil { // every refusal of a flood asks
		return *addr
	}
	for _, m := range n.deps.Cluster.Status().Members {
		if m.Self && m.ClientAddr != "" {
			n.ownAddr.Store(&m.ClientAddr)
			return m.ClientAddr
		}
	}
	return ""
}
