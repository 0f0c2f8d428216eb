// Package syncx provides two synchronization primitives that the standard library lacks. Any package
// outside the state machine and the SDK may use it, from any goroutine.
package syncx

import (
	"context"
	"time"
)

// Sleep waits for d and returns true. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// Notify wakes the receiver of c, which must have capacity 1. It never blocks: notifications that
// arrive before the receiver runs are merged into one.
func Notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
