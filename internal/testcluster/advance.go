package testcluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

const (
	// quietPolls is the number of consecutive polls without a new entry after which Advance stops waiting
	// for workers. They take 250 ms, and longer on a busy machine, where workers are also slower.
	quietPolls = 80
	// maxWorkerWait bounds that wait if entries keep arriving.
	maxWorkerWait = 5 * time.Second
	// reconnectTime is the real time that a worker gets to replace a broken stream before it counts as dead.
	reconnectTime = 2 * time.Second
)

// Advance is like Skip, but waits only briefly for busy workers, so their tasks can time out.
// Timeout applies to each request to the cluster, and not to the whole call.
func (s Skipper) Advance(ctx context.Context, d time.Duration) error {
	a := advance{Skipper: s, dead: map[string]bool{}}
	if _, err := a.tick(ctx); err != nil { // Later Views include the executions that were just started.
		return err
	}
	v, err := a.awaitWorkers(ctx)
	if err != nil {
		return err
	}
	a.target = v.Time() + fsm.Millis(d.Milliseconds())
	if d%time.Millisecond > 0 {
		a.target++
	}
	if v, err = a.renewShortLeases(ctx, v); err != nil {
		return err
	}
	return s.stepTo(v, a.target, func(due fsm.Millis) (fsm.View, error) {
		v, err := a.tick(ctx)
		if err == nil && due != 0 && v.Time() >= due {
			v, err = a.awaitWorkers(ctx)
		}
		if err != nil {
			return v, err
		}
		return a.renewShortLeases(ctx, v)
	})
}

// advance is the state of one call of Advance.
type advance struct {
	Skipper
	target fsm.Millis
	dead   map[string]bool // workers that did not reconnect
}

func (a advance) tick(ctx context.Context) (fsm.View, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	return a.Cluster.tick(ctx, a.Client)
}

// awaitWorkers waits until the workers are idle or make no progress, and returns a current View.
func (a advance) awaitWorkers(ctx context.Context) (fsm.View, error) {
	waiting, cancel := context.WithTimeout(ctx, maxWorkerWait)
	defer cancel()
	index, unchanged := uint64(0), 0
	poll(waiting, func() bool {
		v := a.Cluster.View()
		if unchanged++; v.Index() != index {
			index, unchanged = v.Index(), 0
		}
		busy := v.More()
		for q := range v.Queues() {
			busy = busy || q.Leased > 0 || q.Ready > 0 && !q.Paused
		}
		return !busy || unchanged >= quietPolls
	})
	return a.tick(ctx)
}

// renewShortLeases extends the short leases of live workers past the target, and returns a current View.
// Workers renew their leases in real time, so the next jump would otherwise expire them.
func (a advance) renewShortLeases(ctx context.Context, v fsm.View) (fsm.View, error) {
	if reached(v, a.target) {
		return v, nil
	}
	renewing, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	found := false
	if !poll(renewing, func() bool {
		n := a.Cluster.Newest()
		if n == nil {
			return false
		}
		leases := a.liveLeases(ctx, n.View())
		found = found || len(leases) > 0
		return len(leases) == 0 || n.PostponeShortLeases(renewing, leases, a.target) == nil
	}) {
		return v, errors.New("the cluster does not accept lease renewals")
	}
	if found {
		return a.tick(ctx)
	}
	return v, nil
}

func (a advance) liveLeases(ctx context.Context, v fsm.View) (leases []fsm.Extension) {
	ctx, cancel := context.WithTimeout(ctx, reconnectTime)
	defer cancel()
	for l := range v.ShortLeases(a.target) {
		connected := func() bool { return a.connected(l.Worker) }
		if connected() || !a.dead[l.Worker] && poll(ctx, connected) {
			leases = append(leases, fsm.Extension{Task: l.Task, Lease: l.Lease})
		} else {
			a.dead[l.Worker] = true
		}
	}
	return leases
}

// connected reports whether a worker has a stream to any node.
func (a advance) connected(worker string) bool {
	return slices.ContainsFunc(a.Cluster.Nodes, func(n *Node) bool {
		s := n.Server()
		return s != nil && slices.Contains(s.StreamWorkers(), worker)
	})
}
