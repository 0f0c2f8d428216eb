package sdktest

import (
	"context"
	"time"

	"github.com/pawlhq/pawl/internal/testcluster"
)

// Advance moves cluster time forward by d. It steps from one timer to the next, so each timer
// fires in order and at its due time. All of them have been applied when Advance returns. A leader
// change only delays it.
//
// Before the first step, and after each step that fired a timer, Advance gives workers time to
// respond. It continues when no task is ready or leased, or after 250 ms without a change. A task
// can therefore be retried several times within d if its handler returns promptly. Advance does
// not wait for a handler that blocks.
//
// Skipped time does not expire the short lease of a connected worker. It counts against the task type's
// timeouts, and against the short leases of a worker that has disconnected.
func (c *Cluster) Advance(d time.Duration) {
	c.t.Helper()
	s := testcluster.Skipper{Cluster: c.inner, Client: c.Client}
	if err := s.Advance(context.Background(), d); err != nil {
		c.t.Fatalf("sdktest: %v", err)
	}
}

func pause(d time.Duration) { <-time.After(d) }
