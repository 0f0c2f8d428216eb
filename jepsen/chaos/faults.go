package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/internal/platform"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/inject"
	"github.com/pawlhq/pawl/jepsen/nemesis"
	"github.com/pawlhq/pawl/jepsen/workload"
)

// kind is a way in which a node can fail.
type kind struct {
	name  string // the name in flags and reports
	alias string // a standard name that flags also accept
	what  string // completes the sentence "a node is ..."
	wires bool   // the fault affects the network, not the process
	many  bool   // the fault may affect several nodes at a time
	// loss is set if the node loses its data. No other fault may start until the node is replaced.
	loss bool
	// everyNode is set if the fault always stops all nodes. Such a fault is injected only on request.
	everyNode bool
	// duration is the fixed duration of a fault with everyNode.
	duration time.Duration
	// worker is set if the fault affects the workers instead of a node.
	worker bool
	// trial, if set, replaces do and the probe. It injects the fault into a dedicated worker, and runs only on request.
	trial func(t *trial, ctx context.Context) error
	// order is the order for package inject. It needs a server that was built with the tag "faults".
	order string
	// fastMaintenance is set if the servers must compact their logs early, which also needs such a build.
	fastMaintenance bool
	// brief is set if the fault takes effect at once, so that recovery begins without a wait.
	brief bool
	// applies reports whether the node has the data that a loss destroys. If it is nil, the fault always applies.
	applies func(node *fleet.Node) bool
	// count returns a number that changes when the node has had the fault. It replaces the probe.
	count func(node *fleet.Node) int
	// do starts the fault and returns a function that ends it.
	do func(r *Run, node *fleet.Node) (heal func() error, err error)
}

// kinds lists all faults in display order.
var kinds = slices.Concat(processes, losses, archiveFaults, inProcessFaults, wires, trialFaults)

var processes = []kind{
	{name: "kill", what: "killed", many: true, do: killNode},
	{name: "restart", what: "stopped gracefully and restarted", many: true, do: func(_ *Run, p *fleet.Node) (func() error, error) {
		p.Stop()
		return p.Start, nil
	}},
	{name: "pause", what: "frozen", many: true, do: freezeNode},
	{name: "crash-all", what: "killed together for a short time", everyNode: true, duration: shortest, do: killNode},
	{name: "kill-all", what: "killed for longer than a lease lasts", everyNode: true, duration: outageTime, do: killNode},
	{name: "pause-all", what: "frozen for longer than a lease lasts", everyNode: true, duration: outageTime, do: freezeNode},
	{name: "zombie", alias: "pause-workers", what: "frozen and then resumed", worker: true, do: func(r *Run, _ *fleet.Node) (func() error, error) {
		r.signalWorkers(platform.Freeze)
		return func() error { r.signalWorkers(platform.Thaw); return nil }, nil
	}},
	{name: "storm", alias: "overload", what: "overloaded by 64 additional clients", do: (*Run).storm},
}

func killNode(_ *Run, p *fleet.Node) (func() error, error) {
	p.Kill()
	return p.Start, nil
}

func freezeNode(_ *Run, p *fleet.Node) (func() error, error) {
	p.Signal(platform.Freeze)
	return func() error { p.Signal(platform.Thaw); return nil }, nil
}

// inProcessFaults are the faults that need a server built with the tag "faults".
var inProcessFaults = []kind{
	{name: "disk-slow", what: "slowed by disk write latency", order: "slow"},
	{name: "disk-hang", what: "blocked by a stalled disk", order: "hang"},
	{name: "disk-fail", what: "unable to sync its disk", order: "fail"},
	{name: "disk-full", what: "out of disk space", order: "full"},
	{name: "disk-torn", what: "hit by a torn write", order: "torn"},
	{name: "power", what: "powered off, losing unsynced writes", many: true, order: "power"},
	{name: "power-all", what: "powered off together, losing unsynced writes", everyNode: true, duration: shortest, order: "power"},
	{name: "clock-ahead", what: "running with its clock one hour ahead", order: "ahead"},
	{name: "clock-drift", what: "running with its clock 10% fast", order: "drift"},
	{name: "clock-behind", what: "running with its clock one hour behind", order: "behind"},
}

var wires = []kind{
	{name: "cut", alias: "partition", what: "partitioned from the other nodes", wires: true, do: wired(func(net *nemesis.Network, node string, others []string) {
		net.Part(node, others...)
	})},
	{name: "deaf", alias: "partition-in", what: "unable to receive from the other nodes", wires: true, do: wired(func(net *nemesis.Network, node string, others []string) {
		for _, o := range others {
			net.Set(o, node, nemesis.Fault{Cut: true})
		}
	})},
	{name: "mute", alias: "partition-out", what: "unable to send to the other nodes", wires: true, do: wired(func(net *nemesis.Network, node string, others []string) {
		for _, o := range others {
			net.Set(node, o, nemesis.Fault{Cut: true})
		}
	})},
	{name: "away", alias: "partition-clients", what: "partitioned from all clients and workers", wires: true, do: wired(func(net *nemesis.Network, node string, _ []string) {
		net.Part(node, fleet.Clients)
	})},
	{name: "slow", what: "slowed by 60 ms of network latency", wires: true, do: wired(func(net *nemesis.Network, node string, others []string) {
		each(net, node, append(others, fleet.Clients), nemesis.Fault{Delay: 60 * time.Millisecond})
	})},
	{name: "jitter", what: "slowed by 0 to 80 ms of network jitter", wires: true, do: wired(func(net *nemesis.Network, node string, others []string) {
		each(net, node, append(others, fleet.Clients), nemesis.Fault{Jitter: 80 * time.Millisecond})
	})},
	{name: "narrow", what: "limited to 256 KB per second", wires: true, do: wired(func(net *nemesis.Network, node string, others []string) {
		each(net, node, append(others, fleet.Clients), nemesis.Fault{Rate: 256 << 10})
	})},
	{name: "link", what: "partitioned from one other node", wires: true, do: wired(func(net *nemesis.Network, node string, others []string) {
		net.Part(node, others[0])
	})},
	{name: "flap", what: "repeatedly partitioned and reconnected", wires: true, do: repeated(300*time.Millisecond, func(net *nemesis.Network, node string, others []string, turn int) {
		if turn%2 == 0 {
			net.Part(node, others...)
		} else {
			net.Mend(node, others...)
		}
	})},
	{name: "reset", what: "hit by repeated connection resets", wires: true, do: repeated(400*time.Millisecond, func(net *nemesis.Network, node string, others []string, _ int) {
		net.Reset(node, append(others, fleet.Clients)...)
	})},
}

// needsBuild reports whether the fault needs a program that was built with the tag "faults".
func (k *kind) needsBuild() bool { return k.order != "" || k.fastMaintenance }

// exclusive reports whether no other fault may overlap with this one.
func (k *kind) exclusive() bool { return k.loss || k.everyNode || k.trial != nil }

// begin starts the fault on one node and returns a function that ends it.
func (k *kind) begin(r *Run, p *fleet.Node) (heal func() error, err error) {
	if k.order == "" {
		return k.do(r, p)
	}
	return func() (err error) {
		if k.order == "power" { // The node still reports that it is ready while it discards its unsynced writes.
			ctx, cancel := context.WithTimeout(context.Background(), backWithin)
			defer cancel()
			_, err = p.Ended(ctx)
		}
		return errors.Join(err, inject.Order(p.Dir, ""))
	}, inject.Order(p.Dir, k.order)
}

// each sets a fault on both directions of the links between a node and the others.
func each(net *nemesis.Network, node string, others []string, f nemesis.Fault) {
	for _, o := range others {
		net.Set(node, o, f)
		net.Set(o, node, f)
	}
}

// wired returns a network fault between a node and the other nodes or the clients.
func wired(begin func(net *nemesis.Network, node string, others []string)) func(*Run, *fleet.Node) (func() error, error) {
	return func(r *Run, p *fleet.Node) (func() error, error) {
		others := r.others(p)
		begin(r.Net, p.Name, others)
		return func() error { r.Net.Mend(p.Name, append(others, fleet.Clients)...); return nil }, nil
	}
}

// repeated returns a network fault that recurs after each pause.
func repeated(pause time.Duration, strike func(net *nemesis.Network, node string, others []string, turn int)) func(*Run, *fleet.Node) (func() error, error) {
	return func(r *Run, p *fleet.Node) (func() error, error) {
		others := r.others(p)
		ctx, stop := context.WithCancel(context.Background())
		over := make(chan struct{})
		go func() {
			defer close(over)
			for turn := 0; ctx.Err() == nil; turn++ {
				strike(r.Net, p.Name, others, turn)
				_ = workload.Pause(ctx, pause) // the loop sees that ctx has ended
			}
		}()
		return func() error {
			stop()
			<-over
			r.Net.Mend(p.Name, append(others, fleet.Clients)...)
			return nil
		}, nil
	}
}

// others returns the names of all nodes except p.
func (r *Run) others(p *fleet.Node) []string {
	var out []string
	for _, o := range r.Fleet.Nodes {
		if o != p {
			out = append(out, o.Name)
		}
	}
	return out
}

// find returns the fault with the given name, which must be one of Kinds.
func find(name string) *kind {
	return &kinds[slices.IndexFunc(kinds, func(k kind) bool { return k.name == name })]
}

// Kinds returns the names of all faults. If inside is false, it omits those that need a build with the tag "faults".
func Kinds(inside bool) []string {
	var names []string
	for _, k := range kinds {
		if inside || !k.needsBuild() {
			names = append(names, k.name)
		}
	}
	return names
}

// DefaultKinds returns the Kinds that a run injects unless the user selects others.
// It also omits the fault that needs a run of its own.
func DefaultKinds(inside bool) []string {
	return slices.DeleteFunc(Kinds(inside), func(name string) bool { return find(name).everyNode || find(name).trial != nil || name == volumesFault })
}

// Canonical returns the name under which reports list the fault with the given alias.
// It returns any other name unchanged.
func Canonical(name string) string {
	for _, k := range kinds {
		if k.alias != "" && k.alias == name {
			return k.name
		}
	}
	return name
}

// About describes each fault, for a help text.
func About(inside bool) string {
	var b strings.Builder
	for _, k := range kinds {
		who := "a node is "
		if k.trial != nil {
			who = "a worker is "
		} else if k.worker {
			who = "workers are "
		} else if k.everyNode {
			who = "all nodes are "
		}
		names := k.name
		if k.alias != "" {
			names = k.alias + ", " + k.name
		}
		if inside || !k.needsBuild() {
			fmt.Fprintf(&b, "  %-25s%s%s\n", names, who, k.what)
		}
	}
	return b.String()
}
