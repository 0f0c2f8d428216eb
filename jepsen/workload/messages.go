package workload

import (
	"context"
	"fmt"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	doPublish = "publish"
	doFound   = "found"
)

// messages publishes messages, some of them twice, to an event handler that starts an execution.
var messages = kind{
	name: "messages", about: "publish messages, some of them twice, to an event handler",
	promise: "Each published message starts one execution",
	documents: []string{`{"name":"chaos_message","version":1,"ownerEmail":"chaos@example.com","schemaVersion":2,"tasks":[
		{"name":"note","taskReferenceName":"note","type":"SET_VARIABLE","inputParameters":{"done":true}}]}`},
	clients: 2,
	begin: func(ctx context.Context, c *client) error {
		_, err := c.Events().PutHandler(ctx, &apiv1.PutHandlerRequest{Source: `{"name":"chaos_handler","event":"conductor:chaos","active":true,
			"actions":[{"action":"start_workflow","start_workflow":{"name":"chaos_message","correlationId":"${mark}"}}]}`})
		return err
	},
	turn: func(ctx context.Context, c *client) error {
		mark := fmt.Sprintf("message-%d", c.number())
		for range 1 + c.random.IntN(2) {
			if err := c.op(Op{Do: doPublish, Value: mark}, func(*Op) error {
				_, err := c.Events().Publish(ctx, &apiv1.PublishRequest{Event: "conductor:chaos", MessageId: mark, Payload: `{"mark":"` + mark + `"}`})
				return err
			}); err != nil {
				return err
			}
		}
		return Pause(ctx, workTime)
	},
	finish: func(ctx context.Context, c *client) error {
		return c.found(ctx, "chaos_message")
	},
	judge: func(h *History) Finding {
		var f Finding
		started := map[string]int{}
		for _, o := range h.Ops {
			if o.Do == doFound {
				started[o.Value]++
			}
		}
		for _, o := range h.Ops {
			if o.Do == doPublish && o.Outcome == Done {
				f.Checked++
				if started[o.Value] != 1 {
					f.broken("%s has started %d executions, want 1", o.Value, started[o.Value])
				}
			}
		}
		return f
	},
	lie: func(h *History) bool {
		for i := range h.Ops {
			if o := &h.Ops[i]; o.Do == doFound {
				o.Value = "an injected false result"
				return true
			}
		}
		return false
	},
}

// found records all executions of a definition, with their correlation ids.
func (c *client) found(ctx context.Context, definition string) error {
	for e, err := range c.Search(ctx, pawl.Search{Query: "workflowType = " + definition}) {
		if err != nil {
			return err
		}
		if err := c.op(Op{Do: doFound, Of: e.Id, Value: e.Correlation}, func(*Op) error { return nil }); err != nil {
			return err
		}
	}
	return nil
}
