package gate

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/pipeline"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

const (
	// MaxStaleness is how long a node without contact to a leader serves data in the enforced mode. Such a
	// node cannot learn of a revocation.
	MaxStaleness = time.Minute
	// clockResolution is how long the gate reuses a reading of cluster time, because each reading takes a lock.
	clockResolution = time.Millisecond
)

// Gate is the only path from a handler to the log, to State and to task leases. It authenticates callers, authorises
// operations and commands, and ends calls whose caller loses a permission.
//
// Its methods are safe for concurrent use. Their errors are not yet converted for a protocol.
type Gate struct {
	proposer *pipeline.Pipeline
	views    Views
	parking  Parking

	keys        *keyring.Source // nil without a cluster key
	published   func() (*access.Rules, fsm.Version, <-chan struct{})
	keyRequired func() bool
	verifyJWT   func(context.Context, *access.Rules, string) (*access.Caller, error)
	parseTrace  func(traceparent, tracestate string) *fsm.SpanContext
	log         *slog.Logger

	clock    cachedClock
	rounds   readRounds
	limiters rateLimiters
	denials  denials
	findings findings
	jobs     wire.Tracker // goroutines that outlive the call that started them

	knownVersion atomic.Uint32 // a version that State has reached
	arguments    argumentCache
}

// accessState holds the access rules and the State version at which the node published them.
type accessState struct {
	rules   *access.Rules
	version fsm.Version
	changed <-chan struct{} // closed when newer rules are published
}

// keylessRules are the access rules of a node without a cluster key.
var keylessRules = access.NewRules(access.Contents{Settings: access.Settings{Revision: 1}})

// New returns a gate. It starts no goroutine.
func New(d Config) *Gate {
	g := &Gate{
		views: d.Views, parking: d.Parking,
		keys: d.ClusterKeys, published: d.Access, keyRequired: d.KeyRequired, verifyJWT: d.VerifyJWT, parseTrace: d.TraceCaller, log: d.Log,
		clock: cachedClock{read: d.Now, started: time.Now()}, limiters: newRateLimiters(d.RateLimits),
	}
	// The stamp needs no Prepare, because the method Command has already attached it.
	stamp := pipeline.Step{Handles: rejectsStamp, Recover: g.restamp, MaxRetries: MaxReconsiderations, Finish: g.convertStampRejection, Go: g.inBackground}
	g.proposer = pipeline.New(d.Proposer, append([]pipeline.Step{stamp}, d.ProposalSteps...)...)
	return g
}

// Run catches up with the leader once, and writes the summaries of refused calls, until ctx ends.
func (g *Gate) Run(ctx context.Context) {
	if !g.HasKey() {
		return
	}
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { g.catchUpAtStart(ctx) })
	g.auditDenials(ctx)
}

// Wait waits for the goroutines that the gate has started for calls, and refuses new ones.
func (g *Gate) Wait() { g.jobs.Wait() }

// HasKey reports whether the node has a cluster key. A node without one admits every caller.
func (g *Gate) HasKey() bool { return g.keys != nil }

// current returns the node's access rules for the default namespace, with one atomic load.
func (g *Gate) current() accessState {
	if !g.HasKey() {
		return accessState{rules: keylessRules}
	}
	rules, version, changed := g.published()
	return accessState{rules, version, changed}
}

// CurrentRules returns the node's access rules for the namespace of a call. They may lag behind those of the leader.
func (g *Gate) CurrentRules(ctx context.Context) *access.Rules {
	return g.stateOf(RequestOf(ctx)).rules
}

// Now returns cluster time in Unix milliseconds.
func (g *Gate) Now() int64 { return g.clock.now() }

// Admit authenticates the caller of a request and checks the requirement of its operation. It does not
// read the body.
func (g *Gate) Admit(req *Request, r *http.Request) error {
	if req.Op.Public && !req.Op.Identifies {
		return g.selectNamespace(req)
	}
	if err := g.identifyRequest(req, r); err != nil && !req.Op.Public {
		return g.refused(req, err)
	}
	if err := g.selectNamespace(req); err != nil || req.Op.Public {
		return err
	}
	state, err := g.decide(req, req, func(rs *access.Rules) error { return g.checkCall(req, rs) })
	if err != nil {
		return err
	}
	req.admitted = true
	req.checked.Store(state.rules)
	g.noteCall(req, state.rules, r.TLS == nil)
	if req.Op.Unmetered {
		return nil
	}
	return g.limit(req, g.limiters.requests, "requests")
}

// Linearizable implements Views. It checks the call again if the rules have changed since its admission.
func (g *Gate) Linearizable(ctx context.Context) (fsm.View, error) {
	v, err := g.views.Linearizable(ctx)
	if err != nil {
		return v, err
	}
	return g.released(ctx, v)
}

// AtLeast implements Views, with the checks of RecentView.
func (g *Gate) AtLeast(ctx context.Context, p fsm.Position) (fsm.View, error) {
	v, err := g.views.AtLeast(ctx, p)
	if err == nil && g.current().rules.Enforced {
		_, err = g.RecentView(ctx)
	}
	if err != nil {
		return fsm.View{}, err
	}
	return g.released(ctx, v)
}

// Stale returns the node's own View of the call's namespace without any check. It is for the node's own decisions and for cluster status,
// which must work without a leader. Data for a caller must come from another method.
func (g *Gate) Stale(ctx context.Context) (fsm.View, time.Duration) {
	v, age := g.views.Stale()
	return v.In(NamespaceOf(ctx)), age
}

// StateVersion returns the State version of this node, or 0 if it has applied no entry.
func (g *Gate) StateVersion() fsm.Version {
	if v, _ := g.views.Stale(); v.Index() > 0 {
		return v.Version()
	}
	return 0
}

// RecentView returns the node's own View for a read of data. It fails if the call may no longer continue, or if
// the node may have missed revocations for more than MaxStaleness.
func (g *Gate) RecentView(ctx context.Context) (fsm.View, error) {
	v, age := g.views.Stale()
	if age > MaxStaleness && g.current().rules.Enforced {
		if req := RequestOf(ctx); req.admitted && !req.isRoot() {
			return fsm.View{}, fmt.Errorf("%w: this node has had no contact with a leader for more than %v, so its permissions may be outdated", fsm.ErrNoLeader, MaxStaleness)
		}
	}
	return g.released(ctx, v)
}

// released returns the call's namespace of v, if the call may still continue. A node publishes new rules before any View that
// includes their entry, so the check covers all of v.
func (g *Gate) released(ctx context.Context, v fsm.View) (fsm.View, error) {
	if err := g.Recheck(ctx); err != nil {
		return fsm.View{}, err
	}
	return v.In(NamespaceOf(ctx)), nil
}

// Park implements Parking. The caller needs access.TaskWork for every queue, for as long as the call lasts.
func (g *Gate) Park(ctx context.Context, spec fsm.SlotSpec) (fsm.StreamID, <-chan fsm.Leased, error) {
	if g.HasKey() {
		req, queues := RequestOf(ctx), spec.Queues
		if _, err := g.decide(ctx, req, func(rs *access.Rules) error { return g.checkQueues(req, rs, queues) }); err != nil {
			return 0, nil, err
		}
		// The rules may have changed in between, and a concurrent check would not have seen the queues.
		req.queues.Store(&queues)
		if err := g.revalidate(ctx, req, g.stateOf(req).rules); err != nil {
			return 0, nil, err
		}
		if !req.IsAnonymous() {
			spec.Owner = string(req.caller.Subject)
		}
	}
	if err := g.checkPoll(ctx, spec); err != nil {
		return 0, nil, err
	}
	for _, q := range spec.Queues {
		if _, plain := fsm.Unscope(q); plain != q { // A REST path can have any byte.
			return 0, nil, wire.BadField("queues", "must be valid UTF-8")
		}
	}
	if req := RequestOf(ctx); req.isNamespaceUnaware() {
		spec.NamespaceUnaware = req.caller
	}
	n := NamespaceOf(ctx)
	spec.Queues, spec.Owner = fsm.ScopeAll(n, spec.Queues), fsm.Scope(n, spec.Owner)
	return g.parking.Park(ctx, spec)
}

// Credit implements Parking.
func (g *Gate) Credit(stream fsm.StreamID, n int) { g.parking.Credit(stream, n) }

// Suspend implements Parking.
func (g *Gate) Suspend(stream fsm.StreamID, seen time.Time) { g.parking.Suspend(stream, seen) }

// Resume implements Parking.
func (g *Gate) Resume(stream fsm.StreamID) { g.parking.Resume(stream) }

// SetCondition is Parking.SetCondition for the queues of the call's namespace.
func (g *Gate) SetCondition(ctx context.Context, stream fsm.StreamID, blocked []fsm.Queue, since time.Time, overdue int) {
	g.parking.SetCondition(stream, fsm.ScopeAll(NamespaceOf(ctx), blocked), since, overdue)
}

// Undelivered implements Parking.
func (g *Gate) Undelivered(stream fsm.StreamID) []fsm.Leased { return g.parking.Undelivered(stream) }

// Held implements Parking.
func (g *Gate) Held(streams map[fsm.StreamID][]fsm.Lease, v fsm.View) { g.parking.Held(streams, v) }

// cachedClock returns cluster time without taking a lock on every call.
type cachedClock struct {
	read    func() fsm.Millis // nil for the local clock
	started time.Time
	value   atomic.Int64
	until   atomic.Int64 // the time since started at which value expires
}

func (c *cachedClock) now() int64 {
	if c.read == nil {
		return time.Now().UnixMilli()
	}
	elapsed := time.Since(c.started)
	if int64(elapsed) < c.until.Load() {
		return c.value.Load()
	}
	value := int64(c.read())
	c.value.Store(value)
	c.until.Store(int64(elapsed + clockResolution))
	return value
}
