package tracing

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/syncx"
	"github.com/pawlhq/pawl/meter"
)

const (
	// MaxBatch bounds the spans of one request, which then stays far below the 4 MiB that receivers accept.
	MaxBatch = 512
	// MaxUnmarked bounds the spans of one round of concurrent requests, and so the spans that a failover repeats.
	MaxUnmarked = 4 * MaxBatch
	// sendEvery is the longest time that a span waits for its batch to fill.
	sendEvery = time.Second
	// The pause after a failed request doubles from minBackoff to maxBackoff.
	minBackoff, maxBackoff = 250 * time.Millisecond, 5 * time.Second
	// maxRetryAfter bounds the pause that a receiver can ask for.
	maxRetryAfter = time.Minute
	// markTimeout bounds the wait for the commit of a mark.
	markTimeout = 10 * time.Second
	// flushTimeout bounds the delay of a shutdown, which checks the progress every flushPoll.
	flushTimeout, flushPoll = 3 * time.Second, 5 * time.Millisecond
	// warnEvery limits the log messages about a receiver that keeps failing.
	warnEvery = time.Minute
)

// Proposer commits commands.
type Proposer interface {
	// Propose returns when the command is applied.
	Propose(ctx context.Context, c *fsm.Command) (fsm.Outcome, error)
}

// Exporter queues the spans of one node, and sends them while the node is the leader. Its methods are safe for
// concurrent use.
type Exporter struct {
	config Config
	log    *slog.Logger
	// send posts one request. It returns a *failure unless the receiver has accepted every span.
	send       func(ctx context.Context, body []byte) *failure
	disconnect func()
	queue      queue
	wake       chan struct{} // capacity 1

	sent, rejected atomic.Uint64

	mu       sync.Mutex
	problem  *failure // of the last request, or nil
	warnedAt time.Time
}

// NewExporter returns the exporter of a node. If the configuration turns tracing off, it keeps and sends nothing.
func NewExporter(config Config, log *slog.Logger) *Exporter {
	x := &Exporter{config: config, log: log, wake: make(chan struct{}, 1)}
	if config.Sampling.On {
		for _, err := range config.ignored {
			log.Warn("ignored an unsupported tracing setting", "err", err)
		}
		c := newClient(config)
		x.send, x.disconnect = c.send, c.http.CloseIdleConnections
		log.Info("tracing is on", "endpoint", c.endpoint, "sampling", describe(config.Sampling))
	}
	return x
}

// Observe takes the spans of an applied entry and the status after it. After a snapshot it takes only the status.
// It does not block, and it keeps the slice.
func (x *Exporter) Observe(spans []fsm.Span, status fsm.TracingStatus) {
	if x.config.Sampling.On && x.queue.add(spans, status) >= MaxBatch {
		syncx.Notify(x.wake)
	}
}

// Lead sends spans until ctx ends, which must happen with the node's term. Observe must have seen the first entry
// of that term. The resource of the spans names the cluster instead of the node, so all leaders send equal bytes.
func (x *Exporter) Lead(ctx context.Context, cluster string, p Proposer) {
	if !x.config.Sampling.On {
		return
	}
	x.queue.lead(true)
	defer x.queue.lead(false)
	defer x.disconnect()
	defer x.setProblem(nil)
	encoder := newEncoder(x.config, cluster)
	buffer := make([]fsm.Span, 0, MaxUnmarked)
	ticker := time.NewTicker(sendEvery)
	defer ticker.Stop()
	for ctx.Err() == nil {
		spans, mark := x.queue.take(buffer)
		var round sync.WaitGroup
		for batch := range slices.Chunk(spans, MaxBatch) {
			round.Go(func() { x.deliver(ctx, encoder.encode(batch), uint64(len(batch))) })
		}
		round.Wait()
		x.mark(ctx, p, mark)
		select { // a notification from during the round may be outdated
		case <-x.wake:
		default:
		}
		if x.queue.status().untaken < MaxBatch {
			select {
			case <-x.wake:
			case <-ticker.C:
			case <-ctx.Done():
			}
		}
	}
}

// deliver sends a request until the receiver accepts it or rejects it permanently, or until ctx ends.
func (x *Exporter) deliver(ctx context.Context, body []byte, spans uint64) {
	for backoff := minBackoff; ; backoff = min(2*backoff, maxBackoff) {
		f := x.send(ctx, body)
		if f != nil && ctx.Err() != nil {
			return
		}
		x.setProblem(f)
		switch {
		case f == nil:
			x.sent.Add(spans)
			return
		case !f.temporary:
			rejected := min(f.rejected, spans)
			x.rejected.Add(rejected)
			x.sent.Add(spans - rejected)
			return
		case !syncx.Sleep(ctx, max(backoff, min(f.retryAfter, maxRetryAfter))):
			return
		}
	}
}

// mark commits the end of a round. It retries until ctx ends, because the next round must not start without it.
func (x *Exporter) mark(ctx context.Context, p Proposer, number uint64) {
	for number != 0 && ctx.Err() == nil {
		attempt, cancel := context.WithTimeout(ctx, markTimeout)
		_, err := p.Propose(attempt, &fsm.Command{Body: &fsm.MarkSpansSent{Number: number}})
		if cancel(); err == nil {
			return
		}
		x.log.Debug("failed to mark spans as sent", "err", err)
		syncx.Sleep(ctx, minBackoff)
	}
}

// setProblem records the result of a request, and logs failures at a limited rate.
func (x *Exporter) setProblem(f *failure) {
	x.mu.Lock()
	x.problem = f
	warn := f != nil && time.Since(x.warnedAt) >= warnEvery
	if warn {
		x.warnedAt = time.Now()
	}
	x.mu.Unlock()
	if warn {
		x.log.Warn("failed to export spans", "err", f.err, "retrying", f.temporary)
	}
}

func (x *Exporter) lastProblem() *failure {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.problem
}

// Flush sends the spans that are queued at the time of the call, before a shutdown. It returns at once on a
// follower or if the receiver is failing, and otherwise after flushTimeout at the latest.
func (x *Exporter) Flush(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	last := x.queue.status().last
	for {
		if s := x.queue.status(); !s.leading || s.marked >= last || x.lastProblem() != nil {
			return
		}
		if syncx.Notify(x.wake); !syncx.Sleep(ctx, flushPoll) {
			return
		}
	}
}

// Check returns an error if this node has ignored a setting, if its sampling differs from that of the cluster, or if
// its last request failed.
func (x *Exporter) Check(cluster fsm.TracingSettings) error {
	var problems []error
	for _, err := range x.config.ignored {
		problems = append(problems, fmt.Errorf("ignored %w", err))
	}
	if own := x.config.Sampling; own != cluster {
		problems = append(problems, fmt.Errorf("this node is configured with %s, but the cluster runs with %s, and a failover would change that; "+
			"set the same OTEL_ variables on all nodes", describe(own), describe(cluster)))
	}
	if f := x.lastProblem(); f != nil {
		problems = append(problems, fmt.Errorf("the export of spans is failing: %w", f.err))
	}
	return errors.Join(problems...)
}

// Metrics returns the metrics of spans.
func (x *Exporter) Metrics() []meter.Sample {
	s := x.queue.status()
	return []meter.Sample{
		meter.SpansSent.Is(float64(x.sent.Load())),
		meter.SpansWaiting.Is(float64(s.waiting)),
		meter.SpansDropped.Is(float64(s.overflowed), "overflow"),
		meter.SpansDropped.Is(float64(x.rejected.Load()), "rejected"),
		meter.SpansDropped.Is(float64(s.skipped), "snapshot"),
	}
}
