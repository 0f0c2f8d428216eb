package doctor

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// minSilence allows for the precision of the Date header. A node reports the current time for a responsive worker.
const minSilence = 2 * time.Second

// workers adds findings for the workers that are connected, but do not respond or cannot start tasks, and advice about
// the names that programs declare. It returns the workers.
func (r *Report) workers(ctx context.Context, n *node) []*apiv1.Worker {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	ctx, call := connect.NewClientContext(ctx)
	res, err := apistub.NewWorkerServiceClient(n.client, url(n.addr)).List(ctx, &apiv1.ListWorkersRequest{Clashes: true})
	if err != nil {
		if connect.CodeOf(err) != connect.CodeUnimplemented { // An older version does not list workers.
			r.addUnchecked(n, "workers", err, "pawl worker list")
		}
		return nil
	}
	now, err := http.ParseTime(call.ResponseHeader().Get("Date")) // The local clock may differ from the node's.
	if err != nil {
		now = time.Now()
	}
	r.silentWorkers(res.Workers, now)
	r.stepClashes(res.Clashes)
	r.nameConflicts(res.Conflicts)
	for _, a := range res.Advice {
		r.Advice = append(r.Advice, Finding{Level: Advice, What: a.Problem, Fix: a.Remedy})
	}
	for _, w := range res.Workers {
		r.stuckWorker(w)
	}
	return res.Workers
}

// unservedQueue adds the finding for a queue whose tasks wait although it has no lease, unless a blocked worker explains that.
func (r *Report) unservedQueue(q *apiv1.Queue, since time.Duration, workers []*apiv1.Worker) {
	var fullest *apiv1.Worker
	for _, w := range workers {
		if slices.Contains(w.BlockedQueues, q.Name) {
			return
		}
		if slices.Contains(w.Queues, q.Name) && isNearlyFull(w) && w.BusiestStepSlots > fullest.GetBusiestStepSlots() {
			fullest = w
		}
	}
	what := fmt.Sprintf("no worker is processing queue %s, which has %s waiting, the oldest for %s", q.Name, count(int(q.Ready), "task"), since)
	if fullest == nil {
		r.add(Warning, "", what, "start a worker for "+q.Name)
		return
	}
	r.add(Warning, "", what+"; "+describeFullWorker(fullest), fullWorkerFix(fullest))
}

// fullWorkers names the step that fills a worker while the tasks of another of its queues wait. That is only advice,
// because the queues take turns.
func (r *Report) fullWorkers(queues []*apiv1.Queue, workers []*apiv1.Worker) {
	named := map[string]bool{}
	for _, w := range workers {
		delayed := func(q *apiv1.Queue) bool {
			return q.Ready > 0 && !q.Paused && q.Permits != 0 && q.Type != w.BusiestStep && slices.Contains(w.Queues, q.Name)
		}
		if w.Free == 0 && w.BusiestStep != "" && !named[w.BusiestStep] && slices.ContainsFunc(queues, delayed) {
			named[w.BusiestStep] = true
			r.Advice = append(r.Advice, Finding{Level: Advice, What: describeFullWorker(w) + ", while other tasks wait", Fix: fullWorkerFix(w)})
		}
	}
}

// isNearlyFull reports whether a worker has only the quarter of its slots left that the retries of stalled calls may not use.
func isNearlyFull(w *apiv1.Worker) bool { return 3*w.Free <= w.Leased }

func describeFullWorker(w *apiv1.Worker) string {
	lacks := "free slot"
	if w.Free > 0 {
		lacks = "free slot for the retries of stalled calls"
	}
	return fmt.Sprintf("worker %q has no %s, and %q occupies %s", w.Name, lacks, w.BusiestStep, count(int(w.BusiestStepSlots), "slot"))
}

func fullWorkerFix(w *apiv1.Worker) string {
	return fmt.Sprintf("if %q hangs, give it a timeout, and restart the worker; if it is slow, add workers, or limit it with a policy: docs/policies.md", w.BusiestStep)
}

// stuckWorker names a worker that is blocked, or whose steps have outlived their leases. Either one alone is only advice,
// because a long CPU-bound step blocks a healthy worker, and a step may end soon after its timeout.
func (r *Report) stuckWorker(w *apiv1.Worker) {
	const page = ": docs/workers.md#blocked-workers"
	blocked := fmt.Sprintf("has been blocked for %s, so it gets no tasks from %s",
		(time.Duration(w.BlockedMillis) * time.Millisecond).Round(time.Second), strings.Join(w.BlockedQueues, ", "))
	overdue := "still holds " + count(int(w.Overdue), "timed-out or canceled task")
	const restart = "restart the worker, and make its steps stop when they time out" + page
	switch {
	case w.BlockedMillis > 0 && w.Overdue > 0:
		r.add(Warning, "", fmt.Sprintf("worker %q %s, and %s", w.Name, overdue, blocked), restart)
	case w.Overdue > 0 && w.Free == 0 && w.Leased == 0:
		r.Advice = append(r.Advice, Finding{Level: Advice, What: fmt.Sprintf("worker %q %s, and has no free slot", w.Name, overdue), Fix: restart})
	case w.BlockedMillis > 0:
		r.Advice = append(r.Advice, Finding{Level: Advice, What: fmt.Sprintf("worker %q %s", w.Name, blocked),
			Fix: "move blocking code out of functions and off the event loop; if no long step explains the block, restart the worker" + page})
	case w.Overdue > 0:
		r.Advice = append(r.Advice, Finding{Level: Advice, What: fmt.Sprintf("worker %q %s", w.Name, overdue),
			Fix: "if the steps do not end, or the worker starts no other tasks, restart it" + page})
	}
}

func (r *Report) silentWorkers(all []*apiv1.Worker, now time.Time) {
	for _, w := range all {
		if silence := now.Sub(w.Seen.AsTime()); !w.Polls && w.Free == 0 && silence >= minSilence {
			r.add(Warning, "", fmt.Sprintf("worker %q has not responded for %s, so it gets no tasks from %s", w.Name, silence.Round(time.Second), strings.Join(w.Queues, ", ")),
				"check its process, CPU limit and network, or restart it: docs/workers.md#busy-and-silent-workers")
		}
	}
}
