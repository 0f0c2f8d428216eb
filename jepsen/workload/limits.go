package workload

import (
	"cmp"
	"context"
	"slices"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

// scarce is a task type with a concurrency limit of two.
const (
	scarce   = "chaos_scarce"
	atOnce   = 2
	workTime = 20 * time.Millisecond
)

// limits runs tasks with a concurrency limit.
var limits = kind{
	name: "limits", about: "start forks of tasks with a concurrency limit of two",
	promise: "A concurrency limit is never exceeded",
	documents: []string{
		`{"name":"chaos_scarce","ownerEmail":"chaos@example.com","concurrentExecLimit":2,"retryCount":3,"retryDelaySeconds":1,"timeoutSeconds":0,"responseTimeoutSeconds":3600}`,
		`{"name":"chaos_limits","version":1,"ownerEmail":"chaos@example.com","schemaVersion":2,"tasks":[
			{"name":"fork","taskReferenceName":"fork","type":"FORK_JOIN","forkTasks":[
				[{"name":"chaos_scarce","taskReferenceName":"a","type":"SIMPLE"}],[{"name":"chaos_scarce","taskReferenceName":"b","type":"SIMPLE"}],
				[{"name":"chaos_scarce","taskReferenceName":"c","type":"SIMPLE"}],[{"name":"chaos_scarce","taskReferenceName":"d","type":"SIMPLE"}]]},
			{"name":"join","taskReferenceName":"join","type":"JOIN","joinOn":["a","b","c","d"]}]}`,
	},
	clients: 2,
	turn: func(ctx context.Context, c *client) error {
		e, err := c.start(ctx, "chaos_limits", struct{}{})
		if err != nil {
			return err
		}
		return c.end(ctx, e)
	},
	handle: func(w *pawl.Worker) {
		pawl.Handle(w, scarce, func(ctx context.Context, _ *pawl.Task[struct{}]) (struct{}, error) {
			return struct{}{}, Pause(ctx, workTime)
		})
	},
	judge: func(h *History) Finding {
		var f Finding
		type edge struct {
			at, change int64
			task       string
		}
		var edges []edge
		for _, s := range h.first() {
			for _, t := range s.Tasks {
				if t.Type == scarce && t.Started > 0 && t.Ended > 0 {
					f.Checked++
					edges = append(edges, edge{t.Started, 1, t.ID}, edge{t.Ended, -1, t.ID})
				}
			}
		}
		// Within one millisecond, task ends sort before task starts.
		slices.SortFunc(edges, func(a, b edge) int { return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.change, b.change)) })
		var running int64
		for _, e := range edges {
			if running += e.change; running > atOnce {
				f.broken("%d tasks were running when %s started", running, e.task)
			}
		}
		return f
	},
	lie: func(h *History) bool {
		for i := range h.Seen {
			s := &h.Seen[i]
			tasks := slices.Clone(s.Tasks)
			for j := range tasks {
				tasks[j].Started, tasks[j].Ended = 1, 2
			}
			s.Tasks = tasks
		}
		return len(h.Seen) > 0
	},
}
