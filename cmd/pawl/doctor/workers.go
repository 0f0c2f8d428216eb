package doctor

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// minSilence allows for the precision of the Date header. A node reports the current time for a responsive worker.
const minSilence = 2 * time.Second

// workers adds findings for the workers that are connected, but do not respond, and for steps that clash.
func (r *Report) workers(ctx context.Context, n *node) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	ctx, call := connect.NewClientContext(ctx)
	res, err := apistub.NewWorkerServiceClient(n.client, url(n.addr)).List(ctx, &apiv1.ListWorkersRequest{Clashes: true})
	if err != nil {
		if connect.CodeOf(err) != connect.CodeUnimplemented { // An older version does not list workers.
			r.addUnchecked(n, "workers", err, "pawl worker list")
		}
		return
	}
	now, err := http.ParseTime(call.ResponseHeader().Get("Date")) // The local clock may differ from the node's.
	if err != nil {
		now = time.Now()
	}
	r.silentWorkers(res.Workers, now)
	r.stepClashes(res.Clashes)
}

func (r *Report) silentWorkers(all []*apiv1.Worker, now time.Time) {
	for _, w := range all {
		if silence := now.Sub(w.Seen.AsTime()); !w.Polls && w.Free == 0 && silence >= minSilence {
			r.add(Warning, "", fmt.Sprintf("worker %q has not responded for %s, so it gets no tasks from %s", w.Name, silence.Round(time.Second), strings.Join(w.Queues, ", ")),
				"check its process, CPU limit and network, or restart it: docs/workers.md#busy-and-silent-workers")
		}
	}
}
