// Package local runs the nodes of "pawl dev" in one process, and lets users kill the leader. The package
// owns the client listeners, so that the first address still responds while its node is down.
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
	"github.com/pawlhq/pawl/internal/platform"
	"github.com/pawlhq/pawl/internal/syncx"
)

const (
	// downFor is how long a killed node stays down: long enough to watch the failover.
	downFor = 5 * time.Second
	// pollInterval is the delay between two checks of a condition.
	pollInterval = 5 * time.Millisecond
)

// Cluster is a set of nodes in one process. Its methods are safe for concurrent use.
type Cluster struct {
	places []*nodeSlot

	mu   sync.Mutex
	down *nodeSlot // was killed, and has not caught up yet
}

// nodeSlot holds the parts of a node that survive a kill.
type nodeSlot struct {
	cfg  server.Config
	opts server.Options
	ln   net.Listener

	// Guarded by Cluster.mu.
	door *nodeListener
	node *server.Node // nil until the node is first opened
}

// Listen binds the client addresses. Run releases them.
func Listen(cfgs []server.Config, opts server.Options) (*Cluster, error) {
	c := &Cluster{}
	for i, cfg := range cfgs {
		ln, err := platform.Listen(cfg.Listen, nil)
		if err != nil {
			c.close()
			return nil, fmt.Errorf("listen for clients: %w", err)
		}
		p := &nodeSlot{cfg: cfg, opts: opts, ln: ln, door: newNodeListener(ln.Addr())}
		p.opts.Log = opts.Log.With("node", i+1)
		if cfg.Data == "" {
			p.opts.FS = server.Memory()
		}
		c.places = append(c.places, p)
	}
	return c, nil
}

// Addresses returns the client addresses.
func (c *Cluster) Addresses() (all []string) {
	for _, p := range c.places {
		all = append(all, p.ln.Addr().String())
	}
	return all
}

// Whole reports whether every killed node has recovered.
func (c *Cluster) Whole() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.down == nil
}

// Ready waits until every node serves requests. It returns false if ctx ends first.
func (c *Cluster) Ready(ctx context.Context) bool {
	defer http.DefaultClient.CloseIdleConnections()
	for _, addr := range c.Addresses() {
		if !await(ctx, func() bool { return server.Ready(ctx, addr) }) {
			return false
		}
	}
	return true
}

// Run runs the nodes until ctx ends, or until a node stops without being killed. Call it only once.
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
		_ = p.ln.Close() // a listener has no pending writes
	}
}

// keep runs a node, and restarts it after each kill.
func (c *Cluster) keep(ctx context.Context, p *nodeSlot) error {
	for d := p.door; ; d = newNodeListener(p.ln.Addr()) {
		if err := c.live(ctx, p, d); err != nil || ctx.Err() != nil {
			return err
		}
		if !syncx.Sleep(ctx, downFor-time.Since(d.slammedAt())) {
			return nil
		}
	}
}

// live opens a node and runs it until it stops.
func (c *Cluster) live(ctx context.Context, p *nodeSlot, d *nodeListener) error {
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

// accept passes the connections of an address to a node until ctx ends.
func (c *Cluster) accept(ctx context.Context, p *nodeSlot) {
	for ctx.Err() == nil {
		conn, err := p.ln.Accept()
		if err != nil { // closed, or temporarily out of file descriptors
			syncx.Sleep(ctx, pollInterval)
			continue
		}
		if d := c.listenerFor(p); d != nil {
			d.admit(conn.(*net.TCPConn))
		} else {
			_ = conn.Close() // nothing was written
		}
	}
}

// listenerFor returns the listener that currently serves an address, or nil. Another node takes over the
// first address, because the console is served there and its page may not connect to other addresses.
func (c *Cluster) listenerFor(p *nodeSlot) *nodeListener {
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

// await waits until holds returns true. It returns false if ctx ends first.
func await(ctx context.Context, holds func() bool) bool {
	for !holds() {
		if !syncx.Sleep(ctx, pollInterval) {
			return false
		}
	}
	return true
}
