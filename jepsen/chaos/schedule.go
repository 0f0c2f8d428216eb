package chaos

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/pawlhq/pawl/jepsen/fleet"
)

// schedule draws faults from a shuffled list, so that no fault repeats until every other fault has been drawn.
type schedule struct {
	random     *rand.Rand
	faults     []string
	leaderOnly bool     // see Run.LeaderOnly
	pending    []string // the rest of the shuffled list
}

// plannedFault is a fault that is about to be injected.
type plannedFault struct {
	*kind
	nodes []*fleet.Node
	leads bool // nodes includes the leader
	after time.Duration
	long  time.Duration
}

// draw chooses the next faults. It usually targets one node, most often the leader. Sometimes it chooses two
// simultaneous faults, or enough nodes to break the quorum.
func (s *schedule) draw(all []*fleet.Node, leader *fleet.Node) []plannedFault {
	faults := s.drawTargets(all, leader)
	if faults[0].everyNode {
		faults[0].nodes, faults[0].leads, faults[0].long = all, true, faults[0].duration
	}
	return faults
}

func (s *schedule) drawTargets(all []*fleet.Node, leader *fleet.Node) []plannedFault {
	if s.leaderOnly {
		return []plannedFault{s.take([]*fleet.Node{leader}, leader)}
	}
	nodes := slices.Clone(all)
	s.random.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	if at := slices.Index(nodes, leader); s.random.IntN(3) > 0 {
		nodes[0], nodes[at] = nodes[at], nodes[0]
	}
	chance := s.random.IntN(10)
	switch many := s.peek().many; {
	case many && chance == 0:
		return []plannedFault{s.take(nodes, leader)}
	case many && chance == 1:
		return []plannedFault{s.take(nodes[:len(nodes)/2+1], leader)}
	}
	first := s.take(nodes[:1], leader)
	if chance >= 4 || first.worker || first.exclusive() || s.peek().exclusive() {
		return []plannedFault{first}
	}
	second := s.take(nodes[1:2], leader)
	second.after = time.Duration(s.random.Int64N(int64(shortest)))
	return []plannedFault{first, second}
}

// peek returns the next fault without removing it. It shuffles a new list if none is left.
func (s *schedule) peek() *kind {
	if len(s.pending) == 0 {
		for _, i := range s.random.Perm(len(s.faults)) {
			s.pending = append(s.pending, s.faults[i])
		}
	}
	return find(s.pending[0])
}

// take removes the next fault from the list, and plans it for the given nodes.
func (s *schedule) take(nodes []*fleet.Node, leader *fleet.Node) plannedFault {
	k := s.peek()
	s.pending = s.pending[1:]
	if k.worker {
		nodes = nil
	}
	return plannedFault{kind: k, nodes: nodes, leads: slices.Contains(nodes, leader),
		long: shortest + time.Duration(s.random.Int64N(int64(longest-shortest)))}
}

// missingFaults returns the requested faults that were not injected, or whose effect no probe confirmed.
func missingFaults(requested []string, injected []Struck) []string {
	return slices.DeleteFunc(append([]string{}, requested...), func(name string) bool {
		return slices.ContainsFunc(injected, func(f Struck) bool { return f.Kind == name && f.Confirmed })
	})
}
