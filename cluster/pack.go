package cluster

import (
	"context"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

const (
	// packStep bounds the looks at a table while entries wait, to about a millisecond.
	packStep = 4096
	// packPause is between two steps, packEvery between two looks whether there is something to do.
	packPause = 2 * time.Millisecond
	packEvery = time.Second
	// indexShare is how much of the time entries may take while executions are indexed for searches.
	indexShare = 0.2
)

// pack has State keep in little room what nobody changes, until ctx ends.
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
			r.look() // the last View has all records as they were
			<-r.turn
		case <-ctx.Done():
		}
	}
}

// applyLoad tells whether entries leave time for what can wait.
type applyLoad struct {
	at    time.Time
	busy  int64
	light bool
}

// idle reports whether they took less than a share of the time.
func (l *applyLoad) idle(r *Replica, share float64) bool {
	if passed := time.Since(l.at); passed >= packEvery/2 {
		busy := r.busy.Load()
		l.light = float64(busy-l.busy) < share*float64(passed)
		l.at, l.busy = time.Now(), busy
	}
	return l.light
}
