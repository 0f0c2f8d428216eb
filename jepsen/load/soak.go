package load

import (
	"context"
	"fmt"
	"time"
)

// Round is one of the loads of a soak.
type Round struct {
	Load
	MemoryMB     float64 `json:"memory_mb"`       // of one node, at the end of the round
	ReadySeconds float64 `json:"ready_seconds"`   // restart time of a node killed after the round
	AgainMB      float64 `json:"memory_again_mb"` // of the restarted node, after givesBack
}

// givesBack is the time that a ready node needs to release the memory that it used during startup.
const givesBack = 3 * time.Second

// soak repeats the maximum load. It kills the same node after each round, so that the other nodes show any memory
// growth of a long-running process.
func (b *Bench) soak(ctx context.Context, out *Figures) error {
	for began := time.Now(); time.Since(began) < b.Soak; {
		fmt.Fprintf(b.Talk, "soak: %s of %s\n", time.Since(began).Round(time.Second), b.Soak)
		l, err := b.load(ctx, mostLoad)
		if err != nil {
			return err
		}
		r := Round{Load: l, MemoryMB: megabytes(residentOf(b.Fleet.Nodes[0].PID()))}
		victim := b.Fleet.Nodes[len(b.Fleet.Nodes)-1]
		victim.Kill()
		killed := time.Now()
		if err := b.Fleet.Start(ctx, victim); err != nil {
			return err
		}
		r.ReadySeconds = time.Since(killed).Seconds()
		wait(ctx, givesBack)
		r.AgainMB = megabytes(residentOf(victim.PID()))
		out.Soak = append(out.Soak, r)
	}
	return nil
}
