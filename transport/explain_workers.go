package transport

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// workerLookupTime limits how long an unreachable node can delay an explanation.
const workerLookupTime = 250 * time.Millisecond

// explainWorkers corrects the reasons of tasks whose workers are connected, but do not respond or belong to another
// program. State has no record of connections, so it reports that such a queue has no worker.
func (n *Node) explainWorkers(ctx context.Context, reasons []fsm.Reason) {
	queued := func(r fsm.Reason) bool { return r.Kind == fsm.WhyNoWorker || r.Kind == fsm.WhyBehind }
	if n.deps.Overview == nil || !slices.ContainsFunc(reasons, queued) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, workerLookupTime)
	defer cancel()
	all, _ := n.deps.Overview.Workers(ctx)
	for i := range reasons {
		r := &reasons[i]
		if !queued(*r) {
			continue
		}
		switch text := cmp.Or(describeSilentWorker(all, r.Queue, r.Caller), describeMissingProgram(all, r)); {
		case text == "":
		case r.Kind == fsm.WhyNoWorker:
			r.Text = text
		default:
			r.Text += " " + text
		}
	}
}

// describeMissingProgram explains why the workers of a queue do not receive an own step. It returns "" if one of them
// may run the step, or if the queue has no worker.
func describeMissingProgram(all []Worker, r *fsm.Reason) string {
	other := ""
	for _, w := range all {
		switch {
		case !slices.Contains(w.Queues, r.Queue), w.Polls && w.Silent > pollerShown:
		case w.mayRun(r.Caller):
			return ""
		default:
			other = w.Name
		}
	}
	if other == "" {
		return ""
	}
	return fmt.Sprintf("No worker serves both step %q and its caller, function %q. Worker %q serves other functions, so its step may be different code. "+
		"Start the caller's program. If the step has moved to another program, serve it in the caller's program again until this task has finished.",
		r.Queue, r.Function, other)
}

// describeSilentWorker names the worker of a queue that responded last. It returns "" if the queue has a responsive
// worker, or no worker.
func describeSilentWorker(all []Worker, queue fsm.Queue, caller fsm.CallerID) string {
	var last *Worker
	for i, w := range all {
		switch {
		case !slices.Contains(w.Queues, queue), !w.mayRun(caller), w.Polls && w.Silent > pollerShown:
		case w.Polls || w.Silent == 0:
			return ""
		case last == nil || w.Silent < last.Silent:
			last = &all[i]
		}
	}
	if last == nil {
		return ""
	}
	return fmt.Sprintf("Worker %q serves %q, but has not responded for %s, so it gets no tasks. Check its process, CPU limit and network, or restart it.",
		last.Name, queue, last.Silent.Round(time.Second))
}
