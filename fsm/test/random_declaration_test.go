package fsm_test

import (
	"bytes"
	"fmt"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// declarationOrCheckpoint returns a checkpoint, a start with a request context, a parking command, or a change of step defaults or triggers.
func (c *chaos) declarationOrCheckpoint() command.Body {
	if c.a.Since(state.CallsCanBeParked) && c.r.IntN(3) == 0 {
		return c.parkingCommand()
	}
	switch c.r.IntN(10) {
	case 0:
		return &command.SetStepDefaults{Name: "s1", Source: fmt.Appendf(nil, `{"name":"s1","retryCount":2,"progressTimeoutSeconds":%d}`, c.r.IntN(6))}
	case 1:
		return []command.Body{&command.SetStepDefaults{Name: "s1"}, &command.PauseSchedule{Name: "fn.nightly"}, &command.DeleteHandler{Name: "fn.orders"}}[c.r.IntN(3)]
	case 2:
		b := declare(2, []command.Trigger{cronAt(c.r.IntN(2)), onEvent("webhook:orders")}[:c.r.IntN(3)]...)
		for i, t := range b.Triggers {
			b.Triggers[i].Source = bytes.ReplaceAll(t.Source, []byte(`"name":"f`), []byte(`"name":"fn`))
		}
		b.Function = "fn"
		return b
	case 3:
		return &command.StartExecution{Name: "caller", Context: tenantContext}
	}
	t, l := c.held()
	return &command.CheckpointTask{Task: t, Lease: l, Number: 1 + c.r.Uint64N(3), Value: c.output()}
}

// parkingCommand resolves the parked calls of a step, or makes a task type park its calls.
func (c *chaos) parkingCommand() command.Body {
	step := []string{"s1", "s2"}[c.r.IntN(2)]
	if c.a.ParkedCalls.Len() == 0 && c.r.IntN(4) > 0 {
		return &command.SetStepDefaults{Name: step, Source: fmt.Appendf(nil, `{"name":%q,"park":true,"retryCount":0,"totalTimeoutSeconds":5}`, step)}
	}
	b := &command.ResolveParked{Action: command.ResumeParked + command.ParkedAction(c.r.IntN(3)), Step: step, Ref: command.AllParkedCalls}
	if b.Action == command.CompleteParked {
		b.Result = []byte(`{"supplied":true}`)
	}
	return b
}
