//go:build !race

package fsm_test

import (
	"runtime"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// The race detector disables optimisations that avoid allocations, so these limits apply only without it.

func TestCostOfAnOrdinaryStepInAllocations(t *testing.T) {
	b, refs, payload := newFunctionBench(t), benchRefs(), handedPayload(256)
	allocations := testing.AllocsPerRun(5, func() {
		b.runFunctions(refs, payload)
		b.archive()
	})
	wantCost(t, "allocations per step", allocations/(benchWidth*benchSteps), 21.6*1.05)
}

func TestCostOfArchivingAnAgent(t *testing.T) {
	seed.SkipIfShort(t)
	r := newCostRun(t)
	r.agent(500, 500, growingList)
	r.advance(command.ThenReturn)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	r.archive()
	runtime.ReadMemStats(&after)
	wantCost(t, "allocated, MB", float64(after.TotalAlloc-before.TotalAlloc)/1e6, 50)
}
