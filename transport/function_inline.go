package transport

import (
	"context"
	"fmt"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// largeCallerInput is the size above which the input gets its own page. With a large result, it might not fit in a message.
const largeCallerInput = 256 << 10

// inlineCaller authorises a read under the lease of an inline step or a replay job, and returns the function for the first page.
// It returns nil for later pages, and for a function's own lease.
func (ws *workStream) inlineCaller(ctx context.Context, v fsm.View, id fsm.TaskID, read *apiv1.ReadReport) (*apiv1.InlineCaller, error) {
	c := v.InlineCaller(id)
	if c == nil {
		return nil, nil
	}
	if err := ws.s.gate.requireQueue(ctx, c.Function.Queue); err != nil {
		return nil, fmt.Errorf("the worker of an inline step must replay its function: %w", err)
	}
	if read.GetFrom() != 0 {
		return nil, nil
	}
	m := &apiv1.InlineCaller{Name: c.Function.Definition, Version: c.Version}
	if m.Loaded = c.Held && fsm.Lease(read.GetFunctionLease()) == c.Function.Lease; m.Loaded {
		return m, nil
	}
	fn, err := v.Complete(c.Function, ws.s.deps.Secrets.Open)
	if err != nil {
		return nil, ws.s.noted(err)
	}
	m.Input, m.ValueSeed = text(fn.Input), fn.ValueSeed.Bytes()
	return m, nil
}

// requireQueue refuses a caller that may not work on a queue.
func (g *gate) requireQueue(ctx context.Context, queue fsm.Queue) error {
	req := requestOf(ctx)
	_, err := g.decide(ctx, req, func(rs *access.Rules) error { return g.evaluate(req, rs, &workOnQueue, string(queue)) })
	return err
}
