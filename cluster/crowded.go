package cluster

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// maxCrowded bounds how long a node refuses by itself: the queue of the one that leads holds more
// than that, and does not run empty meanwhile.
const maxCrowded = 250 * time.Millisecond

// A node tells one caller every refuseEvery that there is no room, and holds none for longer than
// refuseWithin. Callers that come again at once would else take the processors from the one goroutine that
// applies entries; the queue would shrink with what that gets done, and still more would be refused.
const (
	refuseEvery  = 4 * time.Millisecond
	refuseWithin = time.Second
)

// crowded remembers for a moment that the node that leads has no room for new work. So most of a
// flood is refused where it comes in, and takes nothing from what is being done. The zero value is
// ready; any goroutine may call it.
type crowded struct {
	until atomic.Int64 // Unix time in nanoseconds
	after atomic.Int64 // milliseconds that callers are told to wait

	mu   sync.Mutex
	turn time.Time // of the next refusal
}

// note takes the answer to a command that is not urgent.
func (c *crowded) note(err error) {
	var full *fsm.OverloadedError
	if errors.As(err, &full) && full.Reason == queueFull {
		pause := min(maxCrowded, time.Duration(full.RetryAfter)*time.Millisecond/4)
		c.after.Store(int64(full.RetryAfter))
		c.until.Store(time.Now().Add(pause).UnixNano())
	}
}

// refusal is the answer to a command that is not urgent and comes now, nil when it may go on.
func (c *crowded) refusal() error {
	if time.Now().UnixNano() >= c.until.Load() {
		return nil
	}
	return &fsm.OverloadedError{Reason: queueFull, RetryAfter: fsm.Millis(c.after.Load())}
}

// hold waits for the turn of an answer, if that says that the queue is full. It leaves a caller half of
// its time, so that the refusal still reaches it.
func (c *crowded) hold(ctx context.Context, err error) {
	if full, ok := errors.AsType[*fsm.OverloadedError](err); !ok || full.Reason != queueFull {
		return
	}
	c.mu.Lock()
	wait := min(max(time.Until(c.turn), 0), refuseWithin)
	c.turn = time.Now().Add(wait + refuseEvery)
	c.mu.Unlock()
	if end, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(end)/2)
	}
	select {
	case <-time.After(wait):
	case <-ctx.Done():
	}
}
