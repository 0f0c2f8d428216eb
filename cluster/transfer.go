package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/cluster/wire"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/syncx"
)

// HandOver is Transfer for clients, and works on any node. A web page cannot connect to the leader, so the node
// forwards the request. It does so only for a named target, because that request is safe to repeat. If forwarding
// fails, the error still names the leader.
func (m *Members) HandOver(ctx context.Context, to fsm.NodeID) (fsm.NodeID, error) {
	id, err := m.Transfer(ctx, to)
	var elsewhere *fsm.NotLeaderError
	if to.IsZero() || !errors.As(err, &elsewhere) {
		return id, err
	}
	if b, failed := m.links.Call(ctx, elsewhere.Leader, peer.HandOver, to[:]); failed == nil && len(b) == len(id) {
		return fsm.NodeID(b), nil
	}
	return id, err
}

// serveHandOver handles a HandOver that another node forwarded.
func (m *Members) serveHandOver(ctx context.Context, _ fsm.NodeID, b []byte) ([]byte, error) {
	if len(b) != len(fsm.NodeID{}) {
		return nil, wire.ErrMalformed
	}
	id, err := m.Transfer(ctx, fsm.NodeID(b))
	return id[:], err
}

// Transfer moves the leadership from this node to the named voter or, if to is zero, to the most up-to-date one.
// It returns the new leader once this node has stepped down. An error means that nothing changed.
func (m *Members) Transfer(ctx context.Context, to fsm.NodeID) (fsm.NodeID, error) {
	term, open := m.lead.Current()
	if !open {
		id, addr := m.lead.Leader()
		return fsm.NodeID{}, &fsm.NotLeaderError{Leader: id, Addr: addr}
	}
	if to == m.self {
		return m.self, nil
	}
	targets := m.targets(to)
	if len(targets) == 0 {
		return fsm.NodeID{}, &fsm.Rejection{Code: fsm.Conflict, Message: "cannot transfer leadership: no other voter is reachable"}
	}
	m.proposer.pause(true)
	defer m.proposer.pause(false)
	hold, cancel := context.WithTimeout(ctx, transferHold)
	err := m.proposer.drained(hold)
	cancel()
	if err != nil {
		return fsm.NodeID{}, fmt.Errorf("transfer leadership: in-flight entries did not commit: %w", err)
	}
	const tries = 2
	for _, target := range targets[:min(tries, len(targets))] {
		if err = m.transfer(ctx, target, term); err == nil {
			return m.successor(ctx)
		}
		m.log.Warn("leadership transfer failed", "to", target, "err", err)
	}
	return fsm.NodeID{}, fmt.Errorf("transfer leadership: %w", err)
}

// targets returns the voters that could become the leader, best first.
func (m *Members) targets(to fsm.NodeID) []fsm.NodeID {
	var ids []fsm.NodeID
	m.mu.Lock()
	heard := m.heard
	best := func(a fsm.NodeID) uint64 { return heard[a].Applied }
	m.mu.Unlock()
	for _, v := range m.voters() {
		if v == m.self || !m.links.Connected(v) || !to.IsZero() && v != to {
			continue
		}
		m.mu.Lock()
		at := len(ids)
		for i, o := range ids {
			if best(v) > best(o) {
				at = i
				break
			}
		}
		m.mu.Unlock()
		ids = append(ids, v)
		copy(ids[at+1:], ids[at:])
		ids[at] = v
	}
	return ids
}

// transfer makes one attempt. It watches the role for the result, because Raft may never resolve its future, and a
// transfer that Raft has abandoned may still succeed.
func (m *Members) transfer(ctx context.Context, to fsm.NodeID, term uint64) error {
	id := to.String()
	m.raft.LeadershipTransferToServer(raft.ServerID(id), raft.ServerAddress(id))
	tick := time.NewTicker(retryMin)
	defer tick.Stop()
	limit := time.NewTimer(m.cfg.Timing.Election + retryMax)
	defer limit.Stop()
	for m.raft.CurrentTerm() == term && m.raft.State() == raft.Leader {
		select {
		case <-tick.C:
		case <-limit.C:
			return errors.New("this node is still the leader")
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	syncx.Notify(m.lead.nudge)
	return nil
}

// successor waits until another node is the leader.
func (m *Members) successor(ctx context.Context) (fsm.NodeID, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*m.cfg.Timing.Election)
	defer cancel()
	tick := time.NewTicker(retryMin)
	defer tick.Stop()
	for {
		if id, _ := m.lead.Leader(); !id.IsZero() && id != m.self {
			return id, nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fsm.NodeID{}, nil // the transfer succeeded, but the new leader is not known yet
		}
	}
}
