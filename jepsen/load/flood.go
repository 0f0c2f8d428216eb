package load

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// floodCallers limits the in-flight calls of a flood. It exceeds the number of calls that a server queues.
	floodCallers = 4096
	// floodBatch is the maximum number of starts in one session message.
	floodBatch = 1000
	// floodEvery is the time between two waves.
	floodEvery = 10 * time.Millisecond
)

// waves calls ask periodically to sustain a request rate until ctx ends. The ask function receives the number of
// requests that are due, and returns the number that it sent.
func waves(ctx context.Context, rate float64, ask func(due int) int) (asked int) {
	for began := time.Now(); ctx.Err() == nil; wait(ctx, floodEvery) {
		asked += ask(int(rate*time.Since(began).Seconds()) - asked)
	}
	return asked
}

// floodSession uses the raw stream, because the SDK's session would retry rejected starts.
func (b *Bench) floodSession(ctx context.Context, rate float64, o *Overload) error {
	open, end := context.WithCancel(context.WithoutCancel(ctx)) // outlives ctx, to receive the pending responses
	defer end()
	conn, err := b.client.Executions().Session(open)
	if err != nil {
		return err
	}
	answered := make(chan error)
	go func() { answered <- countRefusals(conn.Receive, o) }()
	start := &apiv1.StartExecutionRequest{Name: "bench_heavy"}
	o.Asked = int64(waves(ctx, rate, func(due int) int {
		var msg apiv1.SessionRequest
		for range min(due, floodBatch) {
			msg.Starts = append(msg.Starts, &apiv1.SessionStart{Start: start})
		}
		if conn.Send(&msg) != nil { // Receive returns the cause
			return 0
		}
		return len(msg.Starts)
	}))
	defer time.AfterFunc(restAfter, end).Stop()
	return errors.Join(conn.CloseRequest(), <-answered)
}

// countRefusals reads a session to its end and counts the rejected starts.
func countRefusals(receive func() (*apiv1.SessionResponse, error), o *Overload) error {
	for {
		msg, err := receive()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		for _, s := range msg.Started {
			switch e := s.Error; {
			case e == nil:
			case e.Code != "overloaded":
				return fmt.Errorf("start during overload: %s", e.Message)
			default:
				if o.Refused++; e.RetryAfterMillis == 0 {
					o.Silent++
				}
			}
		}
	}
}

// floodREST sends starts at the given rate. It falls below that rate while all its callers wait for a response.
func (b *Bench) floodREST(ctx context.Context, rate float64, o *Overload) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	turns := make(chan struct{})
	var refused, silent atomic.Int64
	var wg sync.WaitGroup
	for i := range floodCallers {
		wg.Go(func() {
			c := b.newCaller(b.Fleet.Nodes[i%len(b.Fleet.Nodes)].Front)
			defer c.close()
			for range turns {
				switch _, err := c.call(ctx, http.MethodPost, "/api/workflow/bench_heavy", nil); {
				case err == nil:
				case c.status != http.StatusTooManyRequests && c.status != http.StatusServiceUnavailable:
					fail(err)
				default:
					if refused.Add(1); !c.again {
						silent.Add(1)
					}
				}
			}
		})
	}
	o.Asked = int64(waves(ctx, rate, func(due int) (asked int) {
		for ; asked < due; asked++ {
			select {
			case turns <- struct{}{}:
			case <-ctx.Done():
				return asked
			}
		}
		return asked
	}))
	close(turns)
	wg.Wait()
	o.Refused, o.Silent = refused.Load(), silent.Load()
	if err := context.Cause(ctx); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}
