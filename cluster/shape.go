package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/pawlhq/pawl/cluster/archive"
	"github.com/pawlhq/pawl/fsm"
)

// shape is a cluster on its way: the members that State wants, and the configuration of Raft
// as it is. It decides which single change comes next, so that whoever leads goes on where
// another one stopped. It knows no clock and asks nobody.
type shape struct {
	self  fsm.NodeID // leads
	want  []fsm.Member
	seats []seat
	waits map[fsm.NodeID]string // why a member is not what it is to be, as the end of a sentence
	// history tells who holds which archived executions; nil if nobody has to stay for them.
	history func() *archive.Holdings
}

// seat is a node of Raft's configuration as the leader sees it.
type seat struct {
	id    fsm.NodeID
	votes bool
	up    bool          // in contact
	level bool          // has all but the newest entries
	gone  time.Duration // how long it has been out of contact, in this term
}

// move is one change.
type move struct {
	do   moveKind
	id   fsm.NodeID
	over fsm.NodeID // whom it replaces, for takeOver
}

type moveKind uint8

const (
	stay     moveKind = iota
	seatNode          // it gets entries, and no vote
	promote
	demote
	unseat   // it is no part of the configuration any more
	handOver // the leader itself is to go: another one has to lead first
	retire   // it is replaced: State is to say that it is removed
	takeOver // a standby is to replace a voter that is gone
)

func (m move) String() string {
	return fmt.Sprintf([...]string{
		stay: "nothing to do for %s", seatNode: "%s joins as a non-voter", promote: "%s is promoted to voter", demote: "%s is demoted to non-voter",
		unseat: "%s is removed", handOver: "%s transfers leadership", retire: "%s is replaced", takeOver: "%s replaces a lost voter",
	}[m.do], m.id)
}

func (s *shape) seat(id fsm.NodeID) *seat {
	for i := range s.seats {
		if s.seats[i].id == id {
			return &s.seats[i]
		}
	}
	return nil
}

func (s *shape) member(id fsm.NodeID) *fsm.Member {
	for i := range s.want {
		if s.want[i].ID == id {
			return &s.want[i]
		}
	}
	return nil
}

// next gives the change that comes now, stay if there is none, or none that can be made yet.
func (s *shape) next() move {
	s.waits = map[fsm.NodeID]string{}
	for _, m := range s.want {
		if m.Role != fsm.Removed && s.seat(m.ID) == nil {
			return move{do: seatNode, id: m.ID}
		}
	}
	for _, m := range s.want {
		if old := s.member(m.Replaces); old != nil && old.Role != fsm.Removed && m.Role == fsm.Voter && s.seat(m.ID).votes && !s.staysForHistory(old.ID) {
			return move{do: retire, id: old.ID}
		}
	}
	for _, f := range []func() move{s.departure, s.promotion, s.standIn} {
		if m := f(); m.do != stay {
			return m
		}
	}
	return move{}
}

// waitsForOddCount begins the reason of a member that would make the number of voters even.
const waitsForOddCount = "votes once one more node has joined"

// promotion gives a vote to a member that has caught up. An even number of voters bears no
// more failures than one less, and needs one more for each commit: so it is passed through,
// and not stayed at.
func (s *shape) promotion() move {
	var ready []fsm.Member
	for _, m := range s.want {
		at := s.seat(m.ID)
		switch {
		case m.Role != fsm.Voter || at.votes:
		case !at.up:
			s.waits[m.ID] = "is unreachable"
		case !at.level:
			s.waits[m.ID] = "is catching up"
		default:
			ready = append(ready, m)
		}
	}
	lasting := 0 // voters that stay
	for _, at := range s.seats {
		if m := s.member(at.id); at.votes && (m == nil || m.Role == fsm.Voter && !s.replaced(m.ID)) {
			lasting++
		}
	}
	for _, m := range ready {
		switch {
		case m.Replaces.IsZero() && lasting%2 == 1 && s.joining(ready) < 2:
			s.waits[m.ID] = fmt.Sprintf(waitsForOddCount+": %d voters tolerate no more failures than %d", lasting+1, lasting)
		case !s.bears(m.ID, true):
			s.waits[m.ID] = "votes once a quorum can reach it"
		default:
			return move{do: promote, id: m.ID}
		}
	}
	return move{}
}

// joining counts those that replace nobody.
func (s *shape) joining(ready []fsm.Member) (n int) {
	for _, m := range ready {
		if m.Replaces.IsZero() {
			n++
		}
	}
	return n
}

func (s *shape) replaced(id fsm.NodeID) bool {
	return slices.ContainsFunc(s.want, func(m fsm.Member) bool { return m.Role == fsm.Voter && m.Replaces == id })
}

// departure takes a vote, or a seat, from a node that is not to have it.
func (s *shape) departure() move {
	for _, at := range s.seats {
		m := s.member(at.id)
		if m == nil || m.Role == fsm.Voter || m.Role == fsm.Standby && !at.votes {
			continue
		}
		leaves := move{do: unseat, id: at.id}
		if m.Role == fsm.Standby {
			leaves.do = demote
		}
		switch {
		case at.votes && !s.bears(at.id, false):
			s.waits[at.id] = s.lack(at.id)
		case m.Role == fsm.Removed && s.staysForHistory(at.id):
		case at.id != s.self:
			return leaves
		case !slices.ContainsFunc(s.seats, func(o seat) bool { return o.id != s.self && o.votes && o.up }):
			s.waits[at.id] = "is the leader, and no other voter is reachable"
		default:
			return move{do: handOver, id: s.self}
		}
	}
	return move{}
}

// staysForHistory reports whether a member holds history that too few remaining members have, and notes
// that as the reason why it waits.
func (s *shape) staysForHistory(id fsm.NodeID) bool {
	if s.history == nil {
		return false
	}
	var staying []fsm.NodeID
	voters := 0
	for _, m := range s.want {
		if at := s.seat(m.ID); at != nil && m.ID != id && m.Role != fsm.Removed && !s.replaced(m.ID) {
			staying = append(staying, m.ID)
			if at.votes {
				voters++
			}
		}
	}
	why := s.history().Keeps(id, staying, voters/2+1)
	if why != "" {
		s.waits[id] = why
	}
	return why != ""
}

// standIn lets a standby that is asked to take the place of a voter that is gone.
func (s *shape) standIn() move {
	for _, m := range s.want {
		at := s.seat(m.ID)
		if m.Role != fsm.Standby || m.TakeOver == 0 || !at.up || !at.level {
			continue
		}
		for _, lost := range s.seats {
			v := s.member(lost.id)
			if lost.votes && !lost.up && v != nil && v.Role == fsm.Voter && v.Replaces.IsZero() && !s.replaced(lost.id) &&
				lost.gone >= time.Duration(m.TakeOver)*time.Millisecond {
				return move{do: takeOver, id: m.ID, over: lost.id}
			}
		}
	}
	return move{}
}

// bears reports whether a majority of the voters is in contact once a node votes, or does
// not any more.
func (s *shape) bears(id fsm.NodeID, votes bool) bool {
	all, up := s.after(id, votes)
	return up > all/2
}

func (s *shape) after(id fsm.NodeID, votes bool) (all, up int) {
	for _, at := range s.seats {
		if at.id == id && votes || at.id != id && at.votes {
			all++
			if at.up {
				up++
			}
		}
	}
	return all, up
}

func (s *shape) lack(id fsm.NodeID) string {
	all, up := s.after(id, false)
	if all == 0 {
		return "is the only voter"
	}
	return fmt.Sprintf("has to stay: of the other %d voters only %d would be reachable, which is not a quorum", all, up)
}

// make does what a move will have done.
func (s *shape) make(m move) {
	switch at := s.seat(m.id); m.do {
	case seatNode:
		s.seats = append(s.seats, seat{id: m.id, up: true, level: true})
	case promote:
		at.votes = true
	case demote:
		at.votes = false
	case unseat:
		s.seats = slices.DeleteFunc(s.seats, func(o seat) bool { return o.id == m.id })
	case handOver:
		for _, o := range s.seats {
			if o.id != m.id && o.votes && o.up {
				s.self = o.id
				break
			}
		}
	case retire:
		s.member(m.id).Role = fsm.Removed
	case takeOver:
		x := s.member(m.id)
		x.Role, x.Replaces, x.TakeOver = fsm.Voter, m.over, 0
	}
}

// maxMoves is more than any two shapes are apart.
const maxMoves = 4 * (fsm.MaxMembers + 1)

// ahead tells the moves to what is wanted, as far as they can be made; waits then says what
// is left. It leaves s as it will be.
func (s *shape) ahead() (moves []move) {
	for range maxMoves {
		m := s.next()
		if m.do == stay {
			break
		}
		s.make(m)
		moves = append(moves, m)
	}
	return moves
}
