package cluster

import (
	"context"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

const (
	// packStep bounds the table lookups of one step, which blocks entries, to about a millisecond.
	packStep = 4096
	// packPause is the pause between two steps, and packEvery is the interval between checks for new work.
	packPause = 2 * time.Millisecond
	packEvery = time.Second
	// indexShare is the fraction of time spent on applying entries above which search indexing pauses.
	indexShare = 0.2
)

// pack compacts the idle data of State in memory, until ctx ends.
func (r *Replica) pack(ctx context.Context) {
	next := time.NewTimer(packEvery)
	defer next.Stop()
	var load applyLoad
	for begun, under := time.Now(), false; ; {
		select {
		case <-next.C:
		case <-ctx.Done():
			return
		}
		step := fsm.PackStep{Now: time.Since(begun).Milliseconds(), Most: packStep, Idle: load.idle(r, indexShare)}
		if !r.spill.Failing() {
			step.Spill = r.spill.Later
		}
		r.mu.Lock()
		more := r.state.Pack(step)
		r.mu.Unlock()
		r.spill.Flush()
		if more {
			next.Reset(packPause)
			under = true
			continue
		}
		if next.Reset(packEvery); !under {
			continue
		}
		under = false
		select {
		case r.turn <- struct{}{}:
			r.look() // the last View still holds the uncompacted records
			<-r.turn
		case <-ctx.Done():
		}
	}
}

// applyLoad measures whether applying entries leaves time for background work.
type applyLoad struct {
	at    time.Time
	busy  int64
	light bool
}

// idle reports whether applying entries took less than the given fraction of the time.
func (l *applyLoad) idle(r *Replica, share float64) bool {
	if passed := time.Since(l.at); passed >= packEvery/2 {
		busy := r.busy.Load()
		l.light = float64(busy-l.busy) < share*float64(passed)
		l.at, l.busy = time.Now(), busy
	}
	return l.light
}
