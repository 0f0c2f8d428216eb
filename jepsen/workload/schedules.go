package workload

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// doTick marks an execution that a schedule started. Value is its scheduled time.
const doTick = "tick"

// schedules runs a schedule that starts an execution every second.
var schedules = kind{
	name: "schedules", about: "run a schedule that starts an execution every second",
	promise: "Each scheduled time starts exactly one execution",
	documents: []string{`{"name":"chaos_tick","version":1,"ownerEmail":"chaos@example.com","schemaVersion":2,"tasks":[
		{"name":"note","taskReferenceName":"note","type":"SET_VARIABLE","inputParameters":{"done":true}}]}`},
	clients: 1,
	begin: func(ctx context.Context, c *client) error {
		_, err := c.Schedules().Put(ctx, &apiv1.PutScheduleRequest{Source: `{"name":"chaos_clock","cronExpression":"* * * * * *",
			"catchupPolicy":"ALL","overlapPolicy":"ALLOW","startWorkflowRequest":{"name":"chaos_tick"}}`})
		return err
	},
	turn: func(ctx context.Context, _ *client) error { return Pause(ctx, time.Second) },
	finish: func(ctx context.Context, c *client) error {
		if _, err := c.Schedules().Pause(ctx, &apiv1.PauseScheduleRequest{Name: "chaos_clock"}); err != nil {
			return err
		}
		for e, err := range c.Search(ctx, pawl.Search{Query: "workflowType = chaos_tick"}) {
			if err != nil {
				return err
			}
			if err := c.op(Op{Do: doTick, Of: e.Id}, func(o *Op) error {
				whole, err := c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: e.Id})
				if err != nil {
					return err
				}
				var input struct {
					At int64 `json:"_scheduledTime"`
				}
				err = json.Unmarshal([]byte(whole.Execution.Input), &input)
				o.Value = fmt.Sprint(input.At)
				return err
			}); err != nil {
				return err
			}
		}
		return nil
	},
	judge: func(h *History) Finding {
		var f Finding
		var times []int64
		for _, o := range h.Ops {
			if o.Do == doTick {
				var at int64
				_ = json.Unmarshal([]byte(o.Value), &at) // a number, since finish wrote it
				times = append(times, at)
			}
		}
		slices.Sort(times)
		for i := 1; i < len(times); i++ {
			f.Checked++
			if apart := times[i] - times[i-1]; apart != 1000 {
				f.broken("after %s the next run is for %d ms later, want 1000", time.UnixMilli(times[i-1]).UTC().Format(time.TimeOnly), apart)
			}
		}
		return f
	},
	lie: func(h *History) bool {
		i := slices.IndexFunc(h.Ops, func(o Op) bool { return o.Do == doTick })
		if i >= 0 {
			h.Ops = append(h.Ops, h.Ops[i])
		}
		return i >= 0
	},
}
