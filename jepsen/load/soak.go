package load

import (
	"context"
	"fmt"
	"time"
)

// Round is one of the loads of a soak.
type Round struct {
	Load
	MemoryMB     float64 `json:"memory_mb"`       // of one node, at its end
	ReadySeconds float64 `json:"ready_seconds"`   // of a node that was killed then
	AgainMB      float64 `json:"memory_again_mb"` // of that node, givesBack later
}

// givesBack is how long a node that is ready takes to give back the memory of its start.
const givesBack = 3 * time.Second

// soak runs the fullest load again and again. Each time the same node is killed, so that the others
// show what piles up in a process.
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
