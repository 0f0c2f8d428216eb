package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/pawlhq/pawl/fsm"
)

// autoApplication is the part of a join request that a node with AutoJoin adds.
type autoApplication struct {
	Enabled  bool
	Position int  // of the node's address in its join list, from 0
	Removed  bool // the node still holds the data of a removed member, and only asks whether it could join
}

// admitByKey prepares the admission of a node that has no token: it removes the members that had the node's
// address. It returns the reason to reject the node, or "".
//
// The old member is removed first, unlike in a replacement with a token. Its disk is gone, so its vote is
// worthless, and a new node that fails right after its promotion cannot leave two lost voters out of four.
func (p *Parts) admitByKey(ctx context.Context, a *application) (reason string, err error) {
	from := a.Member.ID
	if len(p.Net.ProvenKeys(from)) == 0 {
		return "it has not proven the cluster key", nil
	}
	v, err := p.Replica.At(ctx, p.Replica.Applied())
	if err != nil {
		return "", err
	}
	if _, known := v.Member(from); known || slices.Contains(p.Members.others(), from) {
		return "", nil // a repeated request, or a bootstrap node that has not received the initial configuration
	}
	previous := p.Members.at(v, a.Member.PeerAddr)
	switch size := v.ClusterSize(); {
	case size != 0 && a.Auto.Position >= size && !a.Standby:
		return fmt.Sprintf("the cluster size is %d, and this node is number %d in --join; it joins when `pawl cluster resize` raises the size", size, a.Auto.Position+1), nil
	case size == 0 && a.Auto.Removed && len(previous) == 0:
		return "it was removed from the cluster; it joins again when `pawl cluster resize` sets a size that includes it", nil
	}
	for _, id := range previous {
		if id == p.Node || p.Net.Connected(id) {
			return fmt.Sprintf("member %s has the same peer address and is still in contact", p.Members.describe(id)), nil
		}
	}
	probe, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	if h, err := p.Net.Probe(probe, a.Member.PeerAddr); err != nil || h.From != from {
		return "the leader cannot reach it at its peer address " + a.Member.PeerAddr + " yet", nil
	}
	if a.Auto.Removed {
		return "", nil
	}
	for _, id := range previous {
		if err := p.Members.decide(ctx, &fsm.Command{Body: &fsm.ChangeMember{ID: id, Role: fsm.Removed}}); err != nil {
			return "", fmt.Errorf("remove the previous member at %s: %w", a.Member.PeerAddr, err)
		}
		p.deps.Log.Info("an empty node replaces the member with its address", "addr", a.Member.PeerAddr, "old", id, "new", from)
	}
	return "", nil
}

// at returns the members that have a peer address and are not marked as removed.
func (m *Members) at(v fsm.View, addr string) (ids []fsm.NodeID) {
	for _, x := range m.plan(slices.Collect(v.Members()), m.servers(), nil).Want {
		if x.Role != fsm.Removed && m.currentAddr(x) == addr {
			ids = append(ids, x.ID)
		}
	}
	return ids
}

// currentAddr returns the peer address that a member reported last.
func (m *Members) currentAddr(x fsm.Member) string {
	if x.ID == m.self {
		return m.peerAddr()
	}
	if addr := m.member(x.ID).PeerAddr; addr != "" {
		return addr
	}
	return x.PeerAddr
}

// lockChanges serializes admissions and resizes, so that a node cannot join beyond a size that is being stored.
func (m *Members) lockChanges(ctx context.Context) (unlock func(), err error) {
	select {
	case m.changing <- struct{}{}:
		return func() { <-m.changing }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
