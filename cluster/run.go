package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/fsm"
)

const (
	// steerEvery is how often cluster time is compared with the voters' clocks.
	steerEvery = time.Second
	// settleFor is how long a node that stops waits for what is under way, and
	// shutdownFor how long for raft, which may never answer.
	settleFor   = 3 * time.Second
	shutdownFor = 3 * time.Second
	// transferFor bounds the hand-over of a node that stops.
	transferFor = 5 * time.Second
	// readyLag is how far a node may be behind what is committed and count as ready: an
	// entry may hold hundreds of commands, and this is work of a fraction of a second.
	readyLag = 64
)

// Start connects the parts to their host and runs them in the background. The host may call the parts only after
// Start has returned. The node runs until Close is called, or until ctx ends, which stops it without a leadership
// transfer. The returned channel is closed when it has stopped. Call Start once.
func Start(ctx context.Context, p *Parts, h Host) (stopped <-chan struct{}) {
	if !p.begun.CompareAndSwap(false, true) {
		return p.closing // Close was called first
	}
	p.Proposer.stamper, p.Leadership.host = h.Stamper, h.Leader
	p.Slots.host = h.SlotHost
	p.Slots.local = func(l fsm.Leased) {
		p.Replica.delay.hasten() // A built-in worker has no request that observes the Replica.
		h.Deliver(l)
	}
	p.Net.HandleInline(peer.Propose, p.commits.noting(p.exchange.receive))
	p.Net.HandleInline(peer.Confirm, p.Reads.serveConfirm)
	p.Net.HandleInline(peer.Leader, p.Leadership.heard)
	p.Net.HandleInline(peer.Slots, p.Slots.takeSlots)
	p.Net.HandleInline(peer.Deliver, p.Slots.takeLeases(readLeased))
	p.Net.HandleInline(peer.Leases, p.Slots.takeLeases(readWhole))
	p.Net.HandleInline(peer.GuardedLeases, p.Slots.takeGuardedLeases(readWhole))
	p.Net.HandleInline(peer.KeyedLeases, p.Slots.takeGuardedLeases(readKeyed))
	p.Net.HandleInline(peer.TracedLeases, p.Slots.takeGuardedLeases(readTraced))
	p.Net.HandleInline(peer.IdentifiedLeases, p.Slots.takeGuardedLeases(readIdentified))
	p.Net.HandleInline(peer.ResumableLeases, p.Slots.takeGuardedLeases(readResumable))
	p.Net.HandleInline(peer.EntityLeases, p.Slots.takeGuardedLeases(readWithEntity))
	p.Net.HandleInline(peer.InlineLeases, p.Slots.takeGuardedLeases(readWithInline))
	p.Net.HandleInline(peer.RuledLeases, p.Slots.takeGuardedLeases(readWithRules))
	p.Net.HandleInline(peer.Committed, receiveCommit(p.trans))
	p.Net.HandleInline(peer.Health, p.Members.hear)
	p.Net.HandleInline(peer.Applied, p.Members.hearApplied)
	p.Net.HandleInline(peer.Pulse, p.Activity.receive)
	p.Net.Handle(peer.Pulses, p.Activity.serve)
	p.Net.HandleInline(peer.Digest, p.Digests.receive)
	p.Net.Handle(peer.ReadIndex, p.commits.noting(p.Reads.serveIndex))
	p.Net.Handle(peer.HandOver, p.Members.serveHandOver)
	p.Net.Handle(peer.Join, p.admit)
	p.Net.Handle(peer.History, p.Archive.Serve)
	p.Net.Handle(peer.Erase, p.Eraser.serve)
	p.driven.Store(true)
	go p.run(ctx)
	return p.ended
}

// run runs all components until the node stops.
func (p *Parts) run(ctx context.Context) {
	defer close(p.ended)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-p.closing:
			cancel()
		case <-ctx.Done():
		}
	}()
	var wg sync.WaitGroup
	for _, run := range []func(context.Context) error{
		p.Proposer.Run, p.Reads.Run, p.Leadership.Run, p.Members.Run, p.Space.Run, p.Digests.Run, p.Snapshots.Run, p.stores.log.Run, p.witness.Run,
		p.cfg.dataKeys.Run,
	} {
		wg.Go(func() {
			if err := run(ctx); err != nil {
				p.deps.Log.Error("a node component failed", "err", err)
				cancel()
			}
		})
	}
	wg.Go(func() { p.exchange.run(ctx) })
	wg.Go(func() { p.Slots.run(ctx) })
	wg.Go(func() { p.commits.run(ctx) })
	wg.Go(func() { p.Activity.run(ctx) })
	wg.Go(func() { p.Activity.backfill(ctx) })
	wg.Go(func() { p.founder.spread(ctx, p.Members.stored(), p.KeyRequired()) })
	wg.Go(func() { p.awaitKeyRequirement(ctx) })
	wg.Go(func() { p.watchDataDir(ctx) })
	wg.Go(func() { p.watchQuorum(ctx) })
	wg.Go(func() { p.steer(ctx) })
	wg.Go(func() { p.Eraser.run(ctx) })
	wg.Go(func() { p.Replica.pack(ctx) })
	wg.Go(func() { p.Replica.compactSpillFiles(ctx) })
	wg.Go(func() { p.reconciler.run(ctx) })
	wg.Go(func() { p.Archive.Run(ctx, p.cfg.RetainEvery) })
	wg.Go(func() { p.replay.run(ctx, p.Replica.Applied, p.Replica.each, p.deps.Log) })
	wg.Wait()
}

// steer compares clocks until ctx ends.
func (p *Parts) steer(ctx context.Context) {
	tick := time.NewTicker(steerEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			p.Reads.steer(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// Applying begins what Ready says while a start applies its log.
const Applying = "applying the log: "

// Ready returns the reason why a node cannot serve clients. It returns nil when a leader is known, the node has
// applied the committed entries and is not adrift, its storage works, and no promotion is pending.
func Ready(p *Parts) error {
	if err := p.Guard.Err(); err != nil {
		return fmt.Errorf("storage: %w", err)
	}
	left := p.replay.left(p.Replica.Applied(), p.Replica.each())
	if id, _ := p.Leadership.Leader(); id.IsZero() {
		if loss := p.quorumLoss.Load(); loss != nil {
			return fmt.Errorf("%w: %w", fsm.ErrNoLeader, *loss)
		}
		if left != "" {
			return fmt.Errorf("%w, and the log is not applied: %s", p.noLeaderError(), left)
		}
		return p.noLeaderError()
	}
	if left != "" && p.Raft.CommitIndex() > p.Replica.Applied() { // else the leader's log is shorter
		return errors.New(Applying + left)
	}
	if got, size, index := p.trans.Incoming(); p.Replica.Applied() < index {
		return fmt.Errorf("installing a snapshot from another node: received %d of %d MiB", got>>20, size>>20)
	}
	// A node that starts does not know what is committed until a leader has told, and
	// applies its whole log then: until it has come to the leader's own entries it can
	// neither serve nor stand in for another node.
	if !p.Leadership.inTerm() {
		return errors.New("catching up: no entry of the leader's term is applied yet")
	}
	commit, applied := p.Raft.CommitIndex(), p.Replica.Applied()
	if commit > applied+readyLag {
		return fmt.Errorf("catching up: %d entries behind", commit-applied)
	}
	if err := p.Members.awaitsVote(p.Replica.View()); err != nil {
		return err
	}
	select {
	case <-p.Leadership.Adrift(): // the node refuses reads and writes until its next periodic check
		return errors.New("catching up: no recent contact with the leader")
	default:
		return p.Leadership.awaitsLink(p.Reads.links)
	}
}

// Close stops a node: it hands leadership over, answers what waits, and closes its
// stores. What cannot be done before ctx ends is left out; nothing of it is needed for
// safety. Parts that were never started are only closed.
func Close(ctx context.Context, p *Parts) error {
	var err error
	p.once.Do(func() { err = p.close(ctx) })
	return err
}

func (p *Parts) close(ctx context.Context) error {
	runs := !p.begun.CompareAndSwap(false, true)
	if p.driven.Load() {
		p.yield(ctx)
		p.Proposer.calls.close()
		p.settle(ctx)
		p.Snapshots.Last(ctx)
	}
	close(p.closing)
	if p.Raft != nil {
		p.election.Stop()
		done := make(chan struct{})
		go func() {
			_ = p.Raft.Shutdown().Error() // it has none to give
			close(done)
		}()
		timer := time.NewTimer(shutdownFor)
		defer timer.Stop()
		select {
		case <-done:
		case <-timer.C:
			p.deps.Log.Warn("raft did not stop in time")
		}
	}
	if runs {
		<-p.ended
		p.Proposer.calls.abandon(errClosing)
	}
	return p.release()
}

// yield hands the leadership over if there is somebody to take it.
func (p *Parts) yield(ctx context.Context) {
	if _, open := p.Leadership.Current(); !open || len(p.Members.voters()) < 2 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, transferFor)
	defer cancel()
	if _, err := p.Members.Transfer(ctx, fsm.NodeID{}); err != nil {
		p.deps.Log.Warn("leadership transfer failed", "err", err)
	}
}

// settle waits for the outcomes of what is under way.
func (p *Parts) settle(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, settleFor)
	defer cancel()
	tick := time.NewTicker(retryMin)
	defer tick.Stop()
	for p.Proposer.calls.len() > 0 {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
	_ = p.Proposer.drained(ctx) // best effort
}

// release closes what Open opened, the last first.
func (p *Parts) release() error {
	if p.stop != nil {
		p.stop()
	}
	if p.trans != nil {
		_ = p.trans.Close() // raft closes it as well
	}
	if p.Net != nil {
		_ = p.Net.Close() // it never fails
	}
	p.wg.Wait()
	var errs []error
	var kept error
	if p.Archive != nil {
		kept = p.Archive.Store().Close()
	}
	if p.stores.raftLog != nil {
		p.stores.raftLog.Stop()
	}
	if p.stores.log != nil {
		errs = append(errs, p.stores.log.Close())
	}
	if p.witness != nil {
		errs = append(errs, p.witness.close(errors.Join(errs...) == nil && p.Guard.Err() == nil))
	}
	if p.stores.stable != nil {
		errs = append(errs, p.stores.stable.Close())
	}
	errs = append(errs, kept) // it says nothing of what the witness vouches for
	if p.lock != nil {
		errs = append(errs, p.lock.Close())
	}
	return errors.Join(errs...)
}

var _ consensus = (*raft.Raft)(nil)
