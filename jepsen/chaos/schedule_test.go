package chaos

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/jepsen/fleet"
)

func TestScheduleDrawsEveryFaultBeforeItRepeatsOne(t *testing.T) {
	nodes, want := []*fleet.Node{{}, {}, {}}, slices.Sorted(slices.Values(Kinds(true)))
	for seed := range uint64(100) {
		s := schedule{random: rand.New(rand.NewPCG(seed, 0)), faults: want, leaderOnly: seed%4 == 0}
		var drawn []string
		for len(drawn) < 2*len(want) {
			faults := s.draw(nodes, nodes[1])
			for _, f := range faults {
				drawn = append(drawn, f.name)
				if len(faults) > 1 && (f.loss || f.everyNode || f.trial != nil || s.leaderOnly) {
					t.Errorf("seed %d: %s overlaps with another fault", seed, f.name)
				}
				if f.everyNode && (len(f.nodes) != len(nodes) || f.long != f.duration || f.long < shortest) {
					t.Errorf("seed %d: %s affects %d nodes for %s", seed, f.name, len(f.nodes), f.long)
				}
				if s.leaderOnly && !f.worker && !f.everyNode && !slices.Equal(f.nodes, nodes[1:2]) {
					t.Errorf("seed %d: %s affects a follower", seed, f.name)
				}
			}
		}
		for got := range slices.Chunk(drawn[:2*len(want)], len(want)) {
			if slices.Sort(got); !slices.Equal(got, want) {
				t.Errorf("seed %d: got %v, want %v", seed, got, want)
			}
		}
	}
}

func TestUnconfirmedFaultHasNotOccurred(t *testing.T) {
	got := missingFaults([]string{"kill", "cut", "power"}, []Struck{{Kind: "kill", Confirmed: true}, {Kind: "cut"}})
	if want := []string{"cut", "power"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
