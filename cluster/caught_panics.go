package cluster

import (
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// stackInterval is the shortest time between two logged stacks, because one bug can panic for thousands of tasks.
const stackInterval = time.Second

// caughtPanics logs and counts the panics that the state machine rolls back. Only count may be used outside the
// apply goroutine.
type caughtPanics struct {
	log      *slog.Logger
	count    atomic.Int64
	loggedAt time.Time
	index    uint64 // the entry of the latest panic
}

// watch subscribes to the panics of a State.
func (c *caughtPanics) watch(s fsm.Machine) {
	s.OnFault(func(v any) {
		c.index = s.Index()
		if total := c.count.Add(1); time.Since(c.loggedAt) >= stackInterval {
			c.loggedAt = time.Now()
			c.log.Error("the state machine rolled back a panic; please report this bug",
				"index", c.index, "total", total, "panic", fmt.Sprint(v), "stack", string(debug.Stack()))
		}
	})
}

// logExecutions names the executions that the panics of an entry have affected.
func (c *caughtPanics) logExecutions(index uint64, a *fsm.Applied) {
	if index != c.index {
		return
	}
	for i := range a.Events {
		if e := &a.Events[i]; e.Kind == fsm.ExecutionFaulted && !e.Exec.IsZero() {
			c.log.Error("a panic interrupted an execution; inspect it with `pawl execution why`", "index", index, "execution", e.Exec)
		}
	}
}
