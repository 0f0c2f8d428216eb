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
	// workersWithin bounds the wait for a node's workers: pages ask about once a second.
	workersWithin = time.Second
	// maxWorkers and maxWorkerBytes, of names, bound what a node tells: it has to fit one message.
	maxWorkers     = 2_000
	maxWorkerBytes = 384 << 10
	// nameDigits of an id tell the nodes of a cluster apart.
	nameDigits = 8
)

func nameOf(id fsm.NodeID) string { return id.String()[:nameDigits] }

// overview shows the API what goes on at all nodes.
type overview struct {
	parts *cluster.Parts
	sched *scheduler.Scheduler
}

// newOverview also answers the other nodes from now on.
func newOverview(parts *cluster.Parts, sched *scheduler.Scheduler) overview {
	o := overview{parts, sched}
	parts.Net.Handle(peer.Workers, func(context.Context, fsm.NodeID, []byte) ([]byte, error) { return json.Marshal(o.own()) })
	return o
}

// Activity gives what the cluster did lately.
func (o overview) Activity() (all []transport.Sample) {
	for _, s := range o.parts.Activity.Samples() {
		all = append(all, transport.Sample(s))
	}
	return all
}

// Workers asks all nodes at once. One of an older program turns the question away.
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
			all = append(all, transport.Worker{Name: w.Name, Node: node, Queues: w.Queues, Polls: w.Polls, Free: w.Free, Rate: w.Rate, Silent: w.Silent})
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

// own gives the workers of this node that were seen last.
func (o overview) own() []scheduler.Worker {
	all, size := o.sched.Workers(), 0
	slices.SortFunc(all, func(a, b scheduler.Worker) int {
		return cmp.Or(cmp.Compare(a.Silent, b.Silent), strings.Compare(a.Name, b.Name))
	})
	for i, w := range all {
		size += len(w.Name)
		for _, q := range w.Queues {
			size += len(q)
		}
		if i == maxWorkers || size > maxWorkerBytes {
			return all[:i]
		}
	}
	return all
}
