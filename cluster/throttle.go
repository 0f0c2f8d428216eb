package cluster

import (
	"time"

	"github.com/pawlhq/pawl/fsm"
)

const (
	// throttleBurst is the time for which an unused rate accumulates.
	throttleBurst = 250 * time.Millisecond
	// maxDebt limits the pause after a burst of results to the pause after the largest command.
	maxDebt = fsm.MaxLargeBytes
)

// throttle is a token bucket of bytes. Its balance can be negative, so a command of any size passes eventually.
// The zero value is full. It is not safe for concurrent use.
type throttle struct {
	balance  float64
	refilled time.Time
}

// available refills the bucket at a rate in bytes per second, and returns the balance.
func (t *throttle) available(now time.Time, rate float64) int {
	t.balance = min(t.balance+rate*now.Sub(t.refilled).Seconds(), rate*throttleBurst.Seconds())
	t.refilled = now
	return int(t.balance)
}

func (t *throttle) charge(bytes int) { t.balance = max(t.balance-float64(bytes), -maxDebt) }
