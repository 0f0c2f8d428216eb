package load

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

// betweenKills is how long the cluster is whole before the next leader is killed.
const betweenKills = time.Second

// gapWriters is the number of clients that start executions while leaders are killed.
const gapWriters = 8

// gaps kills leaders under load and measures how long nothing is acknowledged.
func (b *Bench) gaps(ctx context.Context, out *Figures) error {
	if b.Kills == 0 {
		return nil
	}
	fmt.Fprintf(b.Talk, "killing %d leaders\n", b.Kills)
	gaps, err := b.killLeaders(ctx, b.Kills)
	out.Kills, out.GapP50, out.GapMax = len(gaps), quantile(gaps, 0.5), quantile(gaps, 1)
	return err
}

// killLeaders kills and restarts the leader several times, and returns the sorted failover times.
func (b *Bench) killLeaders(ctx context.Context, kills int) ([]time.Duration, error) {
	writing, stop := context.WithCancel(ctx)
	defer stop()
	acks := make(chan ack, 1024)
	var wg sync.WaitGroup
	for range gapWriters {
		wg.Go(func() { b.write(writing, acks) })
	}
	var gaps []time.Duration
	var err error
	for k := 0; k < kills && err == nil; k++ {
		var gap time.Duration
		if gap, err = b.gap(ctx, acks); err == nil {
			gaps = append(gaps, gap)
			fmt.Fprintf(b.Talk, "  %d ms\n", gap.Milliseconds())
		}
	}
	stop()
	go func() { wg.Wait(); close(acks) }()
	for range acks { // so that nobody waits to tell one
	}
	slices.Sort(gaps)
	return gaps, err
}

// ack is one acknowledged start.
type ack struct{ asked, told time.Time }

func (b *Bench) write(ctx context.Context, acks chan<- ack) {
	for ctx.Err() == nil {
		asked := time.Now()
		_, err := pawl.Definition[json.RawMessage, json.RawMessage]{Name: "bench_noop"}.Start(ctx, b.client, json.RawMessage("{}"))
		if err != nil {
			continue
		}
		select {
		case acks <- ack{asked: asked, told: time.Now()}:
		case <-ctx.Done():
		}
	}
}

func (b *Bench) gap(ctx context.Context, acks <-chan ack) (time.Duration, error) {
	p, err := b.Fleet.Leader(ctx)
	if err != nil {
		return 0, err
	}
	killed := time.Now()
	p.Kill()
	var gap time.Duration
	for gap == 0 {
		select {
		case a := <-acks:
			if a.asked.After(killed) {
				gap = a.told.Sub(killed)
			}
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
	if err := p.Start(); err != nil {
		return 0, err
	}
	ready := make(chan error, 1)
	go func() {
		err := p.Ready(ctx)
		wait(ctx, betweenKills)
		ready <- err
	}()
	for {
		select {
		case <-acks:
		case err := <-ready:
			return gap, err
		}
	}
}
