package workload

import (
	"context"
	"slices"

	pawl "github.com/pawlhq/pawl/sdk"
)

// aSecond is the rate limit of the task type, in tasks per second.
const aSecond = 5

// rates runs tasks with a rate limit.
var rates = kind{
	name: "rates", about: "start tasks with a rate limit of five per second",
	promise: "A rate limit is never exceeded",
	documents: []string{
		`{"name":"chaos_rate","ownerEmail":"chaos@example.com","rateLimitPerFrequency":5,"rateLimitFrequencyInSeconds":1,"retryCount":3,"retryDelaySeconds":1,"timeoutSeconds":0,"responseTimeoutSeconds":3600}`,
		`{"name":"chaos_rates","version":1,"ownerEmail":"chaos@example.com","schemaVersion":2,"tasks":[
			{"name":"fork","taskReferenceName":"fork","type":"FORK_JOIN","forkTasks":[
				[{"name":"chaos_rate","taskReferenceName":"a","type":"SIMPLE"}],[{"name":"chaos_rate","taskReferenceName":"b","type":"SIMPLE"}]]},
			{"name":"join","taskReferenceName":"join","type":"JOIN","joinOn":["a","b"]}]}`,
	},
	clients: 5,
	turn: func(ctx context.Context, c *client) error {
		e, err := c.start(ctx, "chaos_rates", struct{}{})
		if err != nil {
			return err
		}
		return c.end(ctx, e)
	},
	handle: func(w *pawl.Worker) {
		pawl.Handle(w, "chaos_rate", func(context.Context, *pawl.Task[struct{}]) (struct{}, error) { return struct{}{}, nil })
	},
	judge: func(h *History) Finding {
		var f Finding
		var begun []int64
		for _, s := range h.first() {
			for _, t := range s.Tasks {
				if t.Type == "chaos_rate" && t.Started > 0 {
					f.Checked++
					begun = append(begun, t.Started)
				}
			}
		}
		slices.Sort(begun)
		for i := aSecond; i < len(begun); i++ {
			if within := begun[i] - begun[i-aSecond]; within < 1000 {
				f.broken("%d tasks started within %d ms", aSecond+1, within)
			}
		}
		return f
	},
	lie: func(h *History) bool {
		for i := range h.Seen {
			tasks := slices.Clone(h.Seen[i].Tasks)
			for j := range tasks {
				tasks[j].Started = 1
			}
			h.Seen[i].Tasks = tasks
		}
		return len(h.Seen) > 0
	},
}
