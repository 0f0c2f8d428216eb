package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/pawlhq/pawl/jepsen/judge"
	pawl "github.com/pawlhq/pawl/sdk"
)

// doBurst marks one start of a burst. Value is the key.
const doBurst = "burst"

// burstRules has the start rule of each workflow. Its policy has the same name.
var burstRules = []struct{ workflow, rule string }{
	{"chaos_debounce", `"debounce":{"seconds":1,"maxSeconds":1}`},
	{"chaos_keep_newest", `"onLimit":"KEEP_NEWEST"`},
	{"chaos_cancel_running", `"onLimit":"CANCEL_RUNNING"`},
}

// bursts starts several executions with one key in quick succession. Each burst has its own key.
var bursts = kind{
	name: "bursts", about: "send bursts of starts under debounce, KEEP_NEWEST and CANCEL_RUNNING",
	documents: []string{
		`{"name":"chaos_burst","retryCount":100,"retryDelaySeconds":0,"responseTimeoutSeconds":2}`,
		keyedFork(burstRules[0].workflow, 1, "chaos_burst"),
		keyedFork(burstRules[1].workflow, 1, "chaos_burst"),
		keyedFork(burstRules[2].workflow, 1, "chaos_burst"),
	},
	clients: 1 + len(burstRules),
	begin: func(ctx context.Context, c *client) (err error) {
		for i := 0; i < len(burstRules) && err == nil; i++ {
			err = c.registerPolicy(ctx, burstDocument(i, keyTemplates[0], 60))
		}
		return err
	},
	turn: burstTurn,
	handle: func(w *pawl.Worker) {
		pawl.Handle(w, "chaos_burst", func(ctx context.Context, _ *pawl.Task[keyedInput]) (struct{}, error) {
			return struct{}{}, Pause(ctx, 8*workTime)
		})
	},
	checks: []check{
		{"The last accepted start of a burst completes", checkLastStarts, supersedeAll},
		{"A key of a workflow with a concurrency of one never runs two executions", checkOneAtATime, leaseAllAtOnce},
	},
}

func burstDocument(i int, key string, rate int) string {
	return fmt.Sprintf(`{"policy":%q,"workflows":[%[1]q],"key":%q,"concurrency":1,"rate":{"limit":%d,"seconds":1},%s}`,
		burstRules[i].workflow, key, rate, burstRules[i].rule)
}

func burstTurn(ctx context.Context, c *client) error {
	if c.index == 0 {
		i := c.random.IntN(len(burstRules))
		return c.changePolicy(ctx, burstRules[i].workflow, burstDocument(i, keyTemplates[c.random.IntN(2)], []int{2, 60}[c.random.IntN(2)]))
	}
	workflow, key := burstRules[c.index-1].workflow, fmt.Sprint("burst-", c.number())
	var started []*pawl.Execution[any]
	for round := range 3 {
		gap := time.Duration(c.random.Int64N(int64(10 * workTime)))
		if round == 2 && c.index == 1 && c.random.IntN(2) == 0 {
			gap += 900 * time.Millisecond // The debounced execution is about to start, or is running.
		}
		if err := Pause(ctx, gap); err != nil {
			return err
		}
		more, err := c.startTogether(ctx, workflow, key, 1+c.random.IntN(2))
		if started = append(started, more...); err != nil {
			return err
		}
	}
	for _, e := range started {
		if err := c.end(ctx, e); err != nil {
			return err
		}
	}
	return nil
}

// startTogether sends concurrent starts, and returns the accepted ones. Overload is not an error.
func (c *client) startTogether(ctx context.Context, workflow, key string, n int) ([]*pawl.Execution[any], error) {
	started, errs := make([]*pawl.Execution[any], n), make([]error, n)
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() {
			err := c.op(Op{Do: doBurst, Value: key}, func(o *Op) (err error) {
				if started[i], err = c.start(ctx, workflow, keyedInput{Key: key}, pawl.WithCorrelation(key)); err == nil {
					o.Of = started[i].ID
				}
				return err
			})
			if !errors.Is(err, pawl.ErrOverloaded) {
				errs[i] = err
			}
		})
	}
	all.Wait()
	return slices.DeleteFunc(started, func(e *pawl.Execution[any]) bool { return e == nil }), errors.Join(errs...)
}

// burstsByKey returns the starts of each key that may have taken effect.
func burstsByKey(h *History) map[string][]Op {
	out := map[string][]Op{}
	for _, o := range h.Ops {
		if o.Do == doBurst && o.Outcome != Refused {
			out[o.Value] = append(out[o.Value], o)
		}
	}
	return out
}

// checkLastStarts accepts any of several concurrent starts as the last one. A start with an unknown outcome can take
// effect at any later time, so its key is skipped.
func checkLastStarts(h *History) Finding {
	var f Finding
	first, replaced := h.first(), 0
	for key, starts := range burstsByKey(h) {
		if slices.ContainsFunc(starts, func(o Op) bool { return o.Outcome == Unknown || first[o.Of] == nil }) {
			continue
		}
		f.Checked++
		var last []Op
		for _, o := range starts {
			if !slices.ContainsFunc(starts, func(later Op) bool { return later.From > o.To }) {
				last = append(last, o)
			}
			if first[o.Of].Status == "TERMINATED" {
				replaced++
			}
		}
		if !slices.ContainsFunc(last, func(o Op) bool { return first[o.Of].Status == "COMPLETED" }) {
			f.broken("execution %s was the last start of key %s, and is %s", last[0].Of, key, first[last[0].Of].Status)
			f.trace(starts...)
		}
	}
	f.Note = fmt.Sprintf("%d executions were superseded or canceled", replaced)
	return f
}

// checkOneAtATime treats an execution as running from its first lease to the end of its last leased task.
func checkOneAtATime(h *History) Finding {
	var f Finding
	type run struct {
		id       string
		from, to int64
	}
	first := h.first()
	for key, starts := range burstsByKey(h) {
		var runs []run
		for _, o := range starts {
			if first[o.Of] == nil {
				continue
			}
			tasks := leasedTasks(first[o.Of])
			if len(tasks) == 0 {
				continue
			}
			f.Checked++
			r := run{o.Of, tasks[0].Started, tasks[len(tasks)-1].Ended}
			for _, other := range runs {
				if overlap := min(r.to, other.to) - max(r.from, other.from); overlap > 0 {
					f.broken("executions %s and %s of key %s ran together for %d ms", other.id, r.id, key, overlap)
				}
			}
			runs = append(runs, r)
		}
	}
	return f
}

// supersedeAll lets no execution complete.
func supersedeAll(h *History) bool {
	for i := range h.Seen {
		h.Seen[i] = judge.Seen{Node: h.Seen[i].Node, Execution: h.Seen[i].Execution, Status: "TERMINATED"}
	}
	return len(h.Seen) > 0
}
