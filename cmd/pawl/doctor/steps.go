package doctor

import (
	"fmt"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const clashFix = "name each application with PAWL_BUILD=NAME, rename one of the steps, or add the step option shared if they are the same code: " +
	"docs/services.md#naming-an-application"

// stepClashes reports the steps with which one program can affect another. An equal name alone is harmless.
// A clash is only advice, because the programs may share the code of the step.
func (r *Report) stepClashes(clashes []*apiv1.StepClash) {
	for _, c := range clashes {
		subject := fmt.Sprintf("workers with different functions serve step %q (%s)", c.Queue, strings.Join(c.Workers, ", "))
		advise := func(what string) { r.Advice = append(r.Advice, Finding{Level: Advice, What: what, Fix: clashFix}) }
		switch risks := clashRisks(c); {
		case len(c.Workers) == 1:
			advise(fmt.Sprintf("worker %s serves no function, so it also runs step %q for the functions of worker %s", c.StepWorker, c.Queue, c.Workers[0]))
		case len(risks) > 0:
			advise(subject + ", so a task can run the wrong code: " + strings.Join(risks, "; "))
		case c.DefaultsInCode:
			advise(subject + ", and all use the retries and timeouts of the worker that started last")
		}
	}
}

func clashRisks(c *apiv1.StepClash) (risks []string) {
	if c.InWorkflow {
		risks = append(risks, "a JSON workflow uses the step")
	}
	if c.UnrestrictedTasks {
		risks = append(risks, "a job, a JSON task, or a remote or shared call has used the step in the last day")
	}
	if c.StepWorker != "" {
		risks = append(risks, fmt.Sprintf("worker %s serves no function, so it runs the step for all callers", c.StepWorker))
	}
	return risks
}

// nameConflicts reports the names that an application and another owner both declare. They too are only advice, because
// programs may share a name deliberately.
func (r *Report) nameConflicts(conflicts []*apiv1.NameConflict) {
	for _, c := range conflicts {
		what, fix := fmt.Sprintf("%s %q is declared by %s and by %s", c.Kind, c.Name, c.Owner, c.Other), "rename one of them"
		switch c.Kind {
		case "entity type":
			what, fix = what+", so their methods change the same states", "unless that is intended, "+fix
		case "step":
			what += "; each runs its own step, even through a remote declaration; " +
				"jobs, JSON tasks and the remote calls of other programs go only to the first"
			if c.Build != "" {
				fix += fmt.Sprintf(`, or transfer that work with "pawl build promote %s --take"`, c.Build)
			}
		default:
			what += "; starts by clients and triggers go only to the first"
		}
		r.Advice = append(r.Advice, Finding{Level: Advice, What: what, Fix: fix + ": docs/builds.md#owners"})
	}
}
