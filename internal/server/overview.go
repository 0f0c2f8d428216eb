package server

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/scheduler"
	"github.com/pawlhq/pawl/transport"
)

const (
	// workersWithin is the timeout for listing a node's workers. Console pages poll about once a second.
	workersWithin = time.Second
	// maxWorkers and maxWorkerBytes, which counts names, limit a node's worker list so that it fits one message.
	maxWorkers     = 2_000
	maxWorkerBytes = 384 << 10
	// nameDigits is the length of the id prefix that distinguishes the nodes of a cluster.
	nameDigits = 8
)

func nameOf(id fsm.NodeID) string { return id.String()[:nameDigits] }

// overview provides the API with the activity and the workers of all nodes.
type overview struct {
	parts *cluster.Parts
	sched *scheduler.Scheduler
}

// newOverview returns an overview, and registers the handler for requests from other nodes.
func newOverview(parts *cluster.Parts, sched *scheduler.Scheduler) overview {
	o := overview{parts, sched}
	parts.Net.Handle(peer.Workers, func(context.Context, fsm.NodeID, []byte) ([]byte, error) { return json.Marshal(o.own()) })
	return o
}

// Activity returns the cluster's recent activity.
func (o overview) Activity() (all []transport.Sample) {
	for _, s := range o.parts.Activity.Samples() {
		all = append(all, transport.Sample(s))
	}
	return all
}

// Workers queries all nodes concurrently. A node with an older version rejects the request.
func (o overview) Workers(ctx context.Context) (all []transport.Worker, unreached []string) {
	ctx, cancel := context.WithTimeout(ctx, workersWithin)
	defer cancel()
	members := o.parts.Members.Status().Members
	told, errs := make([][]scheduler.Worker, len(members)), make([]error, len(members))
	var asking sync.WaitGroup
	for i, m := range members {
		asking.Go(func() { told[i], errs[i] = o.ask(ctx, m.ID) })
	}
	asking.Wait()
	for i, m := range members {
		node := nameOf(m.ID)
		if errs[i] != nil {
			unreached = append(unreached, node)
			continue
		}
		for _, w := range told[i] {
			all = append(all, transport.Worker{Namespace: w.Namespace, Name: w.Name, Node: node, Queues: w.Queues, Polls: w.Polls, Free: w.Free, Rate: w.Rate, Silent: w.Silent,
				Blocked: w.Blocked, BlockedQueues: w.BlockedQueues, Overdue: w.Overdue, Functions: w.Functions, Shared: w.Shared, NamespaceUnaware: w.NamespaceUnaware})
		}
	}
	return all, unreached
}

func (o overview) ask(ctx context.Context, id fsm.NodeID) (all []scheduler.Worker, err error) {
	if id == o.parts.Node {
		return o.own(), nil
	}
	b, err := o.parts.Net.Call(ctx, id, peer.Workers, nil)
	if err == nil {
		err = json.Unmarshal(b, &all)
	}
	return all, err
}

// own returns this node's most recently seen workers.
func (o overview) own() []scheduler.Worker {
	all, size := o.sched.Workers(), 0
	slices.SortFunc(all, func(a, b scheduler.Worker) int {
		return cmp.Or(cmp.Compare(a.Silent, b.Silent), strings.Compare(a.Name, b.Name))
	})
	for i, w := range all {
		size += len(w.Name) + 8*len(w.Functions)
		for _, q := range slices.Concat(w.Queues, w.Shared, w.BlockedQueues) {
			size += len(q)
		}
		if i == maxWorkers || size > maxWorkerBytes {
			return all[:i]
		}
	}
	return all
}
