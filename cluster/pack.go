package cluster

import (
	"context"
	"errors"
	"runtime/debug"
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
	// spillShare is the fraction of the heap limit above which data is spilled without waiting until it is idle. It is
	// well below the fraction at which Space refuses input.
	spillShare = 0.4
	// assistBytes is the amount of applied data that pays for one step while memory is low. A step spills up to 2 MiB
	// of each table, so spilling is faster than growth.
	assistBytes = 128 << 10
	// maxUnassistedBytes is the amount of applied data after which a batch of entries is interrupted for spilling.
	maxUnassistedBytes = 16 << 20
)

var errSpillFailing = errors.New("rewrite spill files: the disk is nearly full or rejects writes")

// packer holds the Replica's state for packing and spilling.
type packer struct {
	started     time.Time
	memoryIsLow func() bool
	debt        int // applied bytes since the last assist; only the apply goroutine uses it
}

func heapExceedsSpillShare() bool {
	return float64(liveHeap()) > spillShare*float64(debug.SetMemoryLimit(-1))
}

// pack compacts and spills the idle data of State, until ctx ends.
func (r *Replica) pack(ctx context.Context) {
	next := time.NewTimer(packEvery)
	defer next.Stop()
	var load applyLoad
	for running := false; ; {
		select {
		case <-next.C:
		case <-ctx.Done():
			return
		}
		urgent := r.packer.memoryIsLow()
		more := r.packOnce(urgent, load.idle(r, indexShare))
		if urgent && more || running && !more {
			r.renewView(ctx)
		}
		if running = more; more {
			next.Reset(packPause)
		} else {
			next.Reset(packEvery)
		}
	}
}

// assistSpill spills on the apply goroutine while memory is low, in proportion to the applied data. Admission control
// cannot slow down a node that replays its log or catches up, so State could otherwise outgrow the background job.
func (r *Replica) assistSpill() {
	steps := r.packer.debt / assistBytes
	r.packer.debt %= assistBytes
	if steps == 0 || r.spill == nil || !r.packer.memoryIsLow() {
		return
	}
	for steps > 0 && r.packOnce(true, false) {
		steps--
	}
	r.newest() // The previous View still holds the data.
}

func (r *Replica) packOnce(urgent, idle bool) (more bool) {
	step := fsm.PackStep{Now: time.Since(r.packer.started).Milliseconds(), Most: packStep, Idle: idle}
	if !r.spill.Failing() {
		step.Spill, step.Urgent = r.spill.Later, urgent
	}
	return r.repack(func(s fsm.Machine) bool { return s.Pack(step) })
}

// repack runs one step between entries, and then writes its spilled data without blocking entries.
func (r *Replica) repack(step func(fsm.Machine) bool) (more bool) {
	defer r.spill.Flush()
	r.mu.Lock()
	defer r.mu.Unlock()
	defer func() {
		if v := recover(); v != nil {
			if _, lost := v.(fsm.Lost); !lost {
				panic(v)
			}
			r.dead.Store(true) // The guard ends the process.
		}
	}()
	return !r.dead.Load() && step(r.state)
}

// renewView replaces the published View, which holds the records as they were before packing.
func (r *Replica) renewView(ctx context.Context) {
	select {
	case r.turn <- struct{}{}:
		r.look()
		<-r.turn
	case <-ctx.Done():
	}
}

// scrubPages rewrites the spilled pages in which deleted records lie next to records that State still has.
func (r *Replica) scrubPages(ctx context.Context) error {
	// maxUnwritten bounds the rewritten pages that stay in memory while the disk is nearly full.
	const maxUnwritten = 32 << 20
	unwritten := 0
	step := fsm.PackStep{Most: packStep, Spill: func(b []byte) func() []byte {
		unwritten += len(b)
		return r.spill.Later(b)
	}}
	defer r.renewView(ctx)
	for first := true; r.repack(func(s fsm.Machine) bool { return s.Scrub(step, first) }); first = false {
		if !r.spill.Failing() {
			unwritten = 0
		} else if unwritten > maxUnwritten || r.packer.memoryIsLow() && unwritten > 0 {
			return errSpillFailing
		}
		select {
		case <-time.After(packPause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// compactSpillFiles reclaims the unused space in spill files, until ctx ends.
func (r *Replica) compactSpillFiles(ctx context.Context) {
	tick := time.NewTicker(packEvery)
	defer tick.Stop()
	for failing := false; ; {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		err := r.spill.Compact(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			r.log.Warn("cannot compact spill files", "err", err)
		}
		failing = err != nil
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
