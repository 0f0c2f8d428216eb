package transport

import (
	"bytes"
	"fmt"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/def"
)

// registerFunction lets a worker register the functions that it may work on.
var registerFunction = needs(access.TaskWork, access.DefinitionWrite)

// checkCalls refuses the calls of a function that its worker could not cause in another way. The worker may call the
// tasks and functions that it may work on, and everything that it may start. A built-in task acts with the server's
// rights, so it needs execution.start for the name of its type. A compensation counts as a call of its step.
func (g *gate) checkCalls(req *request, rs *access.Rules, calls []fsm.Call) error {
	for i := range calls {
		c := &calls[i]
		queue := c.Name
		switch {
		case c.CompensatedBy != "":
			if err := g.checkCalls(req, rs, []fsm.Call{{Kind: def.CallStep, Name: c.CompensatedBy}}); err != nil {
				return err
			}
		case !c.Kind.HasEffect() && c.Kind != def.CallCompensation:
			continue
		case c.StartsExecution():
			queue = def.FunctionQueue(c.Name, max(1, c.Version))
		case c.Kind == def.CallTask && def.IsBuiltIn(c.Name):
			queue = ""
		}
		if req.isAnonymous() || queue != "" && rs.AllowsName(req.caller, access.TaskWork, queue) {
			continue
		}
		if err := g.evaluate(req, rs, &startExecution, c.Name); err != nil {
			return fmt.Errorf("the function may not call %q: %w", c.Name, err)
		}
	}
	return nil
}

// isJob reports whether a start has the inline definition of a job, which needs no right to write definitions.
func isJob(c *fsm.StartExecution) bool {
	return bytes.Equal(c.Definition, def.JobDefinition(fsm.DefinitionName(c.Definition)))
}
