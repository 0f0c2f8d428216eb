package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/syncx"
)

const (
	// QuorumLost is part of the error of Ready when too many voters have lost their data to elect a leader.
	QuorumLost = "the quorum is lost"
	// quorumCheckInterval is how often a node without a leader probes the disconnected voters.
	quorumCheckInterval = 2 * time.Second
	// quorumRunbook is the procedure for a permanent loss of quorum.
	quorumRunbook = "docs/recovery.md#lost-quorum"
)

// watchQuorum detects a permanent loss of quorum, until ctx ends. The result is used only in messages.
func (p *Parts) watchQuorum(ctx context.Context) {
	for syncx.Sleep(ctx, quorumCheckInterval) {
		if err := p.checkQuorum(ctx); err == nil {
			p.quorumLoss.Store(nil)
		} else if p.quorumLoss.Swap(&err) == nil {
			p.deps.Log.Error("the cluster cannot elect a leader", "err", err)
		}
	}
}

// checkQuorum returns an error if so many voters were replaced by empty nodes that the rest are not a majority.
// An unreachable voter does not count as lost, because its disk may be intact.
func (p *Parts) checkQuorum(ctx context.Context) error {
	if leader, _ := p.Leadership.Leader(); !leader.IsZero() {
		return nil
	}
	voters := p.Members.voters()
	tolerated := (len(voters) - 1) / 2
	disconnected := slices.DeleteFunc(slices.Clone(voters), func(id fsm.NodeID) bool { return id == p.Node || p.Net.Connected(id) })
	if len(disconnected) <= tolerated {
		return nil
	}
	var empty []string
	for _, id := range disconnected {
		addr := p.Members.member(id).PeerAddr
		if h, err := p.Net.Probe(ctx, addr); err == nil && h.From != id && h.Genesis == [16]byte{} {
			empty = append(empty, addr)
		}
	}
	if len(empty) <= tolerated {
		return nil
	}
	slices.Sort(empty)
	return fmt.Errorf("%s: %d of %d voters restarted without their data (%s), and cannot rejoin without a leader. "+
		"If their volumes cannot be reattached, stop all nodes and run `pawl node recover` on this one. See %s",
		QuorumLost, len(empty), len(voters), strings.Join(empty, ", "), quorumRunbook)
}
