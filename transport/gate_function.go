package transport

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/def"
)

// registerFunction lets a worker register the functions that it may work on.
var registerFunction = needs(access.TaskWork, access.DefinitionWrite)

// scheduleFunction lets a caller schedule the functions that it may start.
var scheduleFunction = needs(access.ExecutionStart, access.DefinitionWrite)

// triggerRequirement returns the requirement for a change of triggers. An event trigger reveals the event's messages.
func triggerRequirement(kinds fsm.TriggerKinds) *requirement {
	if kinds == fsm.CronTrigger {
		return &scheduleFunction
	}
	return &writeDefinition
}

// checkCalls refuses the calls of a function that its worker could not cause in another way. The worker may call the
// tasks and functions that it may work on, and everything that it may start. A built-in task acts with the server's
// rights, so it needs execution.start for the name of its type. A compensation counts as a call of its step, and a step
// counts as a job.
func (g *gate) checkCalls(req *request, rs *access.Rules, calls []fsm.Call) error {
	for i := range calls {
		c := &calls[i]
		if c.CompensatedBy != "" {
			if err := g.checkCalls(req, rs, []fsm.Call{{Kind: c.Kind, Name: c.CompensatedBy, Domain: c.Domain}}); err != nil {
				return err
			}
		}
		queue, prefix := string(c.Queue()), access.JobPrefix
		switch {
		case !c.Kind.HasEffect() && c.Kind != def.CallCompensation, c.Kind == def.CallSend: // the state machine checks a SEND against the stamp
			continue
		case c.StartsExecution(), c.Child:
			queue, prefix = def.FunctionQueue(c.Name, max(1, c.Version)), ""
		case c.Kind == def.CallTask && def.IsBuiltIn(c.Name):
			queue, prefix = "", ""
		}
		if req.isAnonymous() || queue != "" && rs.AllowsName(req.caller, access.TaskWork, queue) {
			continue
		}
		if err := g.evaluate(req, rs, &startExecution, prefix+c.Name); err != nil {
			if queue != "" {
				err = fmt.Errorf("its worker lacks task.work for the queue %q, and %w", queue, err)
			}
			return fmt.Errorf("the function may not call %q: %w", c.Name, err)
		}
	}
	return nil
}

// coversJob reports whether a name with access.JobPrefix is allowed by a pattern without that prefix. The pattern must
// match the step, and no workflow that has the step's name or uses it. The job could bypass that workflow's approvals.
//
// A stale View is sufficient. It can only miss a new workflow, and the job was allowed until that registration.
func (g *gate) coversJob(patterns []string, name string) bool {
	step, isJob := strings.CutPrefix(name, access.JobPrefix)
	return isJob && slices.ContainsFunc(patterns, func(pattern string) bool {
		if !access.Match(pattern, step) {
			return false
		}
		v, _ := g.views.Stale()
		return !v.HasWorkflowWith(pattern, step)
	})
}
