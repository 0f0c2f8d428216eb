package service

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// queues serves QueueService.
type queues struct{ node *node.Node }

// List gives all queues.
func (q *queues) List(ctx context.Context, req *apiv1.ListQueuesRequest) (*apiv1.ListQueuesResponse, error) {
	v, err := q.node.View(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	resp := &apiv1.ListQueuesResponse{Position: wire.Position(v).String(), AllPaused: v.DispatchPaused()}
	for info := range v.Queues() {
		resp.Queues = append(resp.Queues, wire.Queue(&info, v.Time()))
	}
	slices.SortFunc(resp.Queues, func(a, b *apiv1.Queue) int { return strings.Compare(a.Name, b.Name) })
	return resp, nil
}

// Get gives one queue.
func (q *queues) Get(ctx context.Context, req *apiv1.GetQueueRequest) (*apiv1.GetQueueResponse, error) {
	v, err := q.node.View(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	info, ok := v.Queue(fsm.Queue(req.Name))
	if !ok {
		return nil, wire.ReadError(wire.NotFound("queue", req.Name))
	}
	return &apiv1.GetQueueResponse{Queue: wire.Queue(&info, v.Time()), Position: wire.Position(v).String()}, nil
}

// Pause stops the hand-out of a queue's tasks.
func (q *queues) Pause(ctx context.Context, req *apiv1.PauseQueueRequest) (*apiv1.PauseQueueResponse, error) {
	at, err := changed(ctx, q.node, req.RequestId, switchQueue(fsm.Queue(req.Name), false))
	return &apiv1.PauseQueueResponse{Position: at}, err
}

// Resume undoes Pause.
func (q *queues) Resume(ctx context.Context, req *apiv1.ResumeQueueRequest) (*apiv1.ResumeQueueResponse, error) {
	at, err := changed(ctx, q.node, req.RequestId, switchQueue(fsm.Queue(req.Name), true))
	return &apiv1.ResumeQueueResponse{Position: at}, err
}

// switchQueue returns the command that pauses or resumes one queue, or all of them.
func switchQueue(name fsm.Queue, resume bool) fsm.Body {
	switch {
	case name == fsm.AllQueues:
		return &fsm.PauseDispatch{Resume: resume}
	case resume:
		return &fsm.ResumeQueue{Queue: name}
	}
	return &fsm.PauseQueue{Queue: name}
}

// maxDemandPatterns is enough to list each queue of a worker.
const maxDemandPatterns = fsm.MaxQueuesPerWorker

type demandResponse struct {
	Demand   int `json:"demand"`
	Runnable int `json:"runnable"`
	Running  int `json:"running"`
	Held     int `json:"held"`
	Queues   int `json:"queues"`
}

// ServeDemand uses a linearizable read, because a stale zero would stop workers that are needed.
func ServeDemand(n *node.Node, w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), wire.DefaultDeadline)
	defer cancel()
	v, err := n.Gate.Linearizable(ctx)
	var sum demandResponse
	if err == nil {
		sum, err = sumDemand(v, r.URL.Query().Get("build"), r.URL.Query()["queues"])
	}
	if err != nil {
		n.Refuse(w, r, n.LogInternal(err))
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	_ = json.NewEncoder(w).Encode(sum) // A write fails only if the client has disconnected.
}

func sumDemand(v fsm.View, build string, lists []string) (sum demandResponse, err error) {
	patterns := strings.Split(strings.Join(lists, ","), ",")
	switch {
	case build != "" && len(lists) > 0:
		return sum, wire.BadField("build", "cannot be combined with queues")
	case build != "":
		if _, rej := v.Build(build); rej != nil {
			return sum, rej
		}
	case slices.Contains(patterns, "") || len(patterns) > maxDemandPatterns:
		return sum, wire.BadField("queues", "needs 1 to 256 patterns, as in ?queues=checkout.v*,charge; or use ?build=APPLICATION/ID")
	}
	for d := range v.Demands() {
		name := string(d.Queue)
		if strings.HasPrefix(name, "$") || build != "" && d.Build != build || build == "" && !matchesDemand(patterns, d) {
			continue
		}
		sum.Runnable += d.Runnable
		sum.Running += d.Running
		sum.Held += d.Held
		sum.Queues++
	}
	sum.Demand = sum.Runnable + sum.Running
	return sum, nil
}

// matchesDemand matches the queue of a build both by its full name and by its name without the build.
func matchesDemand(patterns []string, d fsm.Demand) bool {
	name := string(d.Queue)
	return access.MatchAny(patterns, name) || d.Build != "" && access.MatchAny(patterns, name[len(d.Build)+1:])
}
