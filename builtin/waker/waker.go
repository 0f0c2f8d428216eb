// Package waker starts serverless workers. The leader sends an HTTP request to a build's endpoint when the build has
// runnable tasks and no free slot, and the request stays open while the worker runs.
//
// The package stores nothing in State. A lost request only delays work, and a repeated one finds none.
// docs/internals/protocol.md specifies the request.
package waker

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"
)

// maxRequestTime limits a request that no leader supervises. It exceeds the longest timeout of the common platforms.
const maxRequestTime = 65 * time.Minute

// Build holds the settings and the current demand of a build that has a waker.
type Build struct {
	Name, Sink string
	Max        int // concurrent invocations
	Queues     []Queue
}

// Queue counts the tasks of one queue. Held tasks wait for a limit or a policy.
type Queue struct {
	Name                             string
	Runnable, Running, Held, Delayed int
}

// Stream is a connection of a worker.
type Stream struct {
	Worker string
	Queues []string
	Free   int // slots
}

// Status describes the invocations of one build.
type Status struct {
	Invocations int
	Problem     string    // the reason for the backoff, or ""
	RetryAt     time.Time // the end of the backoff, if there is a problem
}

// Config holds the dependencies of a Waker.
type Config struct {
	// Namespace is the name of the namespace that owns the builds.
	Namespace string
	// Invoke sends a signed request, and returns the status and the body of the response.
	Invoke func(ctx context.Context, sink, id string, body []byte) (int, []byte, error)
	// Streams returns the connections of a build's workers on all nodes.
	Streams func(build string) []Stream
	Log     *slog.Logger
}

// Waker manages the invocations of all builds. It is safe for concurrent use.
type Waker struct {
	config   Config
	requests sync.WaitGroup

	mu    sync.Mutex
	pools map[string]*pool
	open  map[*invocation]struct{} // includes the requests of deleted pools
}

// New returns a Waker that does nothing until Update.
func New(config Config) *Waker {
	return &Waker{config: config, open: map[*invocation]struct{}{}}
}

// Update starts the invocations that the builds need, and does not block. The leader calls it periodically, and with
// no builds when it resigns. Requests outlive both ctx and their build's entry, because some platforms kill an
// invocation whose client disconnects.
func (w *Waker) Update(ctx context.Context, builds []Build) {
	streams := make([][]Stream, len(builds))
	for i, b := range builds {
		streams[i] = w.config.Streams(b.Name)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	previous := w.pools
	w.pools = make(map[string]*pool, len(builds))
	for i, b := range builds {
		p := previous[b.Name]
		if p == nil {
			p = &pool{open: map[string]*invocation{}, served: map[string]bool{}}
		}
		w.pools[b.Name] = p
		for _, in := range p.plan(b, streams[i], time.Now()) {
			w.startLocked(context.WithoutCancel(ctx), b, p, in)
		}
	}
}

// Reset ends the backoff of a build, after an operator has verified its endpoint.
func (w *Waker) Reset(build string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if p := w.pools[build]; p != nil {
		p.failure, p.held = failure{}, backoff{}
		clear(p.served)
	}
}

// Statuses returns the status of each build of the last Update.
func (w *Waker) Statuses() map[string]Status {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := make(map[string]Status, len(w.pools))
	for name, p := range w.pools {
		all[name] = Status{Invocations: p.size(), Problem: p.failure.problem, RetryAt: p.failure.until}
	}
	return all
}

// Close cancels all requests and waits for them. No Update may follow.
func (w *Waker) Close() {
	w.mu.Lock()
	for in := range w.open {
		in.cancel(nil)
	}
	w.mu.Unlock()
	w.requests.Wait()
}

func (w *Waker) startLocked(ctx context.Context, b Build, p *pool, in *invocation) {
	ctx, in.cancel = context.WithCancelCause(ctx)
	w.open[in] = struct{}{}
	w.requests.Go(func() {
		defer in.cancel(nil)
		ctx, cancel := context.WithTimeout(ctx, maxRequestTime)
		defer cancel()
		progress, err := w.send(ctx, b.Sink, in.id, request{Build: b.Name})
		if err != nil && ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		w.mu.Lock()
		if in.connected {
			err = explainExit(err)
		}
		delete(w.open, in)
		p.finish(in, progress, err, time.Now())
		w.mu.Unlock()
		if err != nil && !errors.Is(err, context.Canceled) {
			w.config.Log.Warn("failed to wake a build", "build", b.Name, "err", err)
		}
	})
}
