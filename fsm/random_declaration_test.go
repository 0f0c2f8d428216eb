package fsm

import (
	"bytes"
	"fmt"
)

// declarationOrCheckpoint returns a checkpoint, a start with a request context, a parking command, or a change of step defaults or triggers.
func (c *chaos) declarationOrCheckpoint() Body {
	if c.a.since(callsCanBeParked) && c.r.IntN(3) == 0 {
		return c.parkingCommand()
	}
	switch c.r.IntN(10) {
	case 0:
		return &SetStepDefaults{Name: "s1", Source: fmt.Appendf(nil, `{"name":"s1","retryCount":2,"progressTimeoutSeconds":%d}`, c.r.IntN(6))}
	case 1:
		return []Body{&SetStepDefaults{Name: "s1"}, &PauseSchedule{Name: "fn.nightly"}, &DeleteHandler{Name: "fn.orders"}}[c.r.IntN(3)]
	case 2:
		b := declare(2, []Trigger{cronAt(c.r.IntN(2)), onEvent("webhook:orders")}[:c.r.IntN(3)]...)
		for i, t := range b.Triggers {
			b.Triggers[i].Source = bytes.ReplaceAll(t.Source, []byte(`"name":"f`), []byte(`"name":"fn`))
		}
		b.Function = "fn"
		return b
	case 3:
		return &StartExecution{Name: "caller", Context: tenantContext}
	}
	t, l := c.held()
	return &CheckpointTask{Task: t, Lease: l, Number: 1 + c.r.Uint64N(3), Value: c.output()}
}

// parkingCommand resolves the parked calls of a step, or makes a task type park its calls.
func (c *chaos) parkingCommand() Body {
	step := []string{"s1", "s2"}[c.r.IntN(2)]
	if c.a.parkedCalls.Len() == 0 && c.r.IntN(4) > 0 {
		return &SetStepDefaults{Name: step, Source: fmt.Appendf(nil, `{"name":%q,"park":true,"retryCount":0,"totalTimeoutSeconds":5}`, step)}
	}
	b := &ResolveParked{Action: ResumeParked + ParkedAction(c.r.IntN(3)), Step: step, Ref: AllParkedCalls}
	if b.Action == CompleteParked {
		b.Result = []byte(`{"supplied":true}`)
	}
	return b
}
