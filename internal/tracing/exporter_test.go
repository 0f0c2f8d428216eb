package tracing

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	collector "go.opentelemetry.io/proto/slim/otlp/collector/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/fsm"
)

// replicas feeds the exporters of a cluster in virtual time. A span's number is its end time.
type replicas struct {
	t     *testing.T
	nodes []*Exporter

	mu       sync.Mutex
	status   fsm.TracingStatus
	noQuorum bool
	answer   *failure
	requests int
	received []uint64
}

func newReplicas(t *testing.T, nodes int) *replicas {
	r := &replicas{t: t}
	for range nodes {
		x := NewExporter(mustConfig(t, someEndpoint), slog.New(slog.DiscardHandler))
		x.send = r.receive
		r.nodes = append(r.nodes, x)
	}
	return r
}

func (r *replicas) change(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

// apply adds entries with up to 100 spans each.
func (r *replicas) apply(n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for spans := range slices.Chunk(make([]fsm.Span, n), 100) {
		for i := range spans {
			r.status.Made++
			spans[i].End = fsm.Millis(r.status.Made)
		}
		for _, x := range r.nodes {
			x.Observe(spans, r.status)
		}
	}
}

func (r *replicas) Propose(_ context.Context, c *fsm.Command) (fsm.Outcome, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.noQuorum {
		return fsm.Outcome{}, fsm.ErrUnknown
	}
	r.status.Sent = c.Body.(*fsm.MarkSpansSent).Number
	for _, x := range r.nodes {
		x.Observe(nil, r.status)
	}
	return fsm.Outcome{}, nil
}

func (r *replicas) receive(_ context.Context, body []byte) *failure {
	r.mu.Lock()
	defer r.mu.Unlock()
	var request collector.ExportTraceServiceRequest
	if err := proto.Unmarshal(body, &request); err != nil {
		r.t.Error(err)
	}
	if r.requests++; r.answer == nil {
		for _, x := range request.ResourceSpans[0].ScopeSpans[0].Spans {
			r.received = append(r.received, x.EndTimeUnixNano/1e6)
		}
	}
	return r.answer
}

func (r *replicas) lead(node int) (resign func()) {
	ctx, cancel := context.WithCancel(r.t.Context())
	go r.nodes[node].Lead(ctx, "c1", r)
	synctest.Wait()
	return func() { cancel(); synctest.Wait() }
}

// wantReceived waits for a time, and compares the spans since the last call with a range of numbers.
func (r *replicas) wantReceived(after time.Duration, first, count uint64) {
	r.t.Helper()
	time.Sleep(after)
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	got := slices.Sorted(slices.Values(r.received))
	if r.received = nil; uint64(len(got)) != count || count > 0 && (got[0] != first || got[count-1] != first+count-1 || uint64(len(slices.Compact(got))) != count) {
		r.t.Fatalf("got %d spans from %v, want %d from %d", len(got), got[:min(1, len(got))], count, first)
	}
}

// wantMetrics compares sent, waiting, and dropped by overflow, rejection and snapshot.
func (r *replicas) wantMetrics(node int, want ...uint64) {
	r.t.Helper()
	x := r.nodes[node]
	s := x.queue.status()
	if got := []uint64{x.sent.Load(), s.waiting, s.overflowed, x.rejected.Load(), s.skipped}; !slices.Equal(got, want) {
		r.t.Errorf("node %d: got the metrics %v, want %v", node, got, want)
	}
}

func TestLeaderSendsFullBatchesAtOnceAndOthersWithinASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplicas(t, 2)
		defer r.lead(0)()
		r.apply(3)
		r.wantReceived(0, 0, 0)
		r.wantMetrics(1, 0, 3, 0, 0, 0)
		r.wantReceived(sendEvery, 1, 3)
		r.apply(MaxBatch)
		r.wantReceived(0, 4, MaxBatch)
		r.apply(1)
		r.nodes[0].Flush(t.Context())
		r.wantReceived(0, 4+MaxBatch, 1)
		r.change(func() { r.status.Sent = 0 })
		if r.wantReceived(time.Minute, 0, 0); r.status.Sent != 0 {
			t.Error("an idle leader has committed a mark")
		}
		r.wantMetrics(0, MaxBatch+4, 0, 0, 0, 0)
		r.wantMetrics(1, 0, 0, 0, 0, 0)
	})
}

func TestFailoverRepeatsOnlyUnmarkedSpans(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplicas(t, 2)
		r.apply(10)
		resign := r.lead(0)
		r.wantReceived(0, 1, 10)
		r.change(func() { r.noQuorum = true })
		r.apply(5 * MaxUnmarked)
		time.Sleep(time.Minute)
		resign()
		repeated := uint64(len(r.received))
		if r.wantReceived(0, 11, repeated); repeated == 0 || repeated > MaxUnmarked {
			t.Errorf("got %d unmarked spans, want 1 to %d", repeated, MaxUnmarked)
		}
		r.change(func() { r.noQuorum = false })
		defer r.lead(1)()
		r.wantReceived(0, 11, 5*MaxUnmarked)
	})
}

func TestOutageDropsAndCountsTheOldestSpans(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplicas(t, 2)
		r.answer = &failure{err: errors.New("busy"), temporary: true, retryAfter: 30 * time.Second}
		r.apply(1)
		defer r.lead(0)()
		r.apply(MaxQueued + 50)
		r.wantMetrics(0, 0, MaxQueued, 50, 0, 0)
		r.wantMetrics(1, 0, MaxQueued, 0, 0, 0)
		before := time.Now()
		if r.nodes[0].Flush(t.Context()); time.Since(before) > 0 {
			t.Error("a shutdown waits for a receiver that is failing")
		}
		if r.wantReceived(59*time.Second, 0, 0); r.requests != 2 {
			t.Errorf("got %d requests, want 2 that are 30 seconds apart", r.requests)
		}
		if err := r.nodes[0].Check(r.nodes[0].config.Sampling); err == nil || !strings.Contains(err.Error(), "busy") {
			t.Errorf("got %v, want the receiver's error", err)
		}
		r.change(func() { r.answer = nil })
		time.Sleep(2 * time.Second)
		r.change(func() { r.received = slices.DeleteFunc(r.received, func(n uint64) bool { return n == 1 }) }) // it was in flight
		r.wantReceived(0, 52, MaxQueued)
		r.wantMetrics(0, MaxQueued+1, 0, 50, 0, 0)
		if err := r.nodes[0].Check(r.nodes[0].config.Sampling); err != nil {
			t.Errorf("got %v after the outage", err)
		}
	})
}

func TestRejectedSpansAreCountedAndNotRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplicas(t, 1)
		defer r.lead(0)()
		for _, rejected := range []uint64{allSpans, 3} {
			r.change(func() { r.answer = &failure{err: errors.New("no"), rejected: rejected} })
			r.apply(10)
			r.wantReceived(time.Minute, 0, 0)
		}
		if r.wantMetrics(0, 7, 0, 0, 13, 0); r.requests != 2 {
			t.Errorf("got %d requests, want 2", r.requests)
		}
	})
}

func TestLeaderCountsTheSpansThatASnapshotSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplicas(t, 1)
		r.apply(5)
		r.status = fsm.TracingStatus{Made: 30, Sent: 20}
		r.nodes[0].Observe(nil, r.status)
		r.apply(2)
		defer r.lead(0)()
		r.wantReceived(0, 31, 2)
		r.wantMetrics(0, 2, 0, 0, 0, 10)
	})
}
