package repair

import (
	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// The history of a forward-only execution is final. A retry continues its open work, and all other repairs are refused.

// ContinueForwardOnly finishes the retry of a forward-only execution.
func ContinueForwardOnly(s *state.State, c *state.Change) *command.Rejection {
	switch e := c.E; {
	case !e.ForwardOnly():
		return nil
	case e.Status.Terminal():
		return RefuseForwardOnly(s, c)
	case c.Body.(*command.RetryExecution).SelectsCalls():
		return command.Reject(command.Conflict, "cannot select the calls to retry: execution ", e.ID.String(), " is forward-only").
			Advise("; omit them, or run one call with ", advice.To("execution resolve", e.ID.String()).WithPlaceholder("call", "REF").WithSwitch("again"))
	case c.Build != "":
		return command.Reject(command.Conflict, "a retry cannot move a forward-only execution").Advise("; first run ", state.AdviseMove(e.ID, c.Build))
	}
	s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: function.ItemContinueStalled, Exec: c.E.ID})
	c.Done = true
	return nil
}

// RefuseForwardOnly rejects an operation that names a forward-only execution.
func RefuseForwardOnly(s *state.State, c *state.Change) *command.Rejection {
	e, ok := s.Find(c.ID)
	if !ok || !e.ForwardOnly() {
		return nil
	}
	id, operation := e.ID.String(), c.Phrase()
	if c.Op == state.OpSetVariables {
		operation = "set the variables of"
	}
	problem := command.Join("cannot ", operation, " execution ", id, ": it is forward-only, so its history is final; ")
	if !e.Status.Terminal() {
		return command.Reject(command.Conflict, problem).Advise("use retry, resolve, cancel or terminate; ", state.AdviseWhy(e.ID), " names the command that applies")
	}
	remaining, _ := function.DescribeEffects(s, e)
	return command.Reject(command.Conflict, problem, "it is ", e.Status.String(), ", and ", remaining)
}

// RefuseForwardData rejects the upgrade of a forward-only execution that has finished or would get new data.
func RefuseForwardData(s *state.State, c *state.Change) *command.Rejection {
	switch {
	case c.E.Status.Terminal():
		return RefuseForwardOnly(s, c)
	case c.E.ForwardOnly() && expr.Count(c.Input)+expr.Count(c.TaskOutput) > 0:
		return command.Reject(command.Conflict, "cannot give execution ", c.E.ID.String(), " new data: it is forward-only; upgrade it without input and output, or cancel it and start a new execution")
	}
	return nil
}
