package cluster

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/cluster/memberplan"
	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/fsm"
)

const (
	// reconcileEvery is how often the reconciler runs without being woken.
	reconcileEvery = time.Second
	// stepTimeout bounds the wait for a configuration change to start, and stepPoll is the polling interval.
	stepTimeout = time.Second
	stepPoll    = 10 * time.Millisecond
	// maxPromotionLag is how many committed entries a node may lack and still be promoted. A busy cluster writes
	// more than that while one client waits.
	maxPromotionLag = 256
)

// reconciler applies the members in State to this node's address book and, on the leader, to the Raft
// configuration.
type reconciler struct {
	members *Members
	replica *Replica
	lead    *Leadership
	raft    *raft.Raft
	net     *peer.Net
	witness *witness
	removed func() // called when this node is no longer a member
	log     *slog.Logger
	wake    chan struct{} // capacity 1

	// Only for run.
	want     []fsm.Member
	seen     uint64 // one more than the number of member changes that want includes
	expelled map[fsm.NodeID]bool
	term     uint64                   // the term that contact belongs to
	contact  map[fsm.NodeID]time.Time // when each voter was last reachable
	waits    map[fsm.NodeID]string    // the reasons that were last logged
}

// run reconciles the members until ctx ends.
func (s *reconciler) run(ctx context.Context) {
	s.expelled, s.contact = map[fsm.NodeID]bool{}, map[fsm.NodeID]time.Time{}
	tick := time.NewTicker(reconcileEvery)
	defer tick.Stop()
	for {
		for again := true; again && ctx.Err() == nil; {
			if s.loadMembers(ctx) != nil {
				break // ctx is over
			}
			s.updatePeers()
			again = s.step(ctx)
		}
		select {
		case <-tick.C:
		case <-s.wake:
		case <-ctx.Done():
			return
		}
	}
}

// loadMembers reads the members from State, but only after a change, because taking a View slows down later
// entries.
func (s *reconciler) loadMembers(ctx context.Context) error {
	now := s.replica.changes.Load() + 1
	if now == s.seen {
		return nil
	}
	v, err := s.replica.At(ctx, s.replica.Applied())
	if err == nil {
		s.want, s.seen = slices.Collect(v.Members()), now
	}
	return err
}

// updatePeers makes the address book match the members in State.
func (s *reconciler) updatePeers() {
	configured := map[string]bool{}
	for _, at := range s.members.servers() {
		configured[string(at.ID)] = true
	}
	changed := false
	for _, m := range s.want {
		switch {
		case m.Role != fsm.Removed:
			changed = s.members.learn(m) || changed
		case configured[m.ID.String()] || len(configured) == 0 || s.expelled[m.ID]:
		case m.ID == s.members.self:
			s.removed()
		default:
			s.expelled[m.ID] = true
			s.members.forget(m.ID)
			s.net.Book().Expel(m.ID)
			changed = true
		}
	}
	if !changed {
		return
	}
	list := s.members.stored()
	s.witness.settle(list)
	var peers []fsm.NodeID
	for _, m := range list {
		if m.ID != s.members.self {
			peers = append(peers, m.ID)
			s.net.Book().Learn(m.fact())
		}
	}
	if err := s.net.Hold(peers...); err != nil {
		s.log.Warn("failed to maintain a connection to a member", "err", err)
	}
}

// step makes the next membership change if this node is the leader. It reports whether another step should
// follow.
func (s *reconciler) step(ctx context.Context) bool {
	term, open := s.lead.Current()
	if !open || !s.replica.since(membersInState) {
		return false
	}
	if term != s.term {
		s.term = term
		clear(s.contact)
	}
	if c := s.unrecorded(); c != nil {
		return s.propose(ctx, c)
	}
	plan := s.members.plan(s.want, s.members.servers(), s.contact)
	m := plan.Next()
	s.logWaits(plan.Waits)
	if m.Action == memberplan.None {
		return false
	}
	s.log.Info("changing membership", "what", m.String(), "node", m.ID)
	return s.do(ctx, m)
}

// unrecorded returns a command that admits a node which is in the Raft configuration but not in State. This
// happens after bootstrap, because the initial configuration predates State.
func (s *reconciler) unrecorded() *fsm.Command {
	for _, at := range s.members.servers() {
		id, err := fsm.ParseNodeID(string(at.ID))
		if err != nil {
			continue
		}
		if slices.ContainsFunc(s.want, func(m fsm.Member) bool { return m.ID == id }) {
			continue
		}
		k := s.members.member(id)
		m := fsm.Member{ID: id, Key: k.Key, PeerAddr: k.PeerAddr, ClientAddr: k.ClientAddr, Role: roleOf(at)}
		return &fsm.Command{Body: &fsm.AdmitMember{Member: m}}
	}
	return nil
}

func roleOf(s raft.Server) fsm.Role {
	if s.Suffrage == raft.Voter {
		return fsm.Voter
	}
	return fsm.Standby
}

func (s *reconciler) propose(ctx context.Context, c *fsm.Command) bool {
	ctx, cancel := context.WithTimeout(ctx, promiseTime)
	defer cancel()
	err := s.members.decide(ctx, c)
	if err != nil && ctx.Err() == nil {
		s.log.Warn("membership change failed", "err", err)
	}
	return err == nil
}

// do starts a change without waiting for its commit. The next step is planned from the resulting
// configuration, and Raft accepts it only after this one is committed.
func (s *reconciler) do(ctx context.Context, m memberplan.Step) bool {
	id, addr := raft.ServerID(m.ID.String()), raft.ServerAddress(m.ID.String())
	switch m.Action {
	case memberplan.AddNonvoter:
		s.raft.AddNonvoter(id, addr, 0, stepTimeout)
	case memberplan.Promote:
		s.raft.AddVoter(id, addr, 0, stepTimeout)
	case memberplan.Demote:
		s.raft.DemoteVoter(id, 0, stepTimeout)
	case memberplan.Remove:
		s.raft.RemoveServer(id, 0, stepTimeout)
	case memberplan.TransferLeadership:
		_, err := s.members.Transfer(ctx, fsm.NodeID{})
		if err != nil {
			s.log.Warn("leadership transfer failed", "err", err)
		}
		return false // the next leader continues
	case memberplan.Retire:
		return s.propose(ctx, &fsm.Command{Body: &fsm.ChangeMember{ID: m.ID, Role: fsm.Removed}})
	case memberplan.TakeOver:
		return s.propose(ctx, &fsm.Command{Body: &fsm.ChangeMember{ID: m.ID, Role: fsm.Voter, Replaces: m.Replaces}})
	}
	return s.awaitStep(ctx, m)
}

// awaitStep waits until the Raft configuration shows a change.
func (s *reconciler) awaitStep(ctx context.Context, m memberplan.Step) bool {
	tick := time.NewTicker(stepPoll)
	defer tick.Stop()
	limit := time.NewTimer(stepTimeout)
	defer limit.Stop()
	for {
		is := memberplan.None // out of the configuration
		for _, at := range s.members.servers() {
			if string(at.ID) == m.ID.String() {
				is = memberplan.AddNonvoter
				if at.Suffrage == raft.Voter {
					is = memberplan.Promote
				}
			}
		}
		if is == m.Action || m.Action == memberplan.Demote && is == memberplan.AddNonvoter || m.Action == memberplan.Remove && is == memberplan.None {
			return true
		}
		select {
		case <-tick.C:
		case <-limit.C:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// logWaits logs why membership changes are pending, once for each reason.
func (s *reconciler) logWaits(waits map[fsm.NodeID]string) {
	for id, why := range waits {
		if s.waits[id] != why {
			s.log.Info("membership change is pending", "node", id, "why", why)
		}
	}
	s.waits = maps.Clone(waits)
}

// plan returns this node's view of the membership. contact records when each voter was last reachable; if it
// is nil, DownFor stays zero. Every server is included in Want.
func (m *Members) plan(want []fsm.Member, servers []raft.Server, contact map[fsm.NodeID]time.Time) *memberplan.Plan {
	s := &memberplan.Plan{Leader: m.self, Want: slices.Clone(want), History: sync.OnceValue(m.archive.Holdings)}
	if id, _ := m.lead.Leader(); !id.IsZero() {
		s.Leader = id
	}
	commit, now := m.raft.CommitIndex(), time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, x := range servers {
		id, err := fsm.ParseNodeID(string(x.ID))
		if err != nil {
			continue
		}
		h := m.heard[id]
		at := memberplan.Server{ID: id, Voter: x.Suffrage == raft.Voter}
		at.Reachable = id == m.self || m.links.Connected(id) && now.Sub(h.at) < aliveFor
		at.CaughtUp = at.Reachable && (id == m.self || h.Applied+maxPromotionLag >= commit)
		if contact != nil {
			if last, ok := contact[id]; at.Reachable || !ok {
				contact[id] = now
			} else {
				at.DownFor = now.Sub(last)
			}
		}
		s.Servers = append(s.Servers, at)
		if s.Member(id) == nil { // State does not know it yet
			s.Want = append(s.Want, fsm.Member{ID: id, Role: roleOf(x)})
		}
	}
	for i, old := range s.Servers {
		addr := m.known[old.ID].PeerAddr
		s.Servers[i].Superseded = !old.Reachable && addr != "" &&
			slices.ContainsFunc(s.Servers, func(o memberplan.Server) bool { return o.Reachable && m.known[o.ID].PeerAddr == addr })
	}
	return s
}
