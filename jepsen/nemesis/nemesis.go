// Package nemesis stands between the servers of a cluster on this machine, and between them
// and their clients, and cuts, delays or thins out what passes. Servers need nothing for it but other
// addresses of each other. It promises that what it lets pass arrives whole and in order.
// Tests and tools that try out faults use it, from any goroutine.
package nemesis

import (
	"fmt"
	"net"
	"slices"
	"sync"
	"time"
)

// Fault is what happens to what goes from one place to another. The zero value lets all pass.
type Fault struct {
	// Cut holds everything up, as a network does that loses all packets: neither side is
	// told, and connections that outlive it go on. New ones are silent.
	Cut bool
	// Delay is added to everything on its way, and up to Jitter more to each part of it.
	Delay, Jitter time.Duration
	// Rate is how many bytes pass in a second, any number when 0.
	Rate int
}

// Network is the wires between places, which are names that its user chooses.
type Network struct {
	mu      sync.Mutex
	faults  map[[2]string]Fault
	changed chan struct{} // closed when a fault changes
	wires   []net.Listener
	joined  map[*joint]bool // connections that are open
	struck  map[string]uint64
	done    chan struct{}
	running sync.WaitGroup
}

// Struck counts what faults have held up or delayed so far on the wires of a place: one that does
// not grow it did nothing, perhaps because nobody had anything to say.
func (n *Network) Struck(place string) uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.struck[place]
}

// New gives a network without wires.
func New() *Network {
	return &Network{faults: make(map[[2]string]Fault), changed: make(chan struct{}), joined: make(map[*joint]bool),
		struck: make(map[string]uint64), done: make(chan struct{})}
}

// Wire gives an address of loopback where whoever is at one place reaches a server at
// another, which listens at target.
func (n *Network) Wire(from, to, target string) (addr string, err error) {
	return n.listen(func(c net.Conn) { n.join(from, to, c, target) })
}

// Nowhere gives an address where every connection ends at once, in good order. It is for
// servers that have to tell one address of theirs to all others: these then use the wires
// that each was given.
func (n *Network) Nowhere() (addr string, err error) {
	return n.listen(func(c net.Conn) {
		if t, ok := c.(*net.TCPConn); ok {
			_ = t.CloseWrite()
		}
		discard(c)
	})
}

func (n *Network) listen(serve func(net.Conn)) (addr string, err error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", fmt.Errorf("listen for a proxied connection: %w", err)
	}
	n.mu.Lock()
	n.wires = append(n.wires, l)
	n.mu.Unlock()
	n.running.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return // closed
			}
			n.running.Go(func() {
				defer c.Close()
				serve(c)
			})
		}
	})
	return l.Addr().String(), nil
}

// Set replaces the fault of one direction between two places.
func (n *Network) Set(from, to string, f Fault) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.faults[[2]string{from, to}] = f
	n.tellLocked()
}

// Part cuts one place off from others, both ways.
func (n *Network) Part(place string, others ...string) {
	for _, o := range others {
		n.Set(place, o, Fault{Cut: true})
		n.Set(o, place, Fault{Cut: true})
	}
}

// Mend ends the faults between one place and others, both ways.
func (n *Network) Mend(place string, others ...string) {
	for _, o := range others {
		n.Set(place, o, Fault{})
		n.Set(o, place, Fault{})
	}
}

// Reset breaks all connections between one place and others. New ones can be made.
func (n *Network) Reset(place string, others ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for j := range n.joined {
		if slices.Contains(others, j.from) && j.to == place || slices.Contains(others, j.to) && j.from == place {
			n.struck[place]++
			reset(j.client)
			reset(j.server)
		}
	}
}

// Heal ends all faults.
func (n *Network) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.faults)
	n.tellLocked()
}

func (n *Network) tellLocked() {
	close(n.changed)
	n.changed = make(chan struct{})
}

// Close ends all connections and gives the addresses back.
func (n *Network) Close() {
	n.mu.Lock()
	close(n.done)
	for _, l := range n.wires {
		_ = l.Close() // it is of no use any more
	}
	n.mu.Unlock()
	n.running.Wait()
}

// fault gives the fault that something meets in a direction, and what is closed when it may be another.
func (n *Network) fault(from, to string) (Fault, <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f := n.faults[[2]string{from, to}]
	if f != (Fault{}) {
		n.struck[from]++
		n.struck[to]++
	}
	return f, n.changed
}

// open waits until a direction is not cut, and reports false when the network closes before.
func (n *Network) open(from, to string) bool {
	for {
		f, changed := n.fault(from, to)
		if !f.Cut {
			return true
		}
		select {
		case <-changed:
		case <-n.done:
			return false
		}
	}
}
