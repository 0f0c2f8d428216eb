package chaos

import (
	"context"
	"errors"
	"time"

	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/workload"
)

// Tried is the result of a short trial of one fault.
type Tried struct {
	Kind  string `json:"fault"`
	Works bool   `json:"works"`
	Why   string `json:"why_not,omitempty"`
}

// tryFor is the duration of each fault: long enough for nodes to send messages, and for a disk to lose unsynced data.
const tryFor = 2 * time.Second

// Try starts the fleet and injects each fault into one node. It skips worker faults, because it runs no worker
// process, and faults that need a run of their own.
// It tries the faults that need a build with the tag "faults" only if inside is true.
func (r *Run) Try(ctx context.Context, inside bool) (tried []Tried, err error) {
	if err := errors.Join(r.prepare(Kinds(inside)), r.Fleet.Wire(r.Net)); err != nil {
		return nil, err
	}
	if err := r.Fleet.Start(ctx); err != nil {
		return nil, err
	}
	if err := r.createAccounts(ctx); err != nil {
		return nil, err
	}
	// Without load, a fault would have no traffic to affect.
	load, stop := context.WithCancel(ctx)
	used := make(chan error, 1)
	go func() {
		_, err := (&workload.Run{Addresses: r.Fleet.Addresses(), Options: r.admin.Options, HTTP: r.admin.HTTP, Kinds: []string{"verbs"}, Seed: 1}).Drive(ctx, load)
		used <- err
	}()
	defer func() { stop(); err = errors.Join(err, <-used) }()
	out := []Tried{}
	for i := range kinds {
		k := &kinds[i]
		if k.worker || k.name == volumesFault || k.everyNode { // kill, pause and power use the same mechanisms as the faults of all nodes
			continue
		}
		if k.needsBuild() && !inside {
			out = append(out, Tried{Kind: k.name, Why: "requires a binary built with -tags faults"})
			continue
		}
		leader, err := r.Fleet.Leader(ctx)
		if err != nil {
			return nil, err
		}
		if k.loss && !r.awaitHistory(ctx) {
			return nil, ctx.Err()
		}
		x := Tried{Kind: k.name}
		if err := r.hit(ctx, plannedFault{kind: k, nodes: []*fleet.Node{leader}, leads: true, long: tryFor}); err != nil {
			x.Why = err.Error()
		} else if x.Works = r.struck[len(r.struck)-1].Confirmed; !x.Works {
			x.Why = "no probe detected it"
		}
		out = append(out, x)
	}
	return out, ctx.Err()
}
