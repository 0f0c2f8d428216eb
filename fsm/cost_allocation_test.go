//go:build !race

package fsm

import (
	"testing"
)

// The race detector disables optimisations that avoid allocations, so these limits apply only without it.

func TestCostOfAnOrdinaryStepInAllocations(t *testing.T) {
	b, refs, payload := newFunctionBench(t), benchRefs(), handedPayload(256)
	allocations := testing.AllocsPerRun(5, func() {
		b.runFunctions(refs, payload)
		b.archive()
	})
	wantCost(t, "allocations per step", allocations/(benchWidth*benchSteps), 25.8*1.05)
}
