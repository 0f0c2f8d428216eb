package conductor

import (
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/meter"
)

// stallMetrics counts the stalled executions by definition. The series for the other definitions always exists, so
// that a sum is 0 instead of absent.
func stallMetrics(v fsm.View) (all []meter.Sample) {
	counts := map[string]int{meter.Others: 0}
	for definition, n := range v.Stalled() {
		if counts[definition] == 0 && len(counts) > meter.MaxDefinitions {
			definition = meter.Others
		}
		counts[definition] += n
	}
	for definition, n := range counts {
		all = append(all, meter.Stalled.Is(float64(n), definition))
	}
	return all
}
