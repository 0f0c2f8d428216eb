package sim

import (
	"context"
	"fmt"
	"slices"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// worker gets tasks from a node by polls or over a stream, works on each for a while and reports the result. It may
// die, or freeze until its leases have expired and then continue as if nothing had happened.
type worker struct {
	w      *world
	name   string
	queues []fsm.Queue
	stream bool
	number uint64 // number of its latest stream
	credit int
	frozen time.Duration // frozen until this time
	dead   bool
	at     *parked
	leases []fsm.Leased // tasks in progress
}

// parked is an open poll or stream. It does not survive a restart of its node.
type parked struct {
	worker *worker
	id     fsm.StreamID
	leased <-chan fsm.Leased
	cancel context.CancelFunc
	left   bool // cancelled; only leases in flight still arrive
}

func (w *world) hire(i int) {
	all := []fsm.Queue{"t0", "t1", "t2", "t3"}
	w.r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	k := &worker{w: w, name: fmt.Sprintf("w%d", i), stream: w.sc.streams && i%3 == 0, credit: 1 + w.r.IntN(3)}
	k.queues = slices.Clone(all[:1+w.r.IntN(len(all))])
	if i < len(all) { // each queue has a worker
		if q := fsm.Queue(fmt.Sprintf("t%d", i)); !slices.Contains(k.queues, q) {
			k.queues = append(k.queues, q)
		}
	}
	if w.sc.hasFunctions() {
		all, k.queues = append(all, sagaQueue), append(k.queues, sagaQueue)
	}
	if i == 0 { // the domain's queues also have a worker
		for _, q := range all {
			k.queues = append(k.queues, "d:"+q)
		}
	}
	w.workers = append(w.workers, k)
	w.after(w.between(0, 100*time.Millisecond), k.ask)
}

// again reconnects after a connection has ended.
func (k *worker) again() {
	if k.at != nil {
		k.at = nil
		k.ask()
	}
}

// ask opens a poll, or a stream, at some node.
func (k *worker) ask() {
	w := k.w
	if k.dead || k.at != nil {
		return
	}
	n := w.nodes[w.r.IntN(len(w.nodes))]
	if !n.up || w.now < k.frozen {
		w.after(max(k.frozen-w.now, w.between(20*time.Millisecond, 200*time.Millisecond)), k.ask)
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	spec := fsm.SlotSpec{Worker: k.name, Queues: k.queues, Credit: k.credit, Once: !k.stream, Lease: k.leaseRequest()}
	if k.stream {
		k.number++
		spec.Number = k.number
	}
	id, leased, err := n.sched.Park(ctx, spec)
	if err != nil {
		w.fail("a worker is turned away: %v", err)
	}
	p := &parked{worker: k, id: id, leased: leased, cancel: cancel}
	k.at = p
	n.parked = append(n.parked, p)
	n.wake()
	if k.stream {
		n.streams++
		k.claim(n, p, w.ledger.top)
		return
	}
	w.after(w.between(time.Second, 3*time.Second), func() { n.leave(p) })
}

func (k *worker) leaseRequest() fsm.LeaseRequest {
	if k.stream && k.w.sc.hasFunctions() {
		return fsm.LeaseRequest{Millis: fsm.MinShortLease, Overrides: true}
	}
	return fsm.LeaseRequest{}
}

// claim reports the leases that a worker holds from earlier streams. It first waits until the node has applied all
// entries that were committed when the stream began.
func (k *worker) claim(n *node, p *parked, index int) {
	switch {
	case k.at != p || p.left || !n.up:
	case n.applied < index:
		k.w.after(20*time.Millisecond, func() { k.claim(n, p, index) })
	default:
		held := []fsm.Lease{}
		for _, l := range k.leases {
			held = append(held, l.Lease)
		}
		n.sched.Held(map[fsm.StreamID][]fsm.Lease{p.id: held}, n.state.View())
		n.wake()
	}
}

// leave ends a poll that has timed out, or a stream whose worker is gone.
func (n *node) leave(p *parked) {
	if !p.left && slices.Contains(n.parked, p) {
		p.left = true
		p.cancel()
		synctest.Wait()
		n.wake()
		n.w.after(250*time.Millisecond, n.wake)
	}
}

// collect receives the leases that the scheduler has dispatched to the workers of this node.
func (n *node) collect() {
	if n.streams > 0 {
		synctest.Wait()
	}
	for i := 0; i < len(n.parked); i++ {
		p := n.parked[i]
		for more := true; more; {
			select {
			case l, ok := <-p.leased:
				if ok {
					n.pass(p, l)
					if n.streams > 0 {
						synctest.Wait()
					}
					continue
				}
				p.cancel()
				n.parked = slices.Delete(n.parked, i, i+1)
				i--
				if p.worker.stream {
					n.streams--
				}
				if p.worker.at == p {
					n.w.after(n.w.between(0, 5*time.Millisecond), p.worker.again)
				}
			default:
			}
			more = false
		}
	}
}

// pass delivers a lease to its worker. If the lease is lost in transit on a stream, the stream ends.
func (n *node) pass(p *parked, l fsm.Leased) {
	w, k := n.w, p.worker
	w.ledger.delivered(n, l, k)
	if w.noisy > 0 && w.oneIn(20) {
		if k.stream {
			w.after(w.between(0, time.Second), func() { n.leave(p) })
		}
		return
	}
	w.after(w.between(100*time.Microsecond, time.Millisecond), func() {
		if k.dead {
			return
		}
		if k.leases = append(k.leases, l); l.Definition == saga && l.Ref == "$function" {
			(&loadedFunction{k: k, lease: l, index: l.Index, unload: func() { k.release(l, n, p) }}).replay()
			return
		}
		k.work(l, w.between(0, k.longest(l)), n, p)
	})
}

// longest returns the maximum duration of a task. Some tasks outlast their response timeout.
func (k *worker) longest(l fsm.Leased) time.Duration {
	if k.w.oneIn(10) {
		return 2 * time.Duration(l.ResponseMillis) * time.Millisecond
	}
	return 20 * time.Millisecond
}

// work runs a task and sends heartbeats.
func (k *worker) work(l fsm.Leased, rest time.Duration, n *node, p *parked) {
	const sign = 300 * time.Millisecond
	if rest > sign {
		k.w.after(sign, func() {
			if k.dead {
				return
			}
			if k.w.now >= k.frozen && n.up && slices.Contains(n.parked, p) || k.w.now >= k.frozen && !k.stream && n.up {
				// If the lease has expired, the heartbeat is rejected, and so is the result later.
				_ = n.sched.Extend(context.Background(), l.Task, l.Lease)
				n.wake()
			}
			k.work(l, rest-sign, n, p)
		})
		return
	}
	k.w.after(rest, func() { k.finish(l, n, p) })
}

// finish reports the result of a task, and retries until it gets a response.
func (k *worker) finish(l fsm.Leased, n *node, p *parked) {
	if k.dead {
		return
	}
	if k.w.now < k.frozen {
		k.w.after(k.frozen-k.w.now, func() { k.finish(l, n, p) })
		return
	}
	k.release(l, n, p)
	w := k.w
	switch x := w.r.IntN(30); {
	case x == 0 && w.faults > 0:
		w.request(&fsm.Command{Body: &fsm.FailTask{Task: l.Task, Lease: l.Lease, Reason: "no"}}, func(fsm.Result) bool { return true })
	case x == 1: // returns the task for a later callback
		w.request(&fsm.Command{Body: &fsm.ProgressTask{Task: l.Task, Lease: l.Lease, CallbackSeconds: int32(w.r.IntN(2))}}, func(fsm.Result) bool { return true })
	case x == 2 && w.faults > 0: // drops the task without a report
	default:
		out := fmt.Appendf(nil, `{"by":%d}`, l.Lease)
		w.request(&fsm.Command{Body: &fsm.CompleteTask{Task: l.Task, Lease: l.Lease, Output: out}}, func(r fsm.Result) bool {
			if r.Rejection == nil {
				w.ledger.completed(l)
			} else if r.Rejection.Code != fsm.StaleLease {
				w.fail("a report is refused: %v", r.Rejection)
			}
			return true
		})
	}
}

// release frees the slot of a task.
func (k *worker) release(l fsm.Leased, n *node, p *parked) {
	k.leases = slices.DeleteFunc(k.leases, func(o fsm.Leased) bool { return o.Lease == l.Lease })
	if k.stream && n.up && slices.Contains(n.parked, p) {
		n.sched.Credit(p.id, 1)
		n.wake()
	}
}

// die ends a worker; its node notices soon.
func (k *worker) die() {
	k.dead = true
	p := k.at
	if p == nil {
		return
	}
	k.w.after(k.w.between(0, time.Second), func() {
		for _, n := range k.w.nodes {
			if n.up {
				n.leave(p)
			}
		}
	})
}
