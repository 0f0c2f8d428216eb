package load

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"
)

const (
	// flood is the offered load as a multiple of the servers' capacity.
	flood = 3
	// fullLoad is the number of in-flight calls with which capacity is measured.
	fullLoad = 256
	// restAfter is the time that the servers get to recover.
	restAfter = 10 * time.Second
)

// heavy costs the server much more than the call costs the driver, so the driver can overload it on the same CPUs.
const heavy = `{"name":"bench_heavy","version":1,"schemaVersion":2,"outputParameters":{"done":true},"tasks":[
 {"name":"l","taskReferenceName":"l","type":"DO_WHILE","loopCondition":"$.l.iteration < 15","loopOver":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}]}`

// Overload reports how servers behave when the load exceeds their capacity. Each execution is a single command here.
// With longer executions, a cluster would accept and store more than the workers can finish.
type Overload struct {
	Capacity float64 `json:"executions_per_second"`         // with closed-loop callers
	Goodput  float64 `json:"executions_per_second_flooded"` // completed during the flood
	Asked    int64   `json:"asked"`                         // starts sent
	Refused  int64   `json:"refused"`
	Silent   int64   `json:"refused_without_retry_after"`
	Before   float64 `json:"p50_ms_before"`
	After    float64 `json:"p50_ms_after"` // ten seconds after the flood
}

// startAPI is an API through which the benchmark starts executions.
type startAPI struct {
	name string
	// one performs a single start. It is called by fullLoad callers concurrently.
	one func(context.Context) error
	// flood sends rate starts per second until ctx ends, regardless of their outcome.
	flood func(ctx context.Context, rate float64, o *Overload) error
}

// overloadSDK floods a session, on which a rejection is cheap for both sides.
func (b *Bench) overloadSDK(ctx context.Context, out *Figures) error {
	if !b.Flood {
		return nil
	}
	s, err := b.client.Session(ctx)
	if err != nil {
		return err
	}
	out.SDKOverload, err = b.overload(ctx, startAPI{name: "sdk", flood: b.floodSession, one: func(ctx context.Context) error {
		_, err := carry(ctx, s, "bench_heavy", nil)
		return err
	}})
	return errors.Join(err, s.Close(ctx))
}

// overloadREST floods all nodes with calls.
func (b *Bench) overloadREST(ctx context.Context, out *Figures) (err error) {
	if !b.Flood {
		return nil
	}
	idle := make(chan *caller, fullLoad)
	for i := range fullLoad {
		c := b.newCaller(b.Fleet.Nodes[i%len(b.Fleet.Nodes)].Front)
		defer c.close()
		idle <- c
	}
	out.Overload, err = b.overload(ctx, startAPI{name: "rest", flood: b.floodREST, one: func(ctx context.Context) error {
		c := <-idle
		defer func() { idle <- c }()
		_, err := c.call(ctx, http.MethodPost, "/api/workflow/bench_heavy", nil)
		return err
	}})
	return err
}

// overload measures the servers' capacity, offers three times that load, and then measures whether latency recovers.
func (b *Bench) overload(ctx context.Context, by startAPI) (*Overload, error) {
	calm, err := b.load(ctx, usualLoad)
	if err != nil {
		return nil, err
	}
	full, err := b.run(ctx, "starts-"+by.name+"-", fullLoad, by.one)
	if err != nil {
		return nil, err
	}
	o := &Overload{Capacity: full.StepsPerSec / 3, Before: calm.Millis.P50}
	fmt.Fprintf(b.Talk, "%.0f starts per second for %d s\n", flood*o.Capacity, b.Seconds)
	flooding, stop := context.WithCancel(ctx)
	flooded := make(chan error)
	go func() { flooded <- by.flood(flooding, flood*o.Capacity, o) }()
	wait(ctx, warmUp)
	o.Goodput, err = b.completionRate(ctx)
	stop()
	if err := errors.Join(err, <-flooded); err != nil {
		return nil, err
	}
	wait(ctx, restAfter)
	calm, err = b.load(ctx, usualLoad)
	o.After = calm.Millis.P50
	return o, err
}

// completionRate returns the executions completed per second, measured over the duration of one load.
func (b *Bench) completionRate(ctx context.Context) (float64, error) {
	before, err := b.completed(ctx)
	if err != nil {
		return 0, err
	}
	began := time.Now()
	b.seconds(ctx)
	after, err := b.completed(ctx)
	return (after - before) / time.Since(began).Seconds(), err
}
