package memberplan

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/jepsen/seed"
)

func nodeNamed(name byte) fsm.NodeID { return fsm.NodeID{name} }

// drawn builds a plan from two strings. have lists the nodes of the configuration, with the leader first: capitals
// are voters, and a trailing dash marks an unreachable node. want lists the desired members: capitals are voters,
// A>B replaces B, a! is a standby that takes over, and -a is to be removed.
func drawn(have, want string) *Plan {
	s := &Plan{}
	for _, word := range strings.Fields(have) {
		at := Server{ID: nodeNamed(word[0] | 0x20), Voter: word[0] < 'a', Reachable: !strings.HasSuffix(word, "-")}
		at.CaughtUp = at.Reachable
		if !at.Reachable {
			at.DownFor = time.Minute
		}
		s.Servers = append(s.Servers, at)
	}
	for _, word := range strings.Fields(want) {
		name, gone := strings.CutPrefix(word, "-")
		m := fsm.Member{ID: nodeNamed(name[0] | 0x20), Role: fsm.Standby}
		switch {
		case gone:
			m.Role = fsm.Removed
		case name[0] < 'a':
			m.Role = fsm.Voter
		}
		if _, other, ok := strings.Cut(name, ">"); ok {
			m.Replaces = nodeNamed(other[0] | 0x20)
		}
		if strings.HasSuffix(name, "!") {
			m.TakeOver = 1000
		}
		s.Want = append(s.Want, m)
	}
	s.Leader = s.Servers[0].ID
	return s
}

func (s *Plan) drawn() string {
	var b strings.Builder
	for _, at := range s.Servers {
		name := at.ID[0]
		if at.Voter {
			name &^= 0x20
		}
		b.WriteByte(name)
	}
	return b.String()
}

func TestPlanGoesToWhatIsWanted(t *testing.T) {
	for _, c := range []struct{ name, have, want, moves, end, waits string }{
		{"as it is", "A B C", "A B C", "", "ABC", ""},
		{"one becomes three, at once", "A b c", "A B C", "b votes, c votes", "ABC", ""},
		{"a second node waits for a third", "A", "A B", "b joins", "Ab", "b votes once one more node has joined: 2 voters tolerate no more failures than 1"},
		{"a dead one is replaced", "A B C-", "A B C D>C", "d joins, d votes, c is replaced, c leaves", "ABD", ""},
		{"the leader is replaced", "A B C", "A B C D>A", "d joins, d votes, a is replaced, a hands over, a leaves", "BCD", ""},
		{"five become three", "A B C D E", "A B C -D -E", "d leaves, e leaves", "ABC", ""},
		{"two of five are replaced at once", "A B C D- E-", "A B C D E F>D G>E", "f joins, g joins, f votes, d is replaced, d leaves, g votes, e is replaced, e leaves", "ABCFG", ""},
		{"a healthy one has to stay beside a dead one", "A B C-", "A -B C", "", "ABC", "b has to stay: of the other 2 voters only 1 would be reachable, which is not a quorum"},
		{"the dead one may go", "A B C-", "A B -C", "c leaves", "AB", ""},
		{"the last one stays", "A b", "-A b", "", "Ab", "a is the only voter"},
		{"the leader becomes a standby", "A B C", "a B C", "a hands over, a has no vote", "aBC", ""},
		{"a standby takes over", "A B C- d", "A B C d!", "d takes over, d votes, c is replaced, c leaves", "ABD", ""},
		{"a standby that is not asked does not", "A B C- d", "A B C d", "", "ABCd", ""},
		{"one that is away waits", "A b- c", "A B C", "", "Abc", "b is unreachable"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := drawn(c.have, c.want)
			var moves []string
			for _, m := range s.Simulate() {
				moves = append(moves, string(m.ID[0])+" "+[...]string{AddNonvoter: "joins", Promote: "votes", Demote: "has no vote", Remove: "leaves",
					TransferLeadership: "hands over", Retire: "is replaced", TakeOver: "takes over"}[m.Action])
			}
			if got := strings.Join(moves, ", "); got != c.moves {
				t.Errorf("moves: got %s, want %s", got, c.moves)
			}
			if s.drawn() != c.end {
				t.Errorf("end: got %s, want %s", s.drawn(), c.end)
			}
			if c.waits != "" && s.Waits[nodeNamed(c.waits[0])] != c.waits[2:] {
				t.Errorf("waits: got %v, want %s", s.Waits, c.waits)
			}
		})
	}
}

// For any membership change, each step keeps a quorum reachable. Once all nodes are reachable, the cluster has the
// desired members.
func TestPlanKeepsAMajorityWhateverIsWanted(t *testing.T) {
	r := rand.New(rand.NewPCG(seed.Of(t), 0))
	for range 20 * seed.Runs(t, 100) {
		s := &Plan{Leader: nodeNamed('a')}
		for i := range byte(1 + r.IntN(7)) {
			id := nodeNamed('a' + i)
			at := Server{ID: id, Voter: i == 0 || i < 5 && r.IntN(4) > 0, Reachable: i == 0 || r.IntN(4) > 0, DownFor: time.Hour}
			at.CaughtUp = at.Reachable && r.IntN(4) > 0 || i == 0
			s.Servers = append(s.Servers, at)
			s.Want = append(s.Want, fsm.Member{ID: id, Role: fsm.Role(1 + r.IntN(3)), TakeOver: fsm.Millis(r.IntN(2))})
		}
		if all, up := s.after(fsm.NodeID{}, false); up <= all/2 {
			continue // there is no leader
		}
		begun := fmt.Sprintf("%+v", *s)
		for moves := 0; ; moves++ {
			m := s.Next()
			if m.Action == None {
				break
			}
			s.apply(m)
			if all, up := s.after(fsm.NodeID{}, false); up <= all/2 || s.Server(s.Leader) == nil || moves == maxSteps {
				t.Fatalf("%v after %d moves: %d of %d voters are up\n%s", m, moves, up, all, begun)
			}
		}
		for _, m := range s.Want {
			at := s.Server(m.ID)
			is := fsm.Removed
			if at != nil {
				is = fsm.Standby
				if at.Voter {
					is = fsm.Voter
				}
			}
			if is != m.Role && s.Waits[m.ID] == "" {
				t.Fatalf("%c is %d and not %d, and does not say why\n%s", m.ID[0], is, m.Role, begun)
			}
		}
	}
}
