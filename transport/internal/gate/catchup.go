package gate

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/internal/syncx"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

const (
	// catchUpTimeout bounds a read round, and the wait for usable rules. It is longer than an election,
	// and short enough for a client to fail over within its deadline.
	catchUpTimeout = 2 * time.Second
	// RoundInterval is the minimum time between the starts of two read rounds. It bounds the load that invalid
	// tokens can put on the leader.
	RoundInterval = 5 * time.Millisecond
	// startRetry is the delay between the attempts of a starting node to catch up.
	startRetry = 100 * time.Millisecond
)

// ErrRulesUnknown is retryable, so clients fail over to another node.
var ErrRulesUnknown = fmt.Errorf("%w: this node cannot check credentials until it has caught up with a leader", fsm.ErrNoLeader)

// readRounds lets concurrent callers share linearizable reads that bring the node's access rules up to date.
type readRounds struct {
	// succeeded is set by the first successful round. Until then, State may be empty or old, and look open.
	succeeded atomic.Bool

	mu      sync.Mutex
	next    *readRound // the round that has not started yet, or nil
	running bool       // a goroutine runs the rounds

	lastStart time.Time // owned by that goroutine
}

type readRound struct {
	done chan struct{}
	ok   bool
}

// catchUp returns nil once the node's rules include every change that was acknowledged before the call.
func (g *Gate) catchUp(ctx context.Context) error {
	r := &g.rounds
	r.mu.Lock()
	if r.next == nil {
		r.next = &readRound{done: make(chan struct{})}
	}
	round, start := r.next, !r.running
	r.running = true
	r.mu.Unlock()
	if start && !g.jobs.Start(g.runRounds) {
		return wire.ErrDraining
	}
	timeout := time.NewTimer(catchUpTimeout)
	defer timeout.Stop()
	select {
	case <-round.done:
		if round.ok {
			return nil
		}
	case <-timeout.C:
	case <-ctx.Done():
	}
	return ErrRulesUnknown
}

// runRounds runs one round at a time until no caller waits.
func (g *Gate) runRounds() {
	r := &g.rounds
	for {
		time.Sleep(RoundInterval - time.Since(r.lastStart))
		r.mu.Lock()
		round := r.next
		r.next, r.running = nil, round != nil
		r.mu.Unlock()
		if round == nil {
			return
		}
		r.lastStart = time.Now()
		ctx, cancel := context.WithTimeout(context.Background(), catchUpTimeout)
		_, err := g.views.Linearizable(ctx)
		cancel()
		if round.ok = err == nil; round.ok {
			r.succeeded.Store(true)
		}
		close(round.done)
	}
}

// catchUpAtStart catches up without waiting for a call, so that the node can serve its status after a later
// loss of the quorum.
func (g *Gate) catchUpAtStart(ctx context.Context) {
	for ctx.Err() == nil && !g.HasCaughtUp() {
		if _, err := g.views.Linearizable(ctx); err == nil {
			g.rounds.succeeded.Store(true)
			return
		}
		syncx.Sleep(ctx, startRetry)
	}
}

// HasCaughtUp reports whether the node has completed a linearizable read since its start.
func (g *Gate) HasCaughtUp() bool { return g.rounds.succeeded.Load() }

// isUsable reports whether the node may decide calls with the given rules. A new cluster's rules are open until its
// leader has committed fsm.RequireKey, although the nodes require the key from the start.
func (g *Gate) isUsable(rs *access.Rules) bool {
	return !g.HasKey() || g.HasCaughtUp() && (rs.KeyRequired || g.keyRequired == nil || !g.keyRequired())
}

// HasUsableRules reports whether the node has caught up far enough to decide calls.
func (g *Gate) HasUsableRules() bool { return g.isUsable(g.current().rules) }

// AwaitRules waits briefly until the node's rules are usable. All later rules are usable too.
func (g *Gate) AwaitRules(ctx context.Context) error {
	if g.isUsable(g.current().rules) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	if err := g.catchUp(ctx); err != nil {
		return err
	}
	for {
		state := g.current()
		if g.isUsable(state.rules) {
			return nil
		}
		select {
		case <-state.changed:
		case <-ctx.Done():
			return ErrRulesUnknown
		}
	}
}

// Rules returns access rules that include every change that was acknowledged before the call.
func (g *Gate) Rules(ctx context.Context) (*access.Rules, error) {
	if g.HasKey() {
		if err := g.catchUp(ctx); err != nil {
			return nil, err
		}
	}
	return g.LocalRules(ctx)
}

// LocalRules returns the node's own rules. It needs no leader once the node has caught up, and never
// fails for the key holder.
func (g *Gate) LocalRules(ctx context.Context) (*access.Rules, error) {
	req := RequestOf(ctx)
	if err := g.AwaitRules(ctx); err != nil && !req.isRoot() {
		return nil, err
	}
	rs := g.stateOf(req).rules
	return rs, g.recheckAt(ctx, req, rs)
}
