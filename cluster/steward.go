package cluster

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/fsm"
)

const (
	// stewardEvery is how often the members are looked at when nobody calls for it.
	stewardEvery = time.Second
	// moveFor bounds the wait for one change of the configuration to begin, and moveLook is
	// how often that is looked at.
	moveFor  = time.Second
	moveLook = 10 * time.Millisecond
	// levelLag is how many committed entries a node may lack and still get a vote: fewer than
	// are written while a client waits.
	levelLag = 256
)

// steward brings what State says of the members to where it counts: to the address book of this
// node, and, while it leads, to the configuration of Raft.
type steward struct {
	members *Members
	replica *Replica
	lead    *Leadership
	raft    *raft.Raft
	net     *peer.Net
	witness *witness
	exit    func(code int, reason string)
	log     *slog.Logger
	wake    chan struct{} // capacity 1: look now

	// Only for run.
	want     []fsm.Member
	seen     uint64 // changes of the members that are in want, and one
	expelled map[fsm.NodeID]bool
	term     uint64                   // in which contacts are counted
	contact  map[fsm.NodeID]time.Time // the last with each voter
	waits    map[fsm.NodeID]string    // why members are not what they are to be, as told
}

// run looks at the members until ctx ends.
func (s *steward) run(ctx context.Context) {
	s.expelled, s.contact = map[fsm.NodeID]bool{}, map[fsm.NodeID]time.Time{}
	tick := time.NewTicker(stewardEvery)
	defer tick.Stop()
	for {
		for again := true; again && ctx.Err() == nil; {
			if s.look(ctx) != nil {
				break // ctx is over
			}
			s.follow()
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

// look reads the members from State when they have changed: a View makes the entries behind it
// cost more.
func (s *steward) look(ctx context.Context) error {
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

// follow lets this node know the members that State has, and no others.
func (s *steward) follow() {
	seated := map[string]bool{}
	for _, at := range s.members.servers() {
		seated[string(at.ID)] = true
	}
	changed := false
	for _, m := range s.want {
		switch {
		case m.Role != fsm.Removed:
			changed = s.members.learn(m) || changed
		case seated[m.ID.String()] || len(seated) == 0 || s.expelled[m.ID]:
		case m.ID == s.members.self:
			s.exit(guard.ExitIdentity, peer.RefusedExpelled.String()+". "+guard.Anew)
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

// step makes one change if this node leads and there is one to make.
func (s *steward) step(ctx context.Context) bool {
	term, open := s.lead.Current()
	if !open || !s.replica.since(fsm.Version2) {
		return false
	}
	if term != s.term {
		s.term = term
		clear(s.contact)
	}
	if c := s.unrecorded(); c != nil {
		return s.propose(ctx, c)
	}
	shape := s.members.shape(s.want, s.members.servers(), s.contact)
	m := shape.next()
	s.tell(shape.waits)
	if m.do == stay {
		return false
	}
	s.log.Info("changing membership", "what", m.String(), "node", m.id)
	return s.do(ctx, m)
}

// unrecorded is the command for a node that votes, or only follows, and that State does not
// know: a cluster is founded before it has a State.
func (s *steward) unrecorded() *fsm.Command {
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

func (s *steward) propose(ctx context.Context, c *fsm.Command) bool {
	ctx, cancel := context.WithTimeout(ctx, promiseTime)
	defer cancel()
	err := s.members.decide(ctx, c)
	if err != nil && ctx.Err() == nil {
		s.log.Warn("membership change failed", "err", err)
	}
	return err == nil
}

// do begins a change. Nothing waits for its end: the next one is decided from what is there
// then, and Raft takes none before the last is committed.
func (s *steward) do(ctx context.Context, m move) bool {
	id, addr := raft.ServerID(m.id.String()), raft.ServerAddress(m.id.String())
	switch m.do {
	case seatNode:
		s.raft.AddNonvoter(id, addr, 0, moveFor)
	case promote:
		s.raft.AddVoter(id, addr, 0, moveFor)
	case demote:
		s.raft.DemoteVoter(id, 0, moveFor)
	case unseat:
		s.raft.RemoveServer(id, 0, moveFor)
	case handOver:
		_, err := s.members.Transfer(ctx, fsm.NodeID{})
		if err != nil {
			s.log.Warn("leadership transfer failed", "err", err)
		}
		return false // another one goes on
	case retire:
		return s.propose(ctx, &fsm.Command{Body: &fsm.ChangeMember{ID: m.id, Role: fsm.Removed}})
	case takeOver:
		return s.propose(ctx, &fsm.Command{Body: &fsm.ChangeMember{ID: m.id, Role: fsm.Voter, Replaces: m.over}})
	}
	return s.begun(ctx, m)
}

// begun waits until the configuration shows a change.
func (s *steward) begun(ctx context.Context, m move) bool {
	tick := time.NewTicker(moveLook)
	defer tick.Stop()
	limit := time.NewTimer(moveFor)
	defer limit.Stop()
	for {
		is := stay // out of the configuration
		for _, at := range s.members.servers() {
			if string(at.ID) == m.id.String() {
				is = seatNode
				if at.Suffrage == raft.Voter {
					is = promote
				}
			}
		}
		if is == m.do || m.do == demote && is == seatNode || m.do == unseat && is == stay {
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

// tell logs why members are not yet what they are to be, once for each reason.
func (s *steward) tell(waits map[fsm.NodeID]string) {
	for id, why := range waits {
		if s.waits[id] != why {
			s.log.Info("membership change is pending", "node", id, "why", why)
		}
	}
	s.waits = maps.Clone(waits)
}

// shape is the cluster as this node sees it. contact remembers when each voter was last in
// contact; nil counts nobody as gone. Each of the servers is among those that are wanted then.
func (m *Members) shape(want []fsm.Member, servers []raft.Server, contact map[fsm.NodeID]time.Time) *shape {
	s := &shape{self: m.self, want: slices.Clone(want), history: sync.OnceValue(m.archive.Holdings)}
	if id, _ := m.lead.Leader(); !id.IsZero() {
		s.self = id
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
		at := seat{id: id, votes: x.Suffrage == raft.Voter}
		at.up = id == m.self || m.links.Connected(id) && now.Sub(h.at) < aliveFor
		at.level = at.up && (id == m.self || h.Applied+levelLag >= commit)
		if contact != nil {
			if last, ok := contact[id]; at.up || !ok {
				contact[id] = now
			} else {
				at.gone = now.Sub(last)
			}
		}
		s.seats = append(s.seats, at)
		if s.member(id) == nil { // State does not know it yet
			s.want = append(s.want, fsm.Member{ID: id, Role: roleOf(x)})
		}
	}
	return s
}
