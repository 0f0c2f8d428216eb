package transport

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// workerLookupTime limits how long an unreachable node can delay an explanation.
const workerLookupTime = 250 * time.Millisecond

// explainSilentWorkers corrects the reasons of tasks whose workers are connected, but do not respond. State has no
// record of connections, so it reports that such a queue has no worker.
func (s *Server) explainSilentWorkers(ctx context.Context, reasons []*apiv1.WaitReason) {
	queued := func(r *apiv1.WaitReason) bool { return r.Kind == fsm.WhyNoWorker || r.Kind == fsm.WhyBehind }
	if s.deps.Overview == nil || !slices.ContainsFunc(reasons, queued) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, workerLookupTime)
	defer cancel()
	all, _ := s.deps.Overview.Workers(ctx)
	for _, r := range reasons {
		if !queued(r) {
			continue
		}
		switch text := describeSilentWorker(all, fsm.Queue(r.Queue)); {
		case text == "":
		case r.Kind == fsm.WhyNoWorker:
			r.Text = text
		default:
			r.Text += " " + text
		}
	}
}

// describeSilentWorker names the worker of a queue that responded last. It returns "" if the queue has a responsive
// worker, or no worker.
func describeSilentWorker(all []Worker, queue fsm.Queue) string {
	var last *Worker
	for i, w := range all {
		switch {
		case !slices.Contains(w.Queues, queue), w.Polls && w.Silent > pollerShown:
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
