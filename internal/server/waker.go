package server

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/pawlhq/pawl/builtin"
	"github.com/pawlhq/pawl/builtin/waker"
	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/syncx"
	"github.com/pawlhq/pawl/transport"
)

// wakerInterval is the time between two checks of the demand. It is short compared with a cold start.
const wakerInterval = 100 * time.Millisecond

// wakerService gives the API access to the waker of a call's namespace.
type wakerService struct {
	namespaces *namespaceSet
	parts      *cluster.Parts
}

func (n *Node) newWakerService() wakerService {
	s := wakerService{n.namespaces, n.parts}
	n.parts.Net.Handle(peer.Wakers, s.servePeer)
	return s
}

// Probe calls an endpoint once.
func (s wakerService) Probe(ctx context.Context, build, sink string) error {
	return s.namespaces.get(transport.NamespaceOf(ctx)).waker.Probe(ctx, build, sink)
}

// Reset ends the leader's backoff for a build.
func (s wakerService) Reset(ctx context.Context, build string) error {
	_, err := s.callLeader(ctx, build)
	return err
}

// Statuses returns the leader's status by build.
func (s wakerService) Statuses(ctx context.Context) (all map[string]transport.WakerStatus, err error) {
	response, err := s.callLeader(ctx, "")
	if err == nil {
		err = json.Unmarshal(response, &all)
	}
	return all, err
}

func (s wakerService) callLeader(ctx context.Context, build string) ([]byte, error) {
	reset := []byte(fsm.Scope(transport.NamespaceOf(ctx), build))
	ctx, cancel := context.WithTimeout(ctx, workersWithin)
	defer cancel()
	switch leader := s.parts.Members.Status().Leader; leader {
	case fsm.NodeID{}:
		return nil, fsm.ErrNoLeader
	case s.parts.Node:
		return s.servePeer(ctx, leader, reset)
	default:
		return s.parts.Net.Call(ctx, leader, peer.Wakers, reset)
	}
}

func (s wakerService) servePeer(_ context.Context, _ fsm.NodeID, reset []byte) ([]byte, error) {
	n, build := fsm.Unscope(string(reset))
	w := s.namespaces.get(n).waker
	w.Reset(build)
	return json.Marshal(w.Statuses())
}

func wakerDuty(w *waker.Waker, views reads) builtin.Duty {
	return builtin.Duty{
		Name: "waker", Asked: func(a *fsm.Applied) bool { return a.BuildsChanged },
		Do: func(ctx context.Context, v fsm.View) error { return runWaker(ctx, w, views, v) },
	}
}

// runWaker returns when no build has a waker, so other clusters do not poll.
func runWaker(ctx context.Context, w *waker.Waker, views reads, v fsm.View) error {
	defer w.Update(ctx, nil)
	index, builds := v.Index(), serverlessBuilds(v)
	for len(builds) > 0 && ctx.Err() == nil {
		w.Update(ctx, builds)
		syncx.Sleep(ctx, wakerInterval)
		if v, _ = views.Stale(); v.Index() > index {
			index, builds = v.Index(), serverlessBuilds(v)
		}
	}
	return nil
}

func serverlessBuilds(v fsm.View) (builds []waker.Build) {
	positions := map[string]int{}
	for name, w := range v.BuildWakers() {
		positions[name] = len(builds)
		builds = append(builds, waker.Build{Name: name, Sink: w.Sink, Max: int(w.Max)})
	}
	if len(builds) == 0 {
		return nil
	}
	for d := range v.Demands() {
		if i, ok := positions[d.Build]; ok {
			q := waker.Queue{Name: string(d.Queue), Runnable: d.Runnable, Running: d.Running, Held: d.Held, Delayed: d.Delayed}
			builds[i].Queues = append(builds[i].Queues, q)
		}
	}
	return builds
}

func (n *Node) buildStreams(namespace fsm.Namespace, build string) (streams []waker.Stream) {
	inBuild := func(q fsm.Queue) bool {
		rest, ok := strings.CutPrefix(string(q), fsm.Scope(namespace, build))
		return ok && strings.IndexAny(rest, ":@") == 0
	}
	for _, w := range n.sched.Capacity(inBuild) {
		s := waker.Stream{Worker: w.Name, Free: w.Free}
		for _, q := range fsm.UnscopeAll(namespace, w.Queues) {
			s.Queues = append(s.Queues, string(q))
		}
		streams = append(streams, s)
	}
	return streams
}
