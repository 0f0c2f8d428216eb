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
		step := fsm.PackStep{Now: time.Since(begun).Milliseconds(), Most: packStep, Idle: load.idle(r.work.Load(), indexShare)}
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
	work  int64
	light bool
}

// idle reports whether they took less than a share of the time. Replica.work falls with each snapshot.
func (l *applyLoad) idle(work int64, share float64) bool {
	if passed := time.Since(l.at); passed >= packEvery/2 {
		l.light = work >= l.work && float64(work-l.work) < share*float64(passed)
		l.at, l.work = time.Now(), work
	}
	return l.light
}
