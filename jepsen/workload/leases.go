package workload

import (
	"context"
	"slices"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

// LeasesKind names the workload whose steps must survive every outage of the cluster.
const LeasesKind = "leases"

// paymentTime is long enough for nearly every fault to begin during a step.
const paymentTime = 3 * time.Second

// payments declares a function under both rule sets, and its step. The step records each attempt that reaches the worker.
func (c *client) payments() []pawl.Declaration {
	step := pawl.NewStep("chaos_pay", func(ctx context.Context, _ struct{}) (struct{}, error) {
		a, _ := pawl.AttemptOf(ctx)
		return c.paySlowly(ctx, a.Task)
	})
	pay := func(c *pawl.Context, in struct{}) (struct{}, error) { return step.Call(c, in) }
	all := []pawl.Declaration{step}
	for _, r := range ruleSets {
		all = append(all, pawl.NewFunction(r.name("chaos_payment"), pay, r.options()...))
	}
	return all
}

func (c *client) paySlowly(ctx context.Context, task string) (struct{}, error) {
	_ = c.op(Op{Do: doEffect, Value: task}, func(*Op) error { return nil })
	return struct{}{}, Pause(ctx, paymentTime)
}

// leases runs steps with a short lease, a response timeout and an attempt timeout on a worker that no fault stops.
// Its first client acts as a dead worker.
var leases = kind{
	name: LeasesKind, about: "run long steps on a worker that stays healthy",
	documents: append([]string{
		`{"name":"chaos_lease_short"}`,
		`{"name":"chaos_lease_timed","responseTimeoutSeconds":10,"timeoutSeconds":15,"timeoutPolicy":"RETRY","retryDelaySeconds":0}`,
		`{"name":"chaos_leases","version":1,"tasks":[{"name":"fork","taskReferenceName":"fork","type":"FORK_JOIN","forkTasks":[
			[{"name":"chaos_lease_short","taskReferenceName":"short"}],[{"name":"chaos_lease_timed","taskReferenceName":"timed"}]]},
			{"name":"join","taskReferenceName":"join","type":"JOIN","joinOn":["short","timed"]}]}`,
	}, abandonedDocuments...),
	clients: 5,
	serve: func(ctx, _ context.Context, c *client) error {
		w := pawl.NewWorker(c.Client, pawl.WithBuild(""), pawl.WithConcurrency(32))
		w.Add(c.payments()...)
		for _, name := range []string{"chaos_lease_short", "chaos_lease_timed"} {
			pawl.Handle(w, name, func(ctx context.Context, t *pawl.Task[struct{}]) (struct{}, error) { return c.paySlowly(ctx, t.ID) })
		}
		return w.Run(ctx)
	},
	begin: registerFunctions("chaos_payment"),
	turn: func(ctx context.Context, c *client) error {
		if c.index == 0 {
			return c.abandonLease(ctx)
		}
		name, end := "chaos_leases", c.end
		if c.index > 2 {
			name, end = c.rules().name("chaos_payment"), c.endFunction
		}
		e, err := c.start(ctx, name, struct{}{})
		if err != nil {
			return err
		}
		return end(ctx, e)
	},
	checks: []check{
		{"No step of a healthy worker times out", checkHealthyLeases, timeOutAllTasks},
		{"The task of a dead worker times out within a bounded time", checkAbandonedLeases, delayAbandonedLease},
	},
}

func checkHealthyLeases(h *History) Finding {
	var f Finding
	received := map[string]bool{} // a task that a dying node never delivered has no worker to renew it
	for _, o := range h.Ops {
		received[o.Value] = o.Do == doEffect
	}
	for id, s := range h.first() {
		for _, t := range s.Tasks {
			if !received[t.ID] {
				continue
			}
			if f.Checked++; t.Status == "TIMED_OUT" {
				f.broken("step %s of execution %s timed out after %d ms", t.Ref, id, t.Ended-t.Started)
			}
		}
	}
	return f
}

func timeOutAllTasks(h *History) bool {
	for i := range h.Seen {
		tasks := slices.Clone(h.Seen[i].Tasks)
		for j := range tasks {
			tasks[j].Status = "TIMED_OUT"
		}
		h.Seen[i].Tasks = tasks
	}
	return len(h.Seen) > 0
}
