package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pawlhq/pawl/jepsen/inject"
	"github.com/pawlhq/pawl/jepsen/workload"
)

// capEvery is the interval at which the memory cap is enforced.
const capEvery = 20 * time.Millisecond

func (r *Run) capsMemory() bool {
	return r.Clients != nil && slices.Contains(r.Clients.Kinds, workload.PressureKind)
}

// limitHeap gives the nodes the heap limit that they would derive from a control group of the size of the cap.
func (r *Run) limitHeap() error {
	if !r.capsMemory() {
		return nil
	}
	if slices.ContainsFunc(r.Faults, func(name string) bool { return find(name).needsBuild() }) {
		return errors.New("the workload pressure cannot run with internal faults, which keep a copy of the disk in memory; select others with --nemesis")
	}
	r.Fleet.NodeVariables = []string{fmt.Sprint("GOMEMLIMIT=", workload.PressureMemory/4*3), inject.DisableVariable + "=1",
		"PAWL_PUBLIC_URL=https://" + r.Fleet.Nodes[0].Client}
	return nil
}

// enforceMemoryCap kills the first node that exceeds the cap, and returns an error for it. It replaces a control
// group, which needs privileges. RLIMIT_AS and RLIMIT_DATA are unsuitable, because they count unused mappings such as
// thread stacks, whose size depends on the machine. It returns nil when ctx ends.
func (r *Run) enforceMemoryCap(ctx context.Context, capBytes int64) error {
	for r.capsMemory() && workload.Pause(ctx, capEvery) == nil {
		for _, p := range r.Fleet.Nodes {
			if used := p.AnonymousMemory(); used > capBytes {
				p.Kill()
				return fmt.Errorf("%s ran out of memory: it used %d MiB, and the cap is %d MiB", p.Name, used>>20, capBytes>>20)
			}
		}
	}
	return nil
}
