package cluster

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/syncx"
)

// maxShedding bounds how long a node rejects commands without asking the leader. The leader's queue holds more
// work than that, so it does not run empty meanwhile.
const maxShedding = 250 * time.Millisecond

// A node returns one overload error per rejectEvery, and delays none for longer than rejectWithin. Otherwise
// clients that retry at once would take CPU time from the goroutine that applies entries. The queue limit
// follows that throughput, so even more commands would be rejected.
const (
	rejectEvery  = 4 * time.Millisecond
	rejectWithin = time.Second
)

// loadShedder briefly remembers that the leader's queue is full, so that the node which receives a request
// rejects it without loading the leader. The zero value is ready to use, and any goroutine may call it.
type loadShedder struct {
	until atomic.Int64 // Unix time in nanoseconds
	after atomic.Int64 // milliseconds that callers are told to wait

	mu   sync.Mutex
	turn time.Time // of the next refusal
}

// note records the result of a command that is not urgent.
func (c *loadShedder) note(err error) {
	var full *fsm.OverloadedError
	if errors.As(err, &full) && full.Reason == queueFull {
		pause := min(maxShedding, time.Duration(full.RetryAfter)*time.Millisecond/4)
		c.after.Store(int64(full.RetryAfter))
		c.until.Store(time.Now().Add(pause).UnixNano())
	}
}

// refusal returns the error for a new command that is not urgent, or nil if the command may proceed.
func (c *loadShedder) refusal() error {
	if time.Now().UnixNano() >= c.until.Load() {
		return nil
	}
	return &fsm.OverloadedError{Reason: queueFull, RetryAfter: fsm.Millis(c.after.Load())}
}

// hold rate-limits queue-full errors. It waits at most half of the caller's remaining time, so that the error
// still arrives before the deadline.
func (c *loadShedder) hold(ctx context.Context, err error) {
	if full, ok := errors.AsType[*fsm.OverloadedError](err); !ok || full.Reason != queueFull {
		return
	}
	c.mu.Lock()
	wait := min(max(time.Until(c.turn), 0), rejectWithin)
	c.turn = time.Now().Add(wait + rejectEvery)
	c.mu.Unlock()
	if end, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(end)/2)
	}
	syncx.Sleep(ctx, wait)
}
