// Package local runs the nodes of "pawl dev" in one process, and lets people kill the leader. It
// keeps the addresses of clients itself, so that the first one answers while its node is dead.
package local

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/pawlhq/pawl/cmd/pawl/server"
	"github.com/pawlhq/pawl/syncx"
)

const (
	// downFor is how long a killed node stays away: long enough to watch the others go on.
	downFor = 5 * time.Second
	// lookEvery is the pause between two looks at what is waited for.
	lookEvery = 5 * time.Millisecond
)

// Cluster is some nodes of one process. Its methods are safe for concurrent use.
type Cluster struct {
	places []*place

	mu   sync.Mutex
	down *place // was killed, and has not caught up yet
}

// place is what stays of a node when it is killed.
type place struct {
	cfg  server.Config
	opts server.Options
	ln   net.Listener

	// Guarded by Cluster.mu.
	door *door
	node *server.Node // nil until it is first open
}

// Listen takes the addresses of clients, which Run gives back.
func Listen(cfgs []server.Config, opts server.Options) (*Cluster, error) {
	c := &Cluster{}
	for i, cfg := range cfgs {
		ln, err := net.Listen("tcp", cfg.Listen)
		if err != nil {
			c.close()
			return nil, fmt.Errorf("listen for clients: %w", err)
		}
		p := &place{cfg: cfg, opts: opts, ln: ln, door: newDoor(ln.Addr())}
		p.opts.Log = opts.Log.With("node", i+1)
		if cfg.Data == "" {
			p.opts.FS = server.Memory()
		}
		c.places = append(c.places, p)
	}
	return c, nil
}

// Addresses are where clients connect.
func (c *Cluster) Addresses() (all []string) {
	for _, p := range c.places {
		all = append(all, p.ln.Addr().String())
	}
	return all
}

// Whole reports whether no node is away for having been killed.
func (c *Cluster) Whole() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.down == nil
}

// Ready waits until every node serves, and is false when ctx ends before.
func (c *Cluster) Ready(ctx context.Context) bool {
	defer http.DefaultClient.CloseIdleConnections()
	for _, addr := range c.Addresses() {
		if !await(ctx, func() bool { return server.Ready(ctx, addr) }) {
			return false
		}
	}
	return true
}

// Run runs the nodes until ctx ends, or one of them does without being killed. It is called once.
func (c *Cluster) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	errs := make([]error, len(c.places))
	var running sync.WaitGroup
	for i, p := range c.places {
		running.Go(func() { c.accept(ctx, p) })
		running.Go(func() {
			defer cancel()
			errs[i] = c.keep(ctx, p)
		})
	}
	<-ctx.Done()
	c.close()
	running.Wait()
	return errors.Join(errs...)
}

func (c *Cluster) close() {
	for _, p := range c.places {
		_ = p.ln.Close() // nothing is written to it
	}
}

// keep runs a node, and again whenever it was killed.
func (c *Cluster) keep(ctx context.Context, p *place) error {
	for d := p.door; ; d = newDoor(p.ln.Addr()) {
		if err := c.live(ctx, p, d); err != nil || ctx.Err() != nil {
			return err
		}
		if !syncx.Sleep(ctx, downFor-time.Since(d.slammedAt())) {
			return nil
		}
	}
}

// live opens a node and runs it to its end.
func (c *Cluster) live(ctx context.Context, p *place, d *door) error {
	opts := p.opts
	opts.Listener = d
	n, err := server.Open(ctx, p.cfg, opts)
	if errors.Is(err, context.Canceled) {
		return nil
	}
	if err != nil {
		return err
	}
	n.Mount("GET /dev/state", http.HandlerFunc(c.serveState))
	n.Mount("POST /dev/kill-leader", http.HandlerFunc(c.serveKill))
	c.mu.Lock()
	p.node, p.door = n, d
	back := c.down == p
	c.mu.Unlock()
	var waiting sync.WaitGroup
	defer waiting.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	waiting.Go(func() {
		if back && await(ctx, n.CaughtUp) {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.down = nil
		}
	})
	return n.Run(ctx)
}

// accept hands the connections of an address to a node until ctx ends.
func (c *Cluster) accept(ctx context.Context, p *place) {
	for ctx.Err() == nil {
		conn, err := p.ln.Accept()
		if err != nil { // closed, or out of files for now
			syncx.Sleep(ctx, lookEvery)
			continue
		}
		if d := c.doorFor(p); d != nil {
			d.admit(conn.(*net.TCPConn))
		} else {
			_ = conn.Close() // nothing was written
		}
	}
}

// doorFor says who answers at an address now, nil for nobody. The console is at the first one, and a
// page may talk to no other.
func (c *Cluster) doorFor(p *place) *door {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case p != c.down:
		return p.door
	case p == c.places[0]:
		return c.places[1].door
	}
	return nil
}

// await is false when ctx ends before something holds.
func await(ctx context.Context, holds func() bool) bool {
	for !holds() {
		if !syncx.Sleep(ctx, lookEvery) {
			return false
		}
	}
	return true
}
