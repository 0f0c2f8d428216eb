package load

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// flood is how many times more is asked for than the servers can do.
	flood = 3
	// floodCallers bounds the calls of the flood that are under way: more than may wait.
	floodCallers = 4096
	// fullLoad is how many calls under way show what the servers can do.
	fullLoad = 256
	// restAfter is how long the servers have to come back to normal.
	restAfter = 10 * time.Second
)

// heavy takes so much more than its call that the driver can ask for too much, on the same processors.
const heavy = `{"name":"bench_heavy","version":1,"schemaVersion":2,"outputParameters":{"done":true},"tasks":[
 {"name":"l","taskReferenceName":"l","type":"DO_WHILE","loopCondition":"$.l.iteration < 15","loopOver":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}]}`

// Overload is what becomes of servers that are asked for more than they can do. An execution is one
// command here: of longer ones a cluster takes more than workers can finish, and keeps them.
type Overload struct {
	Capacity float64 `json:"executions_per_second"`         // of callers who wait for each other
	Goodput  float64 `json:"executions_per_second_flooded"` // that ended meanwhile
	Asked    int64   `json:"asked"`                         // starts
	Refused  int64   `json:"refused"`
	Silent   int64   `json:"refused_without_retry_after"`
	Before   float64 `json:"p50_ms_before"`
	After    float64 `json:"p50_ms_after"` // ten seconds after the flood
}

// overload measures what the servers can do, asks for three times that, and looks whether they are
// as before soon after.
func (b *Bench) overload(ctx context.Context, out *Figures) error {
	if !b.Flood {
		return nil
	}
	calm, err := b.load(ctx, usualLoad)
	if err != nil {
		return err
	}
	idle := make(chan *caller, fullLoad)
	for i := range fullLoad {
		idle <- &caller{address: b.Fleet.Nodes[i%len(b.Fleet.Nodes)].Front}
	}
	full, err := b.run(ctx, "starts-", fullLoad, func(ctx context.Context) error {
		c := <-idle
		defer func() { idle <- c }()
		_, err := c.call(ctx, http.MethodPost, "/api/workflow/bench_heavy", nil)
		return err
	})
	if err != nil {
		return err
	}
	o := &Overload{Capacity: full.StepsPerSec / 3, Before: calm.Millis.P50}
	fmt.Fprintf(b.Talk, "%.0f starts a second for %d s\n", flood*o.Capacity, b.Seconds)
	before, err := b.completed(ctx)
	if err != nil {
		return err
	}
	began, flooded := time.Now(), make(chan error)
	go func() { flooded <- b.flood(ctx, flood*o.Capacity, o) }()
	wait(ctx, time.Duration(b.Seconds)*time.Second) // its last refusals come later, from nodes with little to do
	after, err := b.completed(ctx)
	o.Goodput = (after - before) / time.Since(began).Seconds()
	if err := errors.Join(err, <-flooded); err != nil {
		return err
	}
	wait(ctx, restAfter)
	if calm, err = b.load(ctx, usualLoad); err != nil {
		return err
	}
	o.After, out.Overload = calm.Millis.P50, o
	return nil
}

// flood asks for a number of starts a second, whatever becomes of them.
func (b *Bench) flood(ctx context.Context, rate float64, o *Overload) error {
	ctx, stop := context.WithTimeout(ctx, time.Duration(b.Seconds)*time.Second)
	defer stop()
	due := make(chan struct{}, floodCallers)
	errs := make(chan error, floodCallers)
	var asked, refused, silent atomic.Int64
	var wg sync.WaitGroup
	for i := range floodCallers {
		wg.Go(func() {
			c := &caller{address: b.Fleet.Nodes[i%len(b.Fleet.Nodes)].Front}
			defer c.close()
			for range due {
				asked.Add(1)
				_, err := c.call(ctx, http.MethodPost, "/api/workflow/bench_heavy", nil)
				switch {
				case err == nil:
				case c.status != http.StatusTooManyRequests && c.status != http.StatusServiceUnavailable:
					errs <- err
					return
				default:
					if refused.Add(1); !c.again {
						silent.Add(1)
					}
				}
			}
		})
	}
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	began, sent := time.Now(), 0
	for ctx.Err() == nil && len(errs) == 0 {
		for ; sent < int(rate*time.Since(began).Seconds()) && ctx.Err() == nil && len(errs) == 0; sent++ {
			select {
			case due <- struct{}{}:
			case <-ctx.Done():
			case <-tick.C:
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
	close(due)
	wg.Wait()
	o.Asked, o.Refused, o.Silent = asked.Load(), refused.Load(), silent.Load()
	select {
	case err := <-errs:
		return err
	default:
		return nil
	}
}
