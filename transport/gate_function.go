package transport

import (
	"bytes"
	"context"
	"fmt"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/def"
)

// registerFunction lets a worker register the functions that it may work on.
var registerFunction = needs(access.TaskWork, access.DefinitionWrite)

// checkCalls refuses the calls of a function that its worker could not cause in another way. The worker may call the
// tasks and functions that it may work on, and everything that it may start. A built-in task acts with the server's
// rights, so it needs execution.start for the name of its type.
func (g *gate) checkCalls(req *request, p *access.Rules, calls []fsm.Call) error {
	for i := range calls {
		c := &calls[i]
		queue := c.Name
		switch {
		case !c.Kind.HasEffect():
			continue
		case c.StartsExecution():
			queue = def.FunctionQueue(c.Name, max(1, c.Version))
		case c.Kind == def.CallTask && def.IsBuiltIn(c.Name):
			queue = ""
		}
		if req.isAnonymous() || queue != "" && p.AllowsName(req.caller, access.TaskWork, queue) {
			continue
		}
		if err := g.evaluate(req, p, &startExecution, c.Name); err != nil {
			return fmt.Errorf("the function may not call %q: %w", c.Name, err)
		}
	}
	return nil
}

// isJob reports whether a start has the inline definition of a job, which needs no right to write definitions.
func isJob(c *fsm.StartExecution) bool {
	return bytes.Equal(c.Definition, def.JobDefinition(fsm.DefinitionName(c.Definition)))
}

// checkVersion refuses a command that a node of an earlier version could not read.
func (g *gate) checkVersion(ctx context.Context, body fsm.Body) error {
	needed := fsm.RequiredVersion(body)
	if isPolicyCommand(body) {
		needed = fsm.Policies
	}
	if uint32(needed) <= g.knownVersion.Load() {
		return nil
	}
	v, _ := g.views.Stale()
	if v.Index() == 0 || v.Version() < needed {
		ctx, cancel := context.WithTimeout(ctx, defaultDeadline)
		defer cancel()
		var err error
		if v, err = g.views.Linearizable(ctx); err != nil {
			return err
		}
	}
	switch {
	case v.Version() >= needed:
		g.knownVersion.Store(uint32(v.Version()))
		return nil
	case isPolicyCommand(body):
		return fsm.PoliciesUnavailable()
	case fsm.UsesStepOptions(body):
		return fsm.StepOptionsUnavailable()
	case fsm.SelectsRetries(body):
		return fsm.RetryNowUnavailable()
	}
	return fsm.FunctionsUnavailable()
}

func isPolicyCommand(body fsm.Body) bool {
	switch body.(type) {
	case *fsm.PutPolicy, *fsm.DeletePolicy, *fsm.HoldKey:
		return true
	}
	return false
}
