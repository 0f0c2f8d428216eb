package load

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// AtRest reports the cost of idle executions that wait for days.
type AtRest struct {
	Executions int `json:"executions"`
	// Starts per second during the first fifth and the last fifth of the starts.
	FirstStarts float64 `json:"first_starts_per_second"`
	LastStarts  float64 `json:"last_starts_per_second"`
	// MemoryMB is a node's memory with all executions idle; BareMB is its memory with none.
	MemoryMB float64 `json:"memory_mb"`
	BareMB   float64 `json:"bare_memory_mb"`
	// HeldP99 and HeldMax are the latencies of single starts while the executions become idle. During that time the
	// nodes compact executions, take a snapshot and collect garbage.
	HeldP99 float64 `json:"start_p99_ms"`
	HeldMax float64 `json:"start_max_ms"`
	// ReadySeconds is the time from the restart of all killed nodes until all of them serve again.
	ReadySeconds float64 `json:"ready_seconds"`
	AgainMB      float64 `json:"memory_again_mb"` // memory after the restart
}

const (
	// handedOver is the maximum number of starts in flight.
	handedOver = 5_000
	// Memory is stable when it has not changed for calm. longestRest limits the wait for that.
	calm        = 45 * time.Second
	longestRest = 2 * time.Minute
	probeEvery  = 20 * time.Millisecond
)

// atRest starts executions that wait, and kills and restarts all nodes once the executions are idle.
func (b *Bench) atRest(ctx context.Context, out *Figures) error {
	if b.Waiting == 0 {
		return nil
	}
	fmt.Fprintf(b.Talk, "%d waiting executions, after %d that finish\n", b.Waiting, b.Ended)
	if err := b.handOver(ctx, b.Ended, "bench_noop", nil); err != nil {
		return err
	}
	r := AtRest{Executions: b.Waiting, BareMB: megabytes(b.resident())}
	// Garbage from earlier loads must not count as memory of the waiting executions.
	if b.Ended > 0 || len(out.Loads)+len(out.REST)+len(out.Soak) > 0 {
		r.BareMB = megabytes(b.stableMemory(ctx))
	}
	fifth := b.Waiting / 5
	var err error
	if r.FirstStarts, err = b.starts(ctx, fifth); err != nil {
		return err
	}
	if _, err = b.starts(ctx, b.Waiting-2*fifth); err != nil {
		return err
	}
	if r.LastStarts, err = b.starts(ctx, fifth); err != nil {
		return err
	}
	probing, stop := context.WithCancel(ctx)
	probed := make(chan error)
	go func() { probed <- b.probe(probing, &r) }()
	r.MemoryMB = megabytes(b.stableMemory(ctx))
	stop()
	if err := <-probed; err != nil {
		return err
	}
	out.BytesPerWaiting = int64((r.MemoryMB - r.BareMB) * 1e6 / float64(b.Waiting))
	for _, p := range b.Fleet.Nodes {
		p.Kill()
	}
	began := time.Now()
	for _, p := range b.Fleet.Nodes {
		if err := p.Start(); err != nil {
			return err
		}
	}
	for _, p := range b.Fleet.Nodes {
		if err := p.Ready(ctx); err != nil {
			return err
		}
	}
	r.ReadySeconds = time.Since(began).Seconds()
	r.AgainMB = megabytes(b.stableMemory(ctx))
	out.AtRest = &r
	return nil
}

// probe starts an execution every probeEvery and reads it, until ctx ends.
func (b *Bench) probe(ctx context.Context, r *AtRest) error {
	var took []time.Duration
	for ; ctx.Err() == nil; wait(ctx, probeEvery) {
		began := time.Now()
		res, err := b.client.Executions().Start(ctx, &apiv1.StartExecutionRequest{Name: "bench_noop"})
		if took = append(took, time.Since(began)); err == nil {
			_, err = b.client.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: res.ExecutionId})
		}
		if err != nil && ctx.Err() == nil {
			return err
		}
	}
	slices.Sort(took)
	r.HeldP99, r.HeldMax = quantile(took, 0.99), quantile(took, 1)
	return nil
}

func megabytes(n int64) float64 { return float64(n) / 1e6 }

// starts starts n waiting executions and returns the starts per second.
func (b *Bench) starts(ctx context.Context, n int) (float64, error) {
	began := time.Now()
	err := b.handOver(ctx, n, "bench_wait", input())
	return float64(n) / time.Since(began).Seconds(), err
}

// handOver starts executions and waits until all have begun.
func (b *Bench) handOver(ctx context.Context, n int, name string, input []byte) error {
	return b.handOverEach(ctx, n, name, func(int) []byte { return input })
}

// handOverEach is like handOver, with a separate input for each execution.
func (b *Bench) handOverEach(ctx context.Context, n int, name string, input func(i int) []byte) error {
	s, err := b.client.Session(ctx)
	if err != nil {
		return err
	}
	under := make([]*pawl.Pending, 0, handedOver)
	for i := 0; i < n && err == nil; i++ {
		if len(under) == handedOver {
			half := handedOver / 2
			err = started(ctx, under[:half])
			under = append(under[:0], under[half:]...)
		}
		if err == nil {
			var p *pawl.Pending
			p, err = s.HandOver(ctx, name, 0, input(i))
			under = append(under, p)
		}
	}
	if err == nil {
		err = started(ctx, under)
	}
	return errors.Join(err, s.Close(ctx))
}

func started(ctx context.Context, pending []*pawl.Pending) error {
	for _, p := range pending {
		if _, err := p.Started(ctx); err != nil {
			return err
		}
	}
	return nil
}

// stableMemory waits until the memory of a node is stable, and returns it.
func (b *Bench) stableMemory(ctx context.Context) int64 {
	last := b.resident()
	for began, moved := time.Now(), time.Now(); time.Since(moved) < b.shortened(calm) && time.Since(began) < longestRest && ctx.Err() == nil; wait(ctx, time.Second) {
		if now := b.resident(); max(now-last, last-now) > last/20 {
			last, moved = now, time.Now()
		}
	}
	return b.resident()
}
