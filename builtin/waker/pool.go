package waker

import (
	"context"
	"errors"
	"strings"
	"time"
)

const (
	// coldStartTime is how long a pool waits for a new worker to connect before it grows again.
	coldStartTime = 10 * time.Second
	// maxDisconnected is how long a request may use a place in the pool without a connected worker.
	maxDisconnected = time.Minute
	// The delays after a failure, and between wakes for held tasks, double up to maxDelay.
	firstRetryDelay = time.Second
	firstHeldDelay  = 5 * time.Second
	maxDelay        = 5 * time.Minute

	noProgress = "its invocations complete no task; check for stalled functions, and read the handler's log"
)

var errNoWorker = errors.New("the endpoint has neither responded nor connected a worker for a minute; check the platform's logs")

// pool decides when to invoke one build.
type pool struct {
	open      map[string]*invocation // by id
	inherited int                    // connected invocations without an open request, such as those of the previous leader
	served    map[string]bool        // the queues that invocations have served
	tasks     int                    // the build's tasks at the last update
	failure   failure
	held      backoff
}

// invocation is one open request.
type invocation struct {
	id            string
	cancel        context.CancelCauseFunc
	started, seen time.Time // seen is when its worker was last connected, or else started
	connected     bool
	starved       int // the tasks that caused it; 0 if it is for held tasks
}

type backoff struct {
	delay time.Duration
	until time.Time
}

func (b *backoff) extend(first time.Duration, now time.Time) {
	b.delay = min(max(2*b.delay, first), maxDelay)
	b.until = now.Add(b.delay)
}

// failure is the backoff after invocations that failed or made no progress.
type failure struct {
	backoff
	at      time.Time
	problem string
	// If reachable is set, the cause may be a single task, such as a stalled function. That must not delay other
	// work, so the backoff ends when the build has more tasks, or more starved tasks, than these.
	reachable      bool
	tasks, starved int
}

// blocksGrowth reports whether an invocation has failed before it connected, and no later one has connected. The pool
// then starts one at a time, because concurrent starts on an overloaded instance can all miss their connection timeout.
func (f *failure) blocksGrowth() bool { return f.problem != "" && !f.reachable }

// demand sums the tasks of a build. starved and held count only the queues without a free slot.
type demand struct{ starved, held, running, tasks int }

func (p *pool) size() int { return len(p.open) + p.inherited }

// plan adds and returns the invocations to start.
func (p *pool) plan(b Build, streams []Stream, now time.Time) (added []*invocation) {
	starting := p.observe(streams, now)
	d := p.measure(b, streams)
	p.updateBackoffs(d, now)
	n, size := 0, p.size()
	switch {
	case starting || now.Before(p.failure.until):
	case d.starved > 0 && p.failure.blocksGrowth():
		n = min(1, b.Max-size)
	case d.starved > 0:
		perInvocation := max(d.running/max(size, 1), 1)
		n = min((d.starved+perInvocation-1)/perInvocation, max(size, 1), b.Max-size)
	case d.held > 0 && size == 0 && !now.Before(p.held.until):
		// A shared limit reserves permits only for queues with a worker, so other queues could starve this build.
		n = 1
		p.held.extend(firstHeldDelay, now)
	}
	for range n {
		in := &invocation{id: newID(), started: now, seen: now, starved: d.starved}
		p.open[in.id] = in
		added = append(added, in)
	}
	return added
}

// observe matches the connected workers with the open requests, and reports whether one is still starting.
func (p *pool) observe(streams []Stream, now time.Time) (starting bool) {
	inherited := map[string]bool{}
	for _, s := range streams {
		if !strings.HasPrefix(s.Worker, idPrefix) {
			continue
		}
		for _, q := range s.Queues {
			p.served[q] = true
		}
		id, _, _ := strings.Cut(s.Worker, "/")
		if in := p.open[id]; in == nil {
			inherited[id] = true
		} else if in.connected, in.seen = true, now; !p.failure.reachable && in.started.After(p.failure.at) {
			p.failure = failure{}
		}
	}
	p.inherited = len(inherited)
	for _, in := range p.open {
		starting = starting || !in.connected && (now.Sub(in.started) < coldStartTime || p.failure.blocksGrowth())
		if now.Sub(in.seen) > maxDisconnected {
			in.cancel(errNoWorker)
		}
	}
	return starting
}

func (p *pool) measure(b Build, streams []Stream) (d demand) {
	free := map[string]int{}
	for _, s := range streams {
		for _, q := range s.Queues {
			free[q] += s.Free
		}
	}
	for _, q := range b.Queues {
		d.running += q.Running
		d.tasks += q.Runnable + q.Running + q.Held + q.Delayed
		switch {
		case free[q.Name] > 0:
		case len(p.served) > 0 && !p.served[q.Name]: // The queue needs other workers, unless the endpoint has changed.
			d.held += q.Runnable
		default:
			d.starved += q.Runnable
			d.held += q.Held
		}
	}
	return d
}

func (p *pool) updateBackoffs(d demand, now time.Time) {
	f := &p.failure
	switch {
	case !f.reachable:
	case d.tasks == 0 && (f.problem == "" || f.problem == noProgress):
		*f = failure{}
	case d.tasks > f.tasks || d.starved > f.starved:
		f.until = time.Time{}
	}
	p.tasks, f.tasks = d.tasks, min(f.tasks, d.tasks)
	switch {
	case d.tasks == 0:
		p.held = backoff{}
	case d.held > 0 && p.held.delay == 0:
		p.held.extend(firstHeldDelay, now)
	}
}

// finish records the outcome of an invocation.
func (p *pool) finish(in *invocation, progress bool, err error, now time.Time) {
	delete(p.open, in.id)
	f := &p.failure
	switch {
	case progress && in.starved == 0:
		*f, p.held = failure{}, backoff{}
	case progress:
		*f = failure{}
	case err == nil && in.starved == 0: // The tasks are still held.
	case !in.started.After(f.at): // Invocations that fail together count once.
	default:
		if f.problem = ""; err != nil {
			f.problem = err.Error()
		} else if f.reachable { // One empty invocation is normal, because another worker may have been faster.
			f.problem = noProgress
		}
		f.at, f.reachable, f.tasks, f.starved = now, err == nil || in.connected, p.tasks, max(f.starved, in.starved)
		f.extend(firstRetryDelay, now)
	}
}
