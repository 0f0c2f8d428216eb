package doctor

import (
	"strings"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestClashesOfStepsAreOnlyAdvice(t *testing.T) {
	two := []string{"orders", "shipping"}
	for clash, want := range map[*apiv1.StepClash]string{
		{Workers: two}:                          "",
		{Workers: two, UnrestrictedTasks: true}: "can run the wrong code: a job",
		{Workers: two, InWorkflow: true}:        "can run the wrong code: a JSON workflow",
		{Workers: two, StepWorker: "jobs"}:      "can run the wrong code: worker jobs",
		{Workers: two, DefaultsInCode: true}:    "the worker that started last",
		{Workers: two[:1], StepWorker: "jobs"}:  "for the functions of worker orders",
	} {
		var r Report
		var got string
		r.stepClashes([]*apiv1.StepClash{clash})
		for _, f := range r.Advice {
			if got += f.What; !strings.Contains(f.Fix, "docs/services.md#naming-an-application") {
				t.Errorf("%v: got %q, want the advice to name the applications", clash, f.Fix)
			}
		}
		if len(r.Findings) > 0 || (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%v: got %+v, want only advice with %q", clash, r, want)
		}
	}
}
