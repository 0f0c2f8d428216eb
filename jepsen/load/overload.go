package load

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"
)

const (
	// flood is how many times more is asked for than the servers can do.
	flood = 3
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

// entrance is an API by which starts are asked for.
type entrance struct {
	name string
	// one carries one start through; fullLoad callers use it at the same time.
	one func(context.Context) error
	// flood asks for a number of starts a second until ctx ends, whatever becomes of them.
	flood func(ctx context.Context, rate float64, o *Overload) error
}

// overloadSDK floods a session, on which a refusal costs both sides little.
func (b *Bench) overloadSDK(ctx context.Context, out *Figures) error {
	if !b.Flood {
		return nil
	}
	s, err := b.client.Session(ctx)
	if err != nil {
		return err
	}
	out.SDKOverload, err = b.overload(ctx, entrance{name: "sdk", flood: b.floodSession, one: func(ctx context.Context) error {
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
		c := &caller{address: b.Fleet.Nodes[i%len(b.Fleet.Nodes)].Front}
		defer c.close()
		idle <- c
	}
	out.Overload, err = b.overload(ctx, entrance{name: "rest", flood: b.floodREST, one: func(ctx context.Context) error {
		c := <-idle
		defer func() { idle <- c }()
		_, err := c.call(ctx, http.MethodPost, "/api/workflow/bench_heavy", nil)
		return err
	}})
	return err
}

// overload measures what the servers can do, asks for three times that, and looks whether they are
// as before soon after.
func (b *Bench) overload(ctx context.Context, by entrance) (*Overload, error) {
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
	o.Goodput, err = b.ending(ctx)
	stop()
	if err := errors.Join(err, <-flooded); err != nil {
		return nil, err
	}
	wait(ctx, restAfter)
	calm, err = b.load(ctx, usualLoad)
	o.After = calm.Millis.P50
	return o, err
}

// ending is how many executions end in a second, over the time of a load.
func (b *Bench) ending(ctx context.Context) (float64, error) {
	before, err := b.completed(ctx)
	if err != nil {
		return 0, err
	}
	began := time.Now()
	b.seconds(ctx)
	after, err := b.completed(ctx)
	return (after - before) / time.Since(began).Seconds(), err
}
