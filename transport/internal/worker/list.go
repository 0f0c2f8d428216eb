package worker

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

const (
	// PollerShown is how long after its last poll a worker without a task is listed.
	PollerShown = 30 * time.Second
	// maxLeasesCounted limits the scan of leases to the number of slots that a node has.
	maxLeasesCounted = 65_536
)

// List returns the workers of all nodes. A worker that polls several nodes, for example through a load
// balancer, is listed once.
func (w *Service) List(ctx context.Context, req *apiv1.ListWorkersRequest) (*apiv1.ListWorkersResponse, error) {
	all, unreached := w.node.Workers(ctx)
	slices.SortFunc(all, func(a, b node.Worker) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), cmp.Compare(a.Silent, b.Silent), strings.Compare(a.Node, b.Node))
	})
	resp, leases, now := &apiv1.ListWorkersResponse{Unreached: unreached}, w.leases(ctx), time.Now()
	v, _ := w.node.Gate.Stale(ctx)
	loads := v.WorkerLoads()
	var m *apiv1.Worker
	for _, x := range all {
		if x.Polls && x.Silent > PollerShown && leases[x.Name] == 0 {
			continue
		}
		if name := wire.ValidText(x.Name); m == nil || m.Name != name {
			m = &apiv1.Worker{Name: name, Node: x.Node, Polls: x.Polls, Leased: leases[x.Name], Seen: timestamppb.New(now.Add(-x.Silent))}
			m.BusiestStep, m.BusiestStepSlots = wire.ValidText(loads[x.Name].Step), int32(loads[x.Name].Tasks)
			m.Application = v.ApplicationAmong(x.Functions)
			resp.Workers = append(resp.Workers, m)
		}
		for _, q := range x.Queues {
			m.Queues = append(m.Queues, wire.ValidText(string(q)))
		}
		for _, q := range x.BlockedQueues {
			m.BlockedQueues = append(m.BlockedQueues, wire.ValidText(string(q)))
		}
		slices.Sort(m.BlockedQueues)
		m.BlockedQueues, m.BlockedMillis = slices.Compact(m.BlockedQueues), max(m.BlockedMillis, x.Blocked.Milliseconds())
		m.Overdue = max(m.Overdue, int32(x.Overdue))
		m.MayIgnoreNamespace = m.MayIgnoreNamespace || x.NamespaceUnaware != nil && w.node.Gate.ReachesSeveralNamespaces(x.NamespaceUnaware)
		slices.Sort(m.Queues)
		m.Queues, m.Free, m.Rate = slices.Compact(m.Queues), m.Free+int32(x.Free), m.Rate+x.Rate
	}
	if req.GetClashes() {
		resp.Clashes, resp.Conflicts = stepClashes(v, all), nameConflicts(v, all)
		resp.Advice = serviceAdvice(v, all, len(unreached) == 0, fsm.Millis(w.node.Gate.Now()))
	}
	return resp, nil
}

// leases counts the leases in State by worker. A lease outlives its stream and the node that granted it.
func (w *Service) leases(ctx context.Context) map[string]int32 {
	v, _ := w.node.Gate.Stale(ctx)
	held, n := map[string]int32{}, 0
	for l := range v.HeldElsewhere(fsm.NodeID{}, 0) {
		if n++; n > maxLeasesCounted {
			break
		}
		if l.Task.Namespace() == v.Namespace() {
			held[l.Worker]++
		}
	}
	return held
}
