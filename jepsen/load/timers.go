package load

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// timed is a workflow that waits until a given time, with a resolution of one minute.
const timed = `{"name":"bench_timer","version":1,"schemaVersion":2,"tasks":[
 {"name":"w","taskReferenceName":"w","type":"WAIT","inputParameters":{"until":"${workflow.input.until}"}}]}`

// Timers reports how long simultaneous timers take to fire, and the throughput meanwhile.
type Timers struct {
	Count       int     `json:"count"`
	Seconds     float64 `json:"seconds"` // until the last has fired
	StepsPerSec float64 `json:"steps_per_second_beside"`
	Alone       float64 `json:"steps_per_second_alone"`
}

// timers sets many timers for the same moment. From that moment until the last has fired, it measures a parallel
// load.
func (b *Bench) timers(ctx context.Context, out *Figures) error {
	if b.Timers == 0 {
		return nil
	}
	alone, err := b.load(ctx, usualLoad)
	if err != nil {
		return err
	}
	arming := time.Duration(float64(b.Timers)/max(alone.StepsPerSec, 1)) * time.Second // a start is faster than a step
	at := time.Now().Add(4*warmUp + arming).UTC().Truncate(time.Minute).Add(time.Minute)
	fmt.Fprintf(b.Talk, "%d timers for %s\n", b.Timers, at.Format(time.TimeOnly))
	before, err := b.running(ctx)
	if err != nil {
		return err
	}
	if err := b.handOver(ctx, b.Timers, "bench_timer", fmt.Appendf(nil, `{"until":%q}`, at.Format("2006-01-02 15:04"))); err != nil {
		return err
	}
	if time.Now().After(at.Add(-warmUp)) {
		return errors.New("the timers fired before all of them were set: use fewer timers")
	}
	wait(ctx, time.Until(at.Add(-warmUp)))
	var took time.Duration
	var counting error
	beside, err := b.loadWhile(ctx, usualLoad, func(ctx context.Context) {
		for {
			var n float64
			n, counting = b.running(ctx)
			// The margin covers the executions of the parallel load, which a slightly stale view may still show.
			if took = time.Since(at); counting != nil || n <= before+2*usualLoad {
				return
			}
			wait(ctx, 250*time.Millisecond)
		}
	})
	if err := errors.Join(err, counting); err != nil {
		return err
	}
	out.Timers = &Timers{Count: b.Timers, Seconds: took.Seconds(), StepsPerSec: beside.StepsPerSec, Alone: alone.StepsPerSec}
	return nil
}
