package doctor

import (
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestOnlyClashesThatCanMisdirectATaskAreWarnings(t *testing.T) {
	two := []string{"orders", "shipping"}
	for clash, want := range map[*apiv1.StepClash][2]int{
		{Workers: two}:                          {0, 0},
		{Workers: two, UnrestrictedTasks: true}: {1, 0},
		{Workers: two, InWorkflow: true}:        {1, 0},
		{Workers: two, StepWorker: "jobs"}:      {1, 0},
		{Workers: two, DefaultsInCode: true}:    {0, 1},
		{Workers: two[:1], StepWorker: "jobs"}:  {0, 1},
	} {
		var r Report
		if r.stepClashes([]*apiv1.StepClash{clash}); [2]int{len(r.Findings), len(r.Advice)} != want {
			t.Errorf("%v: got %+v, want %d warnings and %d pieces of advice", clash, r, want[0], want[1])
		}
	}
}
