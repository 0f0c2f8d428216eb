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
		c := randomSaga(first + i)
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

// TestRegressionSeedsAgreeWithModel repeats rare cases in which the model once differed from the state machine.
// A change to the random generators changes the case that a seed produces.
func TestRegressionSeedsAgreeWithModel(t *testing.T) {
	seed.SkipIfShort(t)
	for name, c := range map[string]modelCase{
		"START_WORKFLOW beside a TERMINATE":          randomSaga(5492),
		"START_WORKFLOW beside a failed task":        randomSaga(8415),
		"output of a second canceled child":          randomSaga(7913),
		"reopened loop in an earlier iteration":      randomSaga(8273),
		"retry delay after the rerun of a lost task": randomSaga(920850),
		"callback reset for a task that is ready":    randomSaga(52000156),
		"rerun with a cached result":                 randomSaga(31000243),
		"terminate during a compensation":            randomSaga(5091),
		"signal to an abandoned child":               randomSaga(116),
		"joined reasons":                             randomSaga(4118),
		"jump and rerun in a child":                  randomCase(251),
		"resume with two failed children":            randomCase(14067233240672036600),
	} {
		t.Run(name, func(t *testing.T) {
			counts := map[string]int{}
			if err := c.run(counts); err != nil {
				t.Fatalf("%v\n%s", err, c)
			}
			if counts["ambiguous"] > 0 {
				t.Error("the comparison stopped early, because several timers fired together")
			}
		})
	}
}

// randomSaga returns the random case of a seed, with compensations in most of its definitions.
func randomSaga(seed uint64) modelCase {
	c, r := randomCase(seed), rand.New(rand.NewPCG(seed, 3))
	c.sagas = true
	for n, source := range c.definitions {
		if r.IntN(4) > 0 {
			document := parse(source)
			addCompensations(r, document["tasks"])
			c.definitions[n] = []byte(canonAny(document))
		}
	}
	return c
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
