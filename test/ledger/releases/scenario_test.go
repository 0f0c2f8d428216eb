package releases

import (
	"fmt"
	"testing"
)

func TestConsecutiveSeedsCoverAllScenarios(t *testing.T) {
	seen := map[string]bool{}
	for i := range uint64(allSeeds) {
		s := generate(1<<63 + i)
		seen[fmt.Sprint(s.change, s.guarded, s.rollout, s.rollback, s.plans)] = true
	}
	if len(seen) != allSeeds {
		t.Errorf("the seeds have %d distinct scenarios, want %d", len(seen), allSeeds)
	}
}

func TestGateDeploysEachPairWithEachRollout(t *testing.T) {
	var seeds []uint64
	seen := map[string]bool{}
	for i := range uint64(gateSeeds) {
		s := generate(i + 1)
		seeds, seen[fmt.Sprint(s.change, s.guarded, s.rollout)] = append(seeds, s.seed), true
	}
	if want := len(pairs) * (len(basicRollouts) + len(namedRollouts)); len(seen) != want {
		t.Errorf("the gate has %d distinct deployments, want %d", len(seen), want)
	}
	if all, fewer := hasGateScenarios(seeds), hasGateScenarios(seeds[1:]); !all || fewer {
		t.Errorf("hasGateScenarios is %t for the gate's seeds and %t for fewer, want true and false", all, fewer)
	}
}
