package fsm_test

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
)

// TestSagasAgreeWithModel is TestFlowAgreesWithModel with compensations, more failures, and cancellations.
func TestSagasAgreeWithModel(t *testing.T) {
	first, runs := seed.Of(t), seed.Runs(t, 30)
	counts := map[string]int{}
	for i := range runs {
		c, r := randomCase(first+i), rand.New(rand.NewPCG(first+i, 3))
		c.sagas = true
		for n, source := range c.definitions {
			if r.IntN(4) > 0 {
				document := parse(source)
				addCompensations(r, document["tasks"])
				c.definitions[n] = []byte(canonAny(document))
			}
		}
		if err := c.run(counts); err != nil {
			c, err = c.shrink(err)
			t.Fatalf("PAWL_SEED=%d PAWL_RUNS=1: %v\n%s", first+i, err, c)
		}
	}
	t.Logf("%d runs: %v", runs, counts)
	if counts["compensation"] == 0 && runs >= 30 {
		t.Error("no compensation has run")
	}
}

// addCompensations gives a compensation to most worker tasks and calls in a list of steps.
func addCompensations(r *rand.Rand, value any) {
	switch x := value.(type) {
	case []any:
		for _, element := range x {
			addCompensations(r, element)
		}
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(x)) {
			if key != "inputParameters" && key != "subWorkflowParam" { // the model evaluates these as templates
				addCompensations(r, x[key])
			}
		}
		ref, _ := x["taskReferenceName"].(string)
		if typ := x["type"]; ref == "" || typ != "SIMPLE" && typ != "HTTP" || r.IntN(4) == 0 {
			return
		}
		x["pawl"] = map[string]any{"compensation": map[string]any{
			"name": []string{"undo", "dyn_worker", "dyn_other"}[r.IntN(3)], "onlyIfCompleted": r.IntN(4) == 0,
			"inputParameters": map[string]any{"status": "${" + ref + ".status}", "x": "${" + ref + ".output.x}", "n": "${workflow.input.n}"},
		}}
	}
}
